/**
 * The end of a peer with `storage: 'memory'`, whose writes end with it. Say that Ada's script
 * awaits twenty puts while the server is down. Each put resolves, because the outbox has taken it.
 * So `stop()` first waits until others have those writes, and rejects if they do not.
 *
 * A script with a folder ends in the same way, since it may never run again (`script-options.ts`).
 * Any other peer with a folder or a database needs none of this: its next run sends what is left.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { isFullyReplicated } from '../../../dynamo/core/ring/full-replication.ts'
import { counted } from '../../../dynamo/core/text/counted.ts'
import type { StopOptions } from '../../api/device.ts'
import type { DevicePart } from '../../api/parts.ts'
import { isForgotten } from '../../engine/runtime/stop-reason.ts'
import { pause } from '../../support/pause.ts'
import { hasOnlyCopies, isAlone, partitionsUnderWay } from '../../sync/local/unsent.ts'
import { sum } from '../../sync/device/unsent-work.ts'
import type { Lifecycle } from './lifecycle.ts'

const pollEveryMs = 20
/**
 * A full replica cannot count what it has handed over: it learns only at the end that a member or
 * a mailbox has everything. So while it is in touch with one, it waits this long for that.
 */
const handoverMsMax = 30_000

/** The work that would be lost now. Waiting can help the `unsent`, but not the `refused`. */
interface Loss {
  readonly unsent: number
  readonly refused: number
}

export class LastDelivery {
  readonly #peer: Lifecycle
  readonly #parts: () => readonly DevicePart[]
  readonly #settled = Promise.withResolvers<void>()
  #isSettled = false
  /** True once a caller has ended the wait, by `discard` or by her signal. */
  #isCutShort = false
  /** The wait and the stop. All calls of `stop` that are made meanwhile share its result. */
  #ending: Promise<void> | undefined

  constructor(peer: Lifecycle, parts: () => readonly DevicePart[]) {
    this.#peer = peer
    this.#parts = parts
    peer.stopReason.live.subscribe(reason => isForgotten(reason) && this.#settle())
  }

  /** Resolves when the peer has ended without a loss, or the app has chosen or heard of the loss. */
  get settled(): Promise<void> {
    return this.#settled.promise
  }

  /** Says what would be lost if the process or the page ended now, unless the app knows that. */
  get loss(): StoreError | undefined {
    // A call that nobody has awaited is not in the outbox yet, and ends with the process too.
    const loss = { ...this.#count(), ...(!this.#peer.isStopped && { unsent: this.#left() }) }
    if (this.#isSettled || loss.unsent + loss.refused === 0) return undefined
    return lossError(loss, this.#peer.run.options.isScript ? wording.folder : wording.memory)
  }

  /** With nothing to deliver, the peer stops synchronously. @throws `ERR_UNSENT_WRITES` */
  async stop({ discard, signal, timeoutMs }: StopOptions): Promise<void> {
    const cutShort = (): void => void (this.#isCutShort = true)
    if (discard === true) {
      // An earlier call that still waits has not given the work up, so that call rejects.
      if (this.#ending === undefined) this.#settle()
      cutShort()
      return this.#peer.stop()
    }
    if (signal?.aborted === true) cutShort()
    signal?.addEventListener('abort', cutShort)
    try {
      await (this.#isSettled ? this.#peer.stop() : (this.#ending ??= this.#end(timeoutMs)))
    } finally {
      signal?.removeEventListener('abort', cutShort)
    }
  }

  async #end(callersTimeoutMs: number | undefined): Promise<void> {
    const { clock } = this.#peer.run
    // A test that has cut the network ends by `stop()`, and that delivers like any other.
    if (this.#peer.isCut && !this.#isCutShort && !this.#peer.isStopped && this.#left() > 0)
      this.#peer.cutNetwork(false)
    let progressMs = clock.monotonicMs()
    let fewest = Infinity
    for (let left = this.#left(); left > 0 && this.#mayDeliver; left = this.#left()) {
      // Without a timeout from the caller, the time starts again whenever the work has shrunk below
      // its lowest level so far. So an app that goes on writing cannot prolong the wait for ever.
      if (left < fewest && callersTimeoutMs === undefined) progressMs = clock.monotonicMs()
      fewest = Math.min(fewest, left)
      if (clock.monotonicMs() - progressMs >= (callersTimeoutMs ?? this.#idleMsMax)) break
      await pause(clock, pollEveryMs)
    }
    await this.#peer.stop()
    // This is counted after the stop, which has waited for the calls in flight.
    const { loss } = this
    this.#settle()
    if (loss !== undefined) throw loss
  }

  #settle(): void {
    this.#isSettled = true
    this.#settled.resolve()
  }

  get #mayDeliver(): boolean {
    return !this.#isCutShort && !this.#peer.isStopped && !this.#peer.isCut
  }

  get #idleMsMax(): number {
    const { run, mailboxes } = this.#peer
    const isInTouch = run.protocol.onlineMembers.length > 0 || mailboxes?.state === 'syncing'
    return isFullyReplicated(run.options) && isInTouch
      ? Math.max(run.options.timeoutMs, handoverMsMax)
      : run.options.timeoutMs
  }

  /**
   * The work that is worth waiting for. A call under way is about to add to the outbox. The
   * partitions count too, so that a long transfer shows its progress.
   */
  #left(): number {
    const { run, sync } = this.#peer
    return this.#isLone ? 0 : this.#count().unsent + sync.countUnderWay + partitionsUnderWay(run)
  }

  #count(): Loss {
    if (this.#isLone) return { unsent: 0, refused: 0 }
    const { run, outbox, hasLeft } = this.#peer
    const { waiting, held, redirected, refused } = outbox.entries.at
    // A part with a name keeps its work in a store of its own, or in the outbox.
    const works = this.#parts()
      .filter(({ name }) => name === undefined)
      .map(({ work }) => work.snapshot())
    const queued = waiting.size + held.size + redirected.size + sum(works, work => work.unsent)
    return {
      // A peer that has left the ring has handed its copies over.
      unsent: Math.max(queued, Number(!hasLeft && hasOnlyCopies(run))),
      refused: refused.size + sum(works, work => work.refused)
    }
  }

  /**
   * True for a peer that has promised nothing: it knows no other member, and was never given
   * anybody to join. A group's founder is such a peer, unless it has a mailbox. One with a
   * folder has none either if its relays have said that they keep none.
   */
  get #isLone(): boolean {
    const { run, mailboxes } = this.#peer
    const { relays, lan, founder, isScript } = run.options
    const seeksOthers =
      run.connectivity.addresses.length > 0 || (!founder && (relays.length > 0 || lan))
    const lacksMailbox = mailboxes === undefined || (isScript === true && mailboxes.areUnused)
    return !seeksOthers && lacksMailbox && isAlone(run)
  }
}

const wording = {
  memory: {
    ends: "This peer has storage: 'memory', and ends with work that may exist nowhere else.",
    retry: 'Make them again when a server, a member or a mailbox can be reached',
    refusals: 'says why until the stop',
    discard: 'To give such work up'
  },
  folder: {
    ends: 'This peer ends with work that may exist only in its folder.',
    retry: 'Start it on that folder again when a server, a member or a mailbox can be reached',
    refusals: 'says why in its next run',
    discard: 'To leave such work to the next run'
  }
} as const

function lossError(
  { unsent, refused }: Loss,
  { ends, retry, refusals, discard }: (typeof wording)[keyof typeof wording]
): StoreError {
  const sentences = [
    ends,
    unsent > 0 && `Some writes have not arrived. ${retry}, or let stop() wait longer by timeoutMs.`,
    refused > 0 &&
      `The owners have refused ${counted(refused, 'write')}: peer.refused() ${refusals}.`,
    `${discard}, call stop({ discard: true }).`
  ]
  return new StoreError('ERR_UNSENT_WRITES', sentences.filter(Boolean).join(' '), {
    outcome: 'indeterminate',
    details: { total: unsent + refused, refused }
  })
}

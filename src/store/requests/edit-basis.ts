/**
 * What an edit is made to.
 *
 * An edit of a stale copy undoes what others did meanwhile, and an edit that waits for the network is lost by a reload. So a device edits
 * its view at once if that is current, or if it knows that it is offline. Otherwise it asks the owners, for as long as they can be
 * expected to answer.
 */
import { emptyRecord } from '../../core/versions/record.ts'
import { aborted } from '../engine/calls.ts'
import type { Run } from '../engine/run.ts'
import { mustFit } from '../input/key-input.ts'
import { mustBeMet, type CheckedRequestOptions } from '../input/options.ts'
import type { LocalView } from '../local/local-view.ts'
import type { Entry, Write } from '../outbox/entry.ts'
import type { Outbox } from '../outbox/outbox.ts'
import { atMost } from '../runtime/wait.ts'
import type { Reading, Reads } from './reads.ts'

/**
 * When an edit waits for the owners.
 * - `always`: also for a connection that is on its way.
 * - `if-known`: for such a connection only if the device knows a write of the key.
 * - `if-online`: never for such a connection.
 * - `never`: the edit is made already.
 */
export type Patience = 'always' | 'if-known' | 'if-online' | 'never'

/** How long a write waits for the owners' answer before a draft of it is stored. On a quick link that saves a commit. */
const draftAfterMs = 20

export class EditBasis {
  readonly #run: Run
  readonly #reads: Reads
  readonly #view: LocalView
  readonly #outbox: Outbox

  constructor(run: Run, reads: Reads, view: LocalView, outbox: Outbox) {
    this.#run = run
    this.#reads = reads
    this.#view = view
    this.#outbox = outbox
  }

  read(key: Uint8Array, request: CheckedRequestOptions, patience: Patience): Promise<Reading> {
    const isDirect = !this.#outbox.takes(key, request) || mustBeMet(request, 'r')
    return isDirect ? this.#reads.read(key, request) : this.#onDevice(key, request, patience)
  }

  /**
   * Stores a draft of a write if `read` is slow. A put or a delete means the same whatever the owners have, so a reload need not lose it.
   * `drafted` makes it of what the view has. A failure here is left to the real write.
   */
  async draft(
    key: Uint8Array,
    request: CheckedRequestOptions,
    read: Promise<Reading>,
    drafted: (local: Reading) => Promise<Write | undefined>
  ): Promise<Entry | undefined> {
    const { clock, tickets } = this.#run
    const isOver = (): boolean => true
    if (!this.#outbox.takes(key, request) || (await atMost(clock, draftAfterMs, read.then(isOver, isOver))) === true) return undefined
    try {
      tickets?.mustGrant('write', key)
      const write = await drafted(await this.#local(key, request))
      mustFit(write?.value?.length ?? 0)
      return write && this.#outbox.draft(write)
    } catch {
      return undefined
    }
  }

  async #onDevice(key: Uint8Array, request: CheckedRequestOptions, patience: Patience): Promise<Reading> {
    const { connectivity, tickets } = this.#run
    const { signal } = request
    const isDecided = (): boolean => connectivity.isReaching || connectivity.isOffline
    tickets?.mustGrant('read', key)
    if (!isDecided() && (patience === 'always' || (patience === 'if-known' && (await this.#wasWritten(key)))))
      await connectivity.when(isDecided, signal)
    if (signal?.aborted === true) throw aborted(undefined, signal)
    // An edit that the calling tab has made already is on the screen, so it must reach the disk whatever the link does.
    const isFresh = patience === 'never' || this.#view.isCurrent(key) || this.#outbox.isBeingEdited(key)
    const answer = connectivity.isReaching && !isFresh ? await this.#ask(key, request) : undefined
    // A put needs no earlier value, so owners that are too busy for a read must not make it fail.
    if (answer !== undefined && (answer.status !== 'overloaded' || patience === 'always')) return answer
    const reading = await this.#local(key, request)
    // An owner whose own word is enough can tell that a key is absent, also offline.
    return reading.status === 'ok' || patience !== 'always' || connectivity.isOnline ? reading : this.#reads.read(key, request)
  }

  async #wasWritten(key: Uint8Array): Promise<boolean> {
    return ((await this.#view.find(key))?.record.siblings.length ?? 0) > 0
  }

  /**
   * `undefined` if the link turns out to be silent, or the view becomes current. A read would wait on for a late reply, and so would the
   * later edits of the key, which are not on the disk yet.
   */
  async #ask(key: Uint8Array, request: CheckedRequestOptions): Promise<Reading | undefined> {
    const { connectivity } = this.#run
    const needless = Promise.withResolvers<undefined>()
    const unsubscribe = connectivity.onChange(() => (connectivity.isOffline ? needless.resolve(undefined) : undefined))
    const endIfCurrent = (): void => (this.#view.isCurrent(key) ? needless.resolve(undefined) : undefined)
    this.#view.onCurrent.add(endIfCurrent)
    try {
      return await Promise.race([this.#reads.read(key, request), needless.promise])
    } finally {
      unsubscribe()
      this.#view.onCurrent.delete(endIfCurrent)
    }
  }

  /** What the view has, without the network. */
  async #local(key: Uint8Array, { r }: CheckedRequestOptions): Promise<Reading> {
    const found = await this.#view.find(key)
    const { record = emptyRecord, confirmed = emptyRecord, isCurrent = false } = found ?? {}
    const [status, n] = [found === undefined ? 'quorum' : 'ok', this.#run.protocol.owners(key).length] as const
    return { kind: 'get', status, record, confirmed, from: isCurrent ? 'owners' : 'kept', replied: [], r: Math.min(r, Math.max(n, 1)), n }
  }
}

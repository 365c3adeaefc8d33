/**
 * The calling tab's side of an update, for `carrier.ts`. One tab, the *leader*, runs the peer, but
 * the app's update function cannot leave the tab that called. So the leader reads the key, and
 * calls back with a *round*: the key's current values (its siblings). This tab runs the function on
 * them, and answers with the write (`Decide`).
 *
 * This file solves two problems.
 *
 * 1. The leader may change in the middle. Say that Ada adds 1 to a counter, and the leader stores
 *    the write and is closed before it answers. The next leader gets the very same write, with the
 *    same request id, context and value, so the counter rises by 1 and not by 2.
 * 2. The calling tab may close in the middle. Say that Ben closes his tab while the leader still
 *    waits for the read. His function has not run, and a closing page gets no more messages, so his
 *    edit would be lost. So the leader sends its cached copy of the key in advance, as an *offer*.
 *    A closing tab runs the function on the offer, and sends the result in the call `hurry`, which
 *    needs no answer.
 *
 * An update may also come with a `shown` edit: the calling tab has already computed the new value,
 * and has put it on the screen. Such an update needs no offer. Its call carries that value, and the
 * leader writes it if the tab has gone.
 *
 * The leader sends three kinds of round:
 *
 * - An offer. This tab keeps it, and runs the function on it only if the tab closes.
 * - A *draft*, which comes while the owners have not answered the read yet. The function runs at
 *   once. The leader saves the resulting write on the disk, and sends it to the owners only if the
 *   page ends before the real round.
 * - A *real* round, which follows the read. Its write is sent, and takes the place of the draft.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import type { RequestId } from '../../../dynamo/core/identifiers.ts'
import { keptExpiryMs } from '../../../dynamo/core/versions/overdue.ts'
import type { PutResult, SiblingInfo } from '../../api/requests.ts'
import { waitOf } from '../../engine/input/call-input.ts'
import type { CheckedRequestOptions, TabCall } from '../../engine/input/options.ts'
import type { WaitPolicy } from '../../sync/requests/edit-basis.ts'
import type { PlannedWrite, ShownEdit, UpdateRound } from '../../sync/requests/update.ts'
import type { InputOf } from '../service/call-table.ts'
import { textOf } from '../../support/text.ts'
import type { NumberedRequest } from './write-numbers.ts'
import type { Tab } from './tab.ts'

type Decide = (round: UpdateRound) => Promise<PlannedWrite>

interface OpenUpdate {
  /** The update's key, as a map key. */
  readonly name: string
  readonly call: TabCall
  readonly decide: Decide
  /**
   * True if a closing page may combine this update with the key's previous update into one write.
   * That is so if this update has the wait policy `'always'`, under which it waits for the owners'
   * value, and its caller has passed no request options.
   */
  readonly isPlain: boolean
  /** Aborts when its call has ended. */
  readonly ended: AbortController
  /** The write from the first real round, or from the offer. Each later leader gets it too. */
  firstWrite?: Promise<PlannedWrite>
  offer?: UpdateRound
}

export class CarriedUpdates {
  readonly #tab: Tab
  /** In the order of their calls. */
  readonly #open = new Set<OpenUpdate>()

  constructor(tab: Tab) {
    this.#tab = tab
  }

  /**
   * Runs one update at the leader. `back` applies the caller's function to a round. `waitPolicy`
   * says whether the update waits for the owners before its function runs. `numbered` is the
   * request as it crosses to another tab, and `shown` is the edit that is on the screen already.
   */
  async carry(
    back: Decide,
    key: Uint8Array,
    waitPolicy: WaitPolicy,
    request: CheckedRequestOptions,
    numbered: NumberedRequest,
    shown: ShownEdit | undefined
  ): Promise<PutResult> {
    const { calls, platform } = this.#tab
    // These are the request ids of the first real write and of the latest draft. A later leader
    // gets the same id, so that the update counts once.
    let requestId: RequestId | undefined
    let draftId: RequestId | undefined
    const decide: Decide = async round => {
      const write = await back(round)
      if (round.isDraft === true) draftId = write.requestId
      else requestId ??= write.requestId
      return write
    }
    const mayWait = waitPolicy === 'always'
    const update: OpenUpdate = {
      name: toMapKey(key),
      call: numbered.call,
      decide,
      ended: new AbortController(),
      isPlain: mayWait && request.named.length === 0
    }
    const beforeResending = (): void => {
      numbered.call.isRepeated = true
      // An earlier leader may have written the edit, or sent its draft, without asking this tab.
      numbered.requestId ??= requestId ?? draftId ?? shown?.requestId
    }
    // Returns the callback for one leader. Each leader's first real round gets the same write. A
    // leader sends further real rounds if concurrent writes have left siblings to merge, and those
    // run the function anew.
    const attempt = (): Decide => {
      let rounds = 0
      return async round => {
        // Only an offer has a `standIn`. That is a template for a sibling. When a closing tab runs
        // several updates of one key in a row, `roundAfter` puts the result of each into the
        // template, so that the next function sees that result as the key's current value.
        const isOffer = round.standIn !== undefined
        if (isOffer) {
          // The leader ignores the answer to an offer.
          update.offer = round
          return { ...round.plan, value: undefined }
        }
        const isFirstRealRound = round.isDraft !== true && rounds++ === 0
        if (!isFirstRealRound) return decide(round)
        return (update.firstWrite ??= decide(round))
      }
    }
    const unsubscribe = mayWait
      ? platform.onLeaving?.(() => this.#flushOnLeaving(key, update))
      : undefined
    this.#open.add(update)
    try {
      return await calls.run('update', [key, waitPolicy, numbered, shown, mayWait], {
        ...waitOf(request),
        attempt,
        beforeResending,
        // If the call fails after an attempt that got no answer, this tells under which id the
        // update may have been written. A leader that has gone may have written the shown edit
        // without asking this tab.
        requestId: hasLostLeader =>
          requestId ?? draftId ?? (hasLostLeader ? shown?.requestId : undefined)
      })
    } finally {
      unsubscribe?.()
      update.ended.abort()
      this.#open.delete(update)
    }
  }

  /**
   * The page is closing, so the update `head` cannot wait for its real round. This applies its
   * function to the offer, and the functions of the key's later updates to that result. They become
   * one write, which the call `hurry` takes to the leader. Without an offer, `hurry` only asks the
   * leader to stop waiting for the owners.
   */
  #flushOnLeaving(key: Uint8Array, head: OpenUpdate): void {
    if (head.firstWrite !== undefined) return
    const offer = this.#unlessExpired(head.offer)
    // The functions run one after the other, each on the last successful write. `calls` collects
    // the updates that have succeeded, and each of them is answered with the final, combined write.
    let latestWrite = Promise.resolve<PlannedWrite | undefined>(undefined)
    const combinedWrite = Promise.withResolvers<PlannedWrite>()
    const calls: TabCall[] = []
    const queue = [...this.#open].filter(({ name }) => name === head.name)
    for (const update of queue.slice(queue.indexOf(head))) {
      if (offer === undefined || (update !== head && !update.isPlain)) break
      const previousWrite = latestWrite
      const decided = previousWrite.then(write =>
        update.decide(write === undefined ? offer : roundAfter(write, offer))
      )
      latestWrite = decided.then(
        write => {
          calls.push(update.call)
          return write
        },
        () => previousWrite
      )
      update.firstWrite = decided.then(() => combinedWrite.promise)
      // The error of a function reaches its caller when the leader asks for the write.
      update.firstWrite.catch(() => undefined)
    }
    void latestWrite.then(write => {
      // If the leader changes, `hurry` is repeated with only the key. The next leader gets the
      // write anyway, as the `firstWrite` of the repeated updates, and deduplicates it there.
      const input: InputOf<'hurry'> = [key, write, calls]
      const beforeResending = (): void => void input.splice(1)
      // `hurry` is cancelled when the call of the update `head` ends. Otherwise it could be
      // repeated at a later leader, and bring that leader the write of an update that has been
      // refused.
      const { signal } = head.ended
      this.#tab.unawaited(this.#tab.calls.run('hurry', input, { signal, beforeResending }))
      if (write !== undefined) combinedWrite.resolve(write)
    })
  }

  /**
   * Returns the offer, unless its value has expired since the leader sent it. An edit of that value
   * would inherit the expiry, and vanish at once.
   */
  #unlessExpired(offer: UpdateRound | undefined): UpdateRound | undefined {
    const { clock, stateCopy } = this.#tab
    const expiresAtMs = keptExpiryMs(offer?.siblings ?? []) || Infinity
    return expiresAtMs > clock.wallMs() - stateCopy.clockLeadMs ? offer : undefined
  }
}

/** Builds the round for the next update of the same key, in which `write` is the only sibling. */
function roundAfter(write: PlannedWrite, { standIn }: UpdateRound): UpdateRound {
  const { value } = write
  return {
    plan: write,
    standIn,
    siblings: [{ ...(standIn as SiblingInfo), value, text: value && textOf(value) }]
  }
}

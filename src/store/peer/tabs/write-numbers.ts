/**
 * Gives each write call of a tab a sequence number, so that a repeated call counts once.
 * `carrier.ts` wraps its write calls in `during`.
 *
 * Only one tab, the *leader*, runs the peer. Say that Ada's second tab adds 1 to a counter. The
 * leader stores the write, and is closed before it answers. Her tab sends the call again to the
 * next leader, which finds the tab's id and the call's number among the stored records of executed
 * calls, and does not add 1 again (`README.md`, "What becomes of open calls").
 *
 * Each call also carries `firstOpen`, the number of the tab's oldest unanswered call. The tab will
 * repeat no call before that one, so the leader can delete their records.
 */
import type { CheckedRequestOptions, TabCall } from '../../engine/input/options.ts'

/**
 * The options of a call, as they are sent to the leader. Before the call is sent again, the tab
 * sets `call.isRepeated`, and may fill in `requestId` with the id under which an earlier leader may
 * have written the edit.
 */
export interface NumberedRequest extends CheckedRequestOptions {
  requestId: CheckedRequestOptions['requestId']
  readonly call: TabCall & { isRepeated: boolean }
}

export class WriteNumbers {
  readonly #tab: string
  /** The numbers of the calls without an answer, in their order. */
  readonly #open = new Set<number>()
  #last = 0

  constructor(tab: string) {
    this.#tab = tab
  }

  /**
   * Numbers a call while it is open. `send` makes the call, and must call `repeating` before it
   * sends the call again.
   *
   * `overwrites` is true if the call replaces whatever this tab has written to the key before, as a
   * delete with `force` does. Once such a call has been executed, a leader skips any earlier write
   * of that key that the tab sends again.
   */
  during<Result>(
    request: CheckedRequestOptions,
    overwrites: boolean,
    send: (asked: NumberedRequest, repeating: () => void) => Promise<Result>
  ): Promise<Result> {
    const number = ++this.#last
    const [firstOpen = number] = this.#open.add(number)
    const call = { tab: this.#tab, number, firstOpen, overwrites, isRepeated: false }
    // The caller's `AbortSignal` is left out, because it cannot be sent to another tab.
    const answer = send({ ...request, signal: undefined, call }, () => (call.isRepeated = true))
    const ended = (): void => void this.#open.delete(number)
    answer.then(ended, ended)
    return answer
  }
}

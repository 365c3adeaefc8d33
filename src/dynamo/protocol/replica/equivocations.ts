/**
 * Detects *equivocation*: two different values under one *dot*, the version id that should name
 * exactly one write. A replica checks each record that it merges (`replica-operation.ts`), and a
 * get checks the replies that it collects. Findings go to the operator's log of protocol violations
 * (`../machine/witness.ts`).
 *
 * Writes are not signed, so a record does not show who made it. If Ada sends "red" and Ben sends
 * "blue" under the same dot, either may only have passed on a third peer's lie, and the report
 * blames neither. Ada is accused only if she sent both values herself, each as a new write of her
 * own.
 */
import type { PeerId, RequestId } from '../../core/identifiers.ts'
import { claimsMax } from '../../core/limits.ts'
import { compareDots, formatDot, type Dot } from '../../core/versions/dot.ts'
import type { Sibling, StoredRecord } from '../../core/versions/record.ts'
import { rivalsOf } from '../../core/versions/rivals.ts'
import { Machine } from '../machine/io.ts'
import type { Witness } from '../machine/witness.ts'
import type { Source } from './reserves.ts'

export class Equivocations extends Machine<{ readonly witness: Witness }> {
  /**
   * The latest writes that peers have sent as their own, so that a report can say who sent the
   * first of two values. It is a ring buffer, because every such write is added and hardly any is
   * looked up.
   */
  readonly #recentOwnWrites: {
    readonly peer: PeerId
    readonly dot: Dot
    readonly request: RequestId
  }[] = []
  #next = 0

  /**
   * Compares a received record, `incoming`, with the `copy` into which it is about to be merged. It
   * only reports, and does not stop the merge. `peer` has sent the record. `as` is `'own'` if it
   * was sent as that peer's own new write, rather than passed on for another peer.
   */
  check({ peer, as }: Source, key: Uint8Array, copy: StoredRecord, incoming: StoredRecord): void {
    const rivals = rivalsOf(copy, incoming)[0]
    if (rivals !== undefined) this.#report({ peer, as }, key, ...rivals)
    const write = incoming.siblings[0]
    if (as === 'own' && write !== undefined)
      this.#recentOwnWrites[this.#next++ % claimsMax] = {
        peer,
        dot: write.dot,
        request: write.request
      }
  }

  #report({ peer, as }: Source, key: Uint8Array, held: Sibling, received: Sibling): void {
    const { witness } = this.dependencies
    const firstSender = this.#recentOwnWrites.find(
      ({ dot, request }) => request === held.request && compareDots(dot, held.dot) === 0
    )?.peer
    const claimed = firstSender === undefined ? '' : `, which ${firstSender} sent as its own write`
    const evidence =
      `The dot ${formatDot(held.dot)} has two values: ` +
      `that of request ${held.request}${claimed}, and that of request ${received.request}.`
    // The peer is accused only if it sent both values as its own writes, in two different requests.
    if (as === 'own' && firstSender === peer && held.request !== received.request)
      witness.accuse('equivocation', peer, evidence, key)
    else
      witness.notice(
        'equivocation',
        firstSender ?? peer,
        `${evidence} The second came from ${peer}.`,
        key
      )
  }
}

/**
 * Checks last-write-wins. Ada writes a key at one owner. After her write is acknowledged, Ben
 * writes it at the same owner without having read it, so the two values are siblings. Every reader
 * must take Ben's for the last, even if that owner's clock was set back in between.
 *
 * Four cases are not checked:
 *
 * - The two writes had different coordinators, so they have no order.
 * - A second coordinator has stored Ben's write too, and has dated it by its own clock. Readers take
 *   the earlier of the two times (`withEarliestTime` in `record.ts`).
 * - The owner has since replaced Ada's write. If its clock was set back, a reader that lacks the
 *   replacement may take her write for the latest.
 * - The owner had a restart or a ring change in between, so it may have lost her write.
 *
 * A disk fault could lose her write too. A lost or rolled-back disk comes with a restart, and so is
 * covered by the last case. A simulation in which a disk fails, is full or gets a flipped bit does
 * not use this class (`ShownChecks.isFor`).
 */
import type { PeerId, RequestId } from '../../dynamo/core/identifiers.ts'
import { replicaOf } from '../../dynamo/core/actor-names.ts'
import { formatDot } from '../../dynamo/core/versions/dot.ts'
import type { WholeRecord } from '../../dynamo/core/versions/record.ts'
import type { ProtocolEvent } from '../../dynamo/protocol/machine/effect.ts'
import { lastWritten } from '../../store/support/last-write-wins.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { AskedCall, GetAnswer, PutAnswer } from '../cluster/client-call.ts'

interface Write {
  readonly coordinator: PeerId
  /**
   * The coordinator, with the time of its start and the number of its ring changes. Two writes are
   * compared only if this text is equal, so a restart or a ring change between them skips the
   * check.
   */
  readonly owner: string
  readonly askedAtMs: number
  readonly endedAtMs: number
}

export class LastWriteChecks {
  readonly #cluster: Cluster
  readonly #isRepeated: (request: RequestId) => boolean
  readonly #found: (problem: string) => void
  /** Acknowledged writes by dot. */
  readonly #writes = new Map<string, Write>()
  /**
   * The request ids seen so far. A retry is not checked, because its write may date from the first
   * attempt.
   */
  readonly #asked = new Set<string>()
  /** How many ring changes each peer has reported. */
  readonly #rings = new Map<PeerId, number>()

  /** `isRepeated` tells whether more than one coordinator has written a request. */
  constructor(
    cluster: Cluster,
    isRepeated: (request: RequestId) => boolean,
    found: (problem: string) => void
  ) {
    this.#cluster = cluster
    this.#isRepeated = isRepeated
    this.#found = found
  }

  reported(peer: PeerId, event: ProtocolEvent): void {
    if (event.type === 'ring-changed') this.#rings.set(peer, (this.#rings.get(peer) ?? 0) + 1)
  }

  /** Call when a caller's put has ended. */
  wrote({ key, askedAtMs }: AskedCall, { status, request, dot, coordinator }: PutAnswer): void {
    const isFirstAttempt = !this.#asked.has(request)
    this.#asked.add(request)
    if (status !== 'ok' || dot === undefined || coordinator === undefined || !isFirstAttempt) return
    const { ringPeer, startedAtMs } = this.#cluster.peer(coordinator)
    // The write counts only if this coordinator owns the key, and has minted the write's dot, which
    // then has its `mintingId`. A second coordinator may merely repeat the write of a first, and
    // then answers with the first one's dot.
    if (
      ringPeer?.member?.operations.mintingId !== replicaOf(dot.actor) ||
      !this.#cluster.owners(key, coordinator).includes(coordinator)
    )
      return
    const owner = `${coordinator} ${startedAtMs} ${this.#rings.get(coordinator)}`
    this.#writes.set(formatDot(dot), {
      coordinator,
      owner,
      askedAtMs,
      endedAtMs: this.#cluster.time.nowMs
    })
  }

  /** Call when a caller's get has ended. */
  got({ key, peer }: AskedCall, { from }: GetAnswer, record: WholeRecord | undefined): void {
    if (record === undefined || from !== 'owners') return
    const siblings = record.siblings.map(({ dot, request, wallTime }) => ({
      dot: formatDot(dot),
      request,
      hybridTime: wallTime
    }))
    for (const first of siblings) {
      for (const second of siblings) {
        if (
          !this.#isBefore(this.#writes.get(first.dot), this.#writes.get(second.dot)) ||
          this.#isRepeated(second.request) ||
          this.#isReplaced(key, first.dot)
        )
          continue
        if (lastWritten([first, second]) === first)
          this.#found(
            `${peer} takes ${first.dot} of ${key} for the last write, and one owner took ${second.dot} after it`
          )
      }
    }
  }

  /** True when the owner that took a write has it no more. */
  #isReplaced(key: string, dot: string): boolean {
    const { coordinator } = this.#writes.get(dot) as Write
    const siblings = this.#cluster.copy(coordinator, key)?.siblings ?? []
    return !siblings.some(sibling => formatDot(sibling.dot) === dot)
  }

  #isBefore(first: Write | undefined, second: Write | undefined): boolean {
    return (
      first !== undefined && first.owner === second?.owner && first.endedAtMs < second.askedAtMs
    )
  }
}

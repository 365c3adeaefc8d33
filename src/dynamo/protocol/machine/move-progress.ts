/**
 * Progress of a ring change at this peer: what it gives to pending owners, and what it takes.
 *
 * A partition counts once for each pending owner, and is done when that owner has confirmed it.
 * `bytes` is an estimate until all partitions have been compared. Incoming partitions are counted
 * when they are offered, moments after the change.
 *
 * The final counts stay visible until the next ring change: `partitionsDone` equals `partitions`.
 * An observer derives the rate and the time left from two samples.
 *
 * The counts are in `RingPeer.moves.progress`. The event `progress` reports changes a few times a
 * second at most, including the last.
 */
export interface MoveCount {
  readonly partitions: number
  readonly partitionsDone: number
  /** Bytes of keys and values that have to travel, as far as is known. */
  readonly bytes: number
  readonly bytesDone: number
}

export interface MoveProgress {
  readonly give: MoveCount
  readonly take: MoveCount
}

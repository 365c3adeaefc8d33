/**
 * Fair sharing of a replica's limits, so that one flooding peer cannot block the writes of all
 * others. The limits are those on keys, on the siblings (concurrent values) of a key, and on the
 * hints kept for a peer. `replica-operation.ts` and `../handoff/hinted-handoff.ts` ask here before
 * they store more.
 *
 * Most of each limit is first come, first served. The last sixteenth is a *reserve* for new writes.
 * One peer may hold at most half of the reserve. It also stops once it would hold more of the
 * reserve than was still free, so that something is left for the next peer. Say that the limit is
 * 1,600 keys, of which 100 are the reserve, and Ada floods this replica. She is stopped at 1,550,
 * and the last 50 are left for the writes of Ben and the others.
 *
 * Records that arrive by handoff get none of the reserve. Otherwise Ben, who is honest, would use
 * up his share by passing on Ada's flood. A refused record stays with its sender.
 */
import { toMapKey } from '../../core/bytes/bytes.ts'
import type { PeerId, RequestId } from '../../core/identifiers.ts'
import { readBytesMax, reservedShare, reserveUsersMax } from '../../core/limits.ts'
import { RecentMap } from '../../core/containers/recent-map.ts'
import { valueBytes, type StoredRecord } from '../../core/versions/record.ts'
import { Machine } from '../machine/io.ts'
import type { Witness } from '../machine/witness.ts'
import { mayHaveRefused } from './refused-siblings.ts'

/**
 * Which peer sent a record, and in what capacity:
 *
 * - `own`: a new write of the sender's own caller.
 * - `relayed`: a write that the sender coordinates for another peer, or sends again.
 * - `handoff`: a stored copy that the sender passes on.
 */
export interface Source {
  readonly peer: PeerId
  readonly as: 'own' | 'relayed' | 'handoff'
}

/** A request to grow by `more` under a limit of `max`, of which `used` is in use already. */
export interface Demand {
  readonly kind: 'key-flood' | 'sibling-flood' | 'hint-flood'
  /** Tells limits of one kind apart. */
  readonly name: string
  readonly used: number
  readonly more: number
  readonly max: number
}

const units = {
  'key-flood': 'keys',
  'sibling-flood': 'siblings',
  'hint-flood': 'bytes of hints'
} as const
const sourceTexts = {
  own: "of the sender's own write",
  relayed: 'of a write that the sender coordinated',
  handoff: 'in a handoff'
} as const

interface ReservesDependencies {
  readonly self: PeerId
  readonly witness: Witness
  readonly heldSiblingsMax: number
}

export class Reserves extends Machine<ReservesDependencies> {
  /** How much each peer has used of each reserve. */
  readonly #usage = new RecentMap<string, number>(reserveUsersMax)
  /** By client and key, the offline write that was last let past the limits of a put. */
  readonly #excess = new RecentMap<string, RequestId>(reserveUsersMax)

  /**
   * True if a client's offline write may result in `record`, although that has more siblings or
   * bytes than a put may leave. Any number of devices may have edited one key while they were
   * offline, and their writes must not be lost. But a malicious client can declare every put an
   * offline write. So each client gets only one such sibling for each key, and only while a read
   * can still return all siblings.
   */
  takeExcess(client: PeerId, key: Uint8Array, request: RequestId, record: StoredRecord): boolean {
    const usageKey = [client, toMapKey(key)].join()
    const earlier = this.#excess.get(usageKey)
    // The client's earlier excess write is still a sibling, so it gets no second one.
    if (earlier !== request && record.siblings.some(sibling => sibling.request === earlier))
      return false
    // A read might not return all siblings: they are so many that a replica may refuse some of
    // them, or they have more bytes than a read may return.
    if (
      mayHaveRefused(record.siblings.length, this.dependencies.heldSiblingsMax) ||
      valueBytes(record) > readBytesMax
    )
      return false
    this.#excess.set(usageKey, request)
    return true
  }

  /** Returns true if the peer's share allows the growth, which is then charged to that share. */
  take({ peer, as }: Source, key: Uint8Array, { kind, name, used, more, max }: Demand): boolean {
    const reserve = Math.floor(max * reservedShare)
    if (more <= 0 || used + more <= max - reserve) return true
    // A new write that comes from this peer itself is bound only by the limit, and has no share.
    if (peer === this.dependencies.self && as !== 'handoff') return used + more <= max
    const usageKey = [kind, peer, name].join()
    // The peer's use of the reserve counts only up to what is in use of the reserve now. So space
    // that was freed meanwhile counts as given back.
    const taken = Math.min(this.#usage.get(usageKey) ?? 0, Math.max(used - (max - reserve), 0))
    if (as !== 'handoff' && taken + more <= Math.min(max - used, Math.ceil(reserve / 2))) {
      this.#usage.set(usageKey, taken + more)
      return true
    }
    const refused =
      `${used} of ${max} ${units[kind]} are in use, ` +
      `and ${more} more ${sourceTexts[as]} found no room.`
    // This is no accusation, because a busy application or a long outage looks the same.
    this.dependencies.witness.notice(
      kind,
      peer,
      `${refused} The sender has taken ${taken} of the last ${reserve}.`,
      key
    )
    return false
  }
}

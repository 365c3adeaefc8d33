/**
 * Checks the offline cache. Ada's peer has returned (*shown*) a key to her, and is then cut off
 * from all others. It must still answer a get of that key with R=1. So whenever a peer is alone,
 * this check asks it for each key that it has shown.
 *
 * The check applies only without the faults that can cost a running peer its cache, such as a full
 * disk (`cacheLosingKinds`). It also asks only for keys that were shown in the peer's present
 * *run*, that is, since its last start: a key that was shown just before a crash need not be on
 * disk. A peer starts again after a crash or a stop, and also when it has lost its disk and gets it
 * back. Each start makes a new `ringPeer`, the object with the peer's protocol state, so that
 * object identifies the run.
 *
 * One failure is excused. Ben deletes a key, and Ada's peer *hands over* the tombstone to new
 * owners. It keeps no cached copy of a delete, so it need not know that key any more.
 */
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import { isDeleted } from '../../dynamo/core/versions/record.ts'
import type { ProtocolEvent } from '../../dynamo/protocol/machine/effect.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { FaultKind } from '../faults/fault-kinds.ts'
import type { RunProfile } from './run-profile.ts'
import { keyText } from '../cluster/trace.ts'
import type { AskedCall, GetAnswer } from '../cluster/client-call.ts'

/** Faults that can make a running peer lose or distrust its cached copies. */
const cacheLosingKinds: readonly FaultKind[] = [
  'disk-error-once',
  'disk-error-lasting',
  'disk-full',
  'bit-flip',
  'long-absence'
]
/** Time after which a peer that is cut off is asked. */
const askAfterMs = 1500

export class ShownChecks {
  /** How often a peer was cut off, and did not know a deleted key that it had handed over. */
  excused = 0
  readonly #cluster: Cluster
  readonly #found: (problem: string) => void
  /** For each peer, the keys that it has shown, and the run in which it did. */
  readonly #shown = new Map<PeerId, Map<string, object | undefined>>()
  /** By peer and key, the copies that are tombstones, and whether the peer still has them. */
  readonly #tombstones = new Map<string, 'held' | 'handed over'>()

  constructor(cluster: Cluster, found: (problem: string) => void) {
    this.#cluster = cluster
    this.#found = found
  }

  /**
   * True for a simulation in which this check applies. One with large records (`partBytesMax`) is
   * left out. When a peer hands a large record over to new owners, it cannot answer for that key
   * until it has read the record back from them.
   */
  static isFor({ kinds, partBytesMax }: Pick<RunProfile, 'kinds' | 'partBytesMax'>): boolean {
    return partBytesMax === undefined && !kinds.some(kind => cacheLosingKinds.includes(kind))
  }

  /** Call when a caller's get has ended. */
  got({ peer, key, quorum, sloppy }: AskedCall, { status }: GetAnswer): void {
    const { ringPeer: run } = this.#cluster.peer(peer)
    const shown = this.#shown.get(peer) ?? new Map<string, object | undefined>()
    this.#shown.set(peer, shown)
    const isHandedOver = this.#tombstones.get(`${peer} ${key}`) === 'handed over'
    if (status === 'ok') {
      shown.set(key, run)
      if (isHandedOver) this.#tombstones.delete(`${peer} ${key}`)
    }
    // Only a sloppy get with R=1 that has found no quorum breaks the promise.
    if (status !== 'quorum' || quorum !== 1 || !sloppy) return
    if (run === undefined || shown.get(key) !== run) return
    if (isHandedOver) this.excused += 1
    else this.#found(`${peer} has shown ${key}, and does not know it any more`)
  }

  /** Call when a peer reports an event. */
  reported(peer: PeerId, event: ProtocolEvent): void {
    if (event.type === 'key-changed') {
      const copy = `${peer} ${keyText(event.key)}`
      if (isDeleted(event.record)) this.#tombstones.set(copy, 'held')
      else this.#tombstones.delete(copy)
    } else if (event.type === 'key-dropped') {
      const copy = `${peer} ${keyText(event.key)}`
      if (this.#tombstones.has(copy)) this.#tombstones.set(copy, 'handed over')
    } else if (event.type === 'reachability' && this.#isAlone(peer)) this.#readShownKeysSoon(peer)
  }

  /** Reads each key that the peer has shown, if it stays cut off. `got` checks the answers. */
  #readShownKeysSoon(peer: PeerId): void {
    this.#cluster.time.after(askAfterMs, () => {
      const keys = this.#isAlone(peer) ? [...(this.#shown.get(peer)?.keys() ?? [])] : []
      for (const key of keys) this.#cluster.startGet(peer, key, { quorum: 1 }, () => undefined)
    })
  }

  #isAlone(peer: PeerId): boolean {
    const { ringPeer } = this.#cluster.peer(peer)
    return (
      ringPeer !== undefined &&
      ringPeer.view.all().every(({ peerId }) => peerId === peer || !ringPeer.isReachable(peerId))
    )
  }
}

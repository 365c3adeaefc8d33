/** All that collections and presence need of a peer. They reach its storage and protocol in no other way. */
import type { Clock } from '../../ports/clock.ts'
import type { Random } from '../../ports/random.ts'
import type { KeyInput } from '../api/keys.ts'
import type { Peer } from '../api/peer.ts'
import type { PutResult, SiblingInfo, UpdateOptions } from '../api/requests.ts'
import type { EditDot } from '../local/edit-dots.ts'

export interface Host {
  readonly peer: Pick<
    Peer,
    'peerId' | 'replicaId' | 'cluster' | 'get' | 'range' | 'put' | 'delete' | 'watch' | 'watchRange' | 'status' | 'sync'
  >
  readonly clock: Clock
  readonly random: Random
  /** `Peer.update` with a change that may wait. With `mayBeBlind`, a key that is not known yet counts as absent. */
  update(
    key: KeyInput,
    change: (siblings: readonly SiblingInfo[]) => Promise<Uint8Array | undefined>,
    options: UpdateOptions | undefined,
    mayBeBlind: boolean
  ): Promise<PutResult>
  /** To be called within the change of an update. */
  nextDot(key: KeyInput, seen: ReadonlyMap<string, number>): Promise<EditDot>
}

/**
 * The *minting id* is the replica id under which a peer's writes appear in vector clocks. To *mint
 * a dot* is to give a write its event in such a clock. A *run* lasts from a peer's start to its
 * stop.
 *
 * Other peers may know a dot that this storage does not. A coordinator may crash after replicating
 * a write and before storing it, or the storage may come from a backup, a snapshot or a copy.
 * Minting that dot again would silently lose one of the two writes.
 *
 * To prevent that, a run normally takes a new id. But each id adds an entry to the vector clock of
 * every key that it writes, so a script that runs every minute would soon fill those clocks.
 * Therefore a clean stop saves the id in its last write, when every dot is on the disk. The next
 * run reuses the id on two conditions: the stopped run began only minutes ago, and the storage does
 * not report that it may be a copy. The time limit keeps an older backup from bringing back an id
 * that has been used since.
 *
 * One case is not covered: a snapshot of the whole disk is taken after such a short run, the peer
 * runs again, and the snapshot is restored within those minutes. The saved id is then used twice.
 * The peer notices that only when it meets a member that knows its later run (`membership.ts`).
 */
import { toHex } from '../../core/bytes/bytes.ts'
import { identifierBytes, type ReplicaId } from '../../core/identifiers.ts'
import type { Prng } from '../../core/prng.ts'
import type { BatchOperation } from '../machine/effect.ts'
import { metaKey } from '../machine/storage-layout.ts'
import { hex, rowCodec, text, uint } from '../wire/fields.ts'

/** Meta row of the id that a run leaves for the next. */
export const mintingIdKey: Uint8Array = metaKey('minting-id')

/** Deletes the saved id, which may be used only once. */
export const takeMintingId: BatchOperation = { type: 'delete', key: mintingIdKey }

export function freshReplicaId(random: Prng): ReplicaId {
  return toHex(Uint8Array.from({ length: 8 }, () => random.below(256))) as ReplicaId
}

/** The id, the name of the run that left it (`runOf`), and when that run began. */
export const mintingIdRow = rowCodec('a minting id', {
  id: hex<ReplicaId>(1, identifierBytes.replica),
  run: text(2, 64),
  wallMs: uint(3)
})

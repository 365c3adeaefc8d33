/**
 * Stores the peer ids that this storage had earlier. A peer takes a new id when it finds that a
 * copy of its storage is running under the same one (`peer/service/new-identity.ts`).
 *
 * The other tabs of the page then see the peer's id change, which can mean two things. Either Ada's
 * peer has only taken a new id, and her tabs should go on. Or Ada has signed out and the peer is
 * now Ben's, and her tabs must stop. A tab tells these apart by looking for the id that it knew in
 * this list.
 */
import type { StorageOperation } from '../../../dynamo/ports/storage.ts'
import { metaKey } from '../../../dynamo/protocol/machine/storage-layout.ts'
import { textOf, utf8 } from '../../support/text.ts'

/**
 * How many ids are remembered. A tab that sleeps through more changes of the id than this does not
 * find its id in the list. It then takes the peer for another user's, and stops as if
 * `peer.forget()` had deleted the device's data.
 */
const formerIdsMax = 8

export const formerIdsKey: Uint8Array = metaKey('former-ids/1')

export function formerIdsIn(row: Uint8Array | undefined): readonly string[] {
  return (row && textOf(row)?.split(' ')) ?? []
}

export function formerIdsRow(ids: readonly string[]): StorageOperation {
  return { type: 'put', key: formerIdsKey, value: utf8(ids.slice(-formerIdsMax).join(' ')) }
}

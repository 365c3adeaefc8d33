/** Writes a record as a page of 0.10.0 (format 1) or of today does, whatever its body says. */
import { concatBytes, toHex } from '../../../../src/dynamo/core/bytes/bytes.ts'
import { entryPrefixOne } from '../../../../src/groups/history/earlier-releases/format-one.ts'
import { signManifest } from '../../../../src/groups/history/manifest.ts'
import {
  idOf,
  partsOf,
  prefixOf,
  type Change,
  type RecordPlace
} from '../../../../src/groups/history/record.ts'
import type { Signer } from '../../../../src/groups/people/cards/signing.ts'
import { recordListOf, type RecordOrder } from '../../../../src/store/support/history-lists.ts'
import { utf8 } from '../../../../src/store/support/text.ts'

type Item = readonly [list: string, item: string, value: Uint8Array]

/** The items go into the lists of `items`, also if they are signed for another place. */
export async function storedItems(
  format: 1 | 2,
  change: Change & { sequence?: number },
  place: RecordPlace,
  signer: Signer
): Promise<readonly Item[]> {
  const { at, sequence = 0, type } = change
  const given: unknown = change.entry
  const entry = given === 'tea' || format === 2 ? String(given) : 'milk'
  const listOf = (order: RecordOrder) => recordListOf('items', order, format)
  const body = utf8(JSON.stringify({ ...change, sequence, user: signer.id }))
  if (format === 1) {
    const head = utf8(`dynamesh history record 1\n${JSON.stringify([place.origin, place.list])}\n`)
    const value = concatBytes(utf8(toHex(await signer.sign(concatBytes(head, body)))), body)
    const id = idOf(at, sequence, value)
    return [
      [listOf('time'), id, value],
      [listOf('bin'), id, value],
      [listOf('entry'), entryPrefixOne(entry) + id, value]
    ]
  }
  const item = prefixOf(entry) + idOf(at, sequence, body)
  const listed =
    type === 'deleted' ? { deletes: [item], others: [] } : { deletes: [], others: [item] }
  const { id, bytes } = await signManifest(listed, place, signer)
  return [
    [listOf('time'), id, bytes],
    [listOf('bin'), id, bytes],
    [listOf('entry'), item, partsOf(id, body)[0] as Uint8Array]
  ]
}

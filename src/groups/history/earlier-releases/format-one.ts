/**
 * Reads the history records of format 1, which release 0.10.0 has written. Each has a signature of
 * its own and whole values, and is stored once for each order in which it is queried.
 */
import { concatBytes, fromHex } from '../../../dynamo/core/bytes/bytes.ts'
import { textOf, utf8 } from '../../../store/support/text.ts'
import type { GroupSigning } from '../../people/cards/signing.ts'
import { signatureDigits } from '../manifest.ts'
import {
  decodeBody,
  digestOf,
  fitsId,
  idDigits,
  timeOf,
  type RecordPlace,
  type Verified
} from '../record.ts'

export const entryPrefixOne = (entry: string): string => digestOf(utf8(entry))

/** Reads an item of the list by entry, without its signature. */
export function claimInOne(item: string, bytes: Uint8Array): Pick<Verified, 'body'> | undefined {
  const body = decodeBody(bytes.subarray(signatureDigits))
  const fits = body && item.startsWith(entryPrefixOne(body.entry))
  return fits && fitsId(item.slice(-idDigits), bytes) ? { body } : undefined
}

/** Resolves to `undefined` for a record that is malformed or forged. */
export async function verifyRecordOne(
  id: string,
  bytes: Uint8Array,
  { origin, list }: RecordPlace,
  verify: GroupSigning['verify']
): Promise<Pick<Verified, 'user' | 'body'> | undefined> {
  if (!fitsId(id, bytes)) return undefined
  const signature = fromHex(textOf(bytes.subarray(0, signatureDigits)) ?? '')
  const encoded = bytes.subarray(signatureDigits)
  const body = decodeBody(encoded)
  const user: unknown = body && Reflect.get(body, 'user')
  if (signature === undefined || typeof user !== 'string' || body?.at !== timeOf(id))
    return undefined
  const head = utf8(`dynamesh history record 1\n${JSON.stringify([origin, list])}\n`)
  return (await verify(user, concatBytes(head, encoded), signature)) ? { user, body } : undefined
}

/**
 * A *manifest* is the signed list of the history records that one page has made together
 * (`record.ts`). Its id begins like that of its newest record, so the manifests are also the index
 * of the records by time. It has only hashes, and so tells nothing of a record that was erased.
 */
import { concatBytes, fromHex, toHex } from '../../dynamo/core/bytes/bytes.ts'
import { listOf, objectOf, parsed } from '../../dynamo/core/json-shapes.ts'
import { textOf, utf8 } from '../../store/support/text.ts'
import type { GroupSigning, Signer } from '../people/cards/signing.ts'
import { digestOf, fitsId, idInItem, isText, positionOf, type RecordPlace } from './record.ts'

export const recordsPerManifestMax = 128
export const signatureDigits = 128

export interface Manifest {
  readonly user: string
  /** The items of the records of deletes, and those of all other records. */
  readonly deletes: readonly string[]
  readonly others: readonly string[]
}

export interface StoredManifest {
  readonly id: string
  readonly bytes: Uint8Array
}

const isItems = listOf(isText, recordsPerManifestMax)
const isManifest = objectOf<Manifest>({ user: isText, deletes: isItems, others: isItems })

export async function signManifest(
  { deletes, others }: Omit<Manifest, 'user'>,
  place: RecordPlace,
  signer: Signer
): Promise<StoredManifest> {
  const body = utf8(JSON.stringify({ user: signer.id, deletes, others }))
  const bytes = concatBytes(utf8(toHex(await signer.sign(statementOf(place, body)))), body)
  const newest = [...deletes, ...others].map(idInItem).toSorted().at(-1) ?? ''
  return { id: positionOf(newest) + digestOf(bytes), bytes }
}

/** Resolves to `undefined` for a manifest that is malformed or forged. */
export async function verifyManifest(
  { id, bytes }: StoredManifest,
  place: RecordPlace,
  verify: GroupSigning['verify']
): Promise<Manifest | undefined> {
  if (!fitsId(id, bytes)) return undefined
  const signature = fromHex(textOf(bytes.subarray(0, signatureDigits)) ?? '')
  const body = bytes.subarray(signatureDigits)
  const manifest = parsed(textOf(body), isManifest)
  if (signature === undefined || manifest === undefined) return undefined
  return (await verify(manifest.user, statementOf(place, body), signature)) ? manifest : undefined
}

function statementOf({ origin, list }: RecordPlace, body: Uint8Array): Uint8Array {
  return concatBytes(utf8(`dynamesh history manifest 2\n${JSON.stringify([origin, list])}\n`), body)
}

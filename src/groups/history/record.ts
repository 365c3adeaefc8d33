/**
 * The stored form of a history *record*, which says who has changed one entry, when, and from what
 * to what. Its value is the author's signature, followed by a JSON *body*. Its id is the time, a
 * sequence number, and a hash of that value. `README.md` has format 1 in full, and
 * `test/unit/groups/history/record.test.ts` has its test vector.
 *
 * Because of that hash, only one value fits an id. If Ben writes other bytes under the id of Ada's
 * record, or her bytes under a new id, a reader rejects them without the cost of checking a
 * signature.
 */
import { concatBytes, fromHex, toHex } from '../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../dynamo/core/bytes/hash.ts'
import type { SignedLine } from '../api/history.ts'
import { json } from '../../store/peer/collections/json-codec.ts'
import type { GroupSigning, Signer } from '../people/cards/signing.ts'
import type { Difference } from '../../store/support/difference.ts'
import type { RecordOrder } from '../../store/support/history-lists.ts'
import { textOf, utf8 } from '../../store/support/text.ts'

/** A larger record leaves out its values. */
export const recordBytesMax: number = 256 * 1024
const signatureDigits = 128
const timeDigits = 12
const sequenceDigits = 4
const hashDigits = 32
const jsonCodec = json<unknown>()

/** What a record says of a change. */
export interface Change extends Difference, Pick<SignedLine, 'entry' | 'type' | 'at'> {
  /** Orders the changes that one page makes in one millisecond. */
  readonly sequence: number
  /** The collection's `version` in the page that has made the change. */
  readonly version: number
  /** A delete has the entry's CRDT state in place of `before`. */
  readonly state?: string
  /** A delete of an entry that expires has that time. */
  readonly expiresAt?: number
}

export interface RecordBody extends Change, Pick<SignedLine, 'user' | 'lacksValues'> {}

export interface SignedRecord {
  readonly id: string
  readonly bytes: Uint8Array
}

/**
 * Where a record is valid. `origin` is the group's permanent id, and `list` is the list of the
 * changed entry. The signature covers both, so nobody can copy a record to another group or list.
 */
export interface RecordPlace {
  readonly origin: string
  readonly list: string
}

export const sequenceMax: number = 16 ** sequenceDigits

/**
 * Encodes and signs a change. A change that is too large loses its values, and then the names of
 * its fields too. A record's id is part of its key, so it stays readable when the record is
 * encrypted. The random `salt` keeps somebody from confirming a guess of the content by the hash in
 * that id.
 */
export async function signRecord(
  change: Change,
  place: RecordPlace,
  signer: Signer,
  salt: Uint8Array
): Promise<SignedRecord> {
  const { before: _before, after: _after, state: _state, ...facts } = change
  const signed = { user: signer.id, salt: toHex(salt) }
  const body =
    encodedIfFitting({ ...change, ...signed }) ??
    encodedIfFitting({ ...facts, ...signed, lacksValues: true }) ??
    jsonCodec.encode({ ...facts, ...signed, fields: [], lacksValues: true })
  const signature = await signer.sign(statementOf(place, body))
  const bytes = concatBytes(utf8(toHex(signature)), body)
  return { id: timeAndSequenceOf(change) + digestOf(bytes), bytes }
}

/** True if these are the one value that a record with this id can have. */
export function fitsId({ id, bytes }: SignedRecord): boolean {
  return bytes.length <= recordBytesMax && id.slice(-hashDigits) === digestOf(bytes)
}

/** Returns the body of a record that fits its id, or `undefined` if it is malformed or forged. */
export async function verifyRecord(
  { id, bytes }: SignedRecord,
  place: RecordPlace,
  verify: GroupSigning['verify']
): Promise<RecordBody | undefined> {
  const signature = fromHex(textOf(bytes.subarray(0, signatureDigits)) ?? '')
  const encoded = bytes.subarray(signatureDigits)
  const body = decoded(encoded)
  if (signature === undefined || body === undefined) return undefined
  if (id.slice(0, -hashDigits) !== timeAndSequenceOf(body)) return undefined
  return (await verify(body.user, statementOf(place, encoded), signature)) ? body : undefined
}

/**
 * A record is stored once for each order in which it is queried: by entry, and by time. The record
 * of a delete is also stored in the *bin*, which lists the deleted entries.
 */
export function ordersOf({ type }: Pick<Change, 'type'>): readonly RecordOrder[] {
  return type === 'deleted' ? ['entry', 'time', 'bin'] : ['entry', 'time']
}

/** What comes before a record's id in its key. An entry's id is hashed, since it may fill a key. */
export function prefixOf(order: RecordOrder, entry: string): string {
  return order === 'entry' ? digestOf(utf8(entry)) : ''
}

/** The beginning of the ids of the records that were made at this time. */
export function timePrefixOf(atMs: number): string {
  return Math.max(Math.floor(atMs), 0).toString(16).padStart(timeDigits, '0')
}

function timeAndSequenceOf({ at, sequence }: Change): string {
  return timePrefixOf(at) + sequence.toString(16).padStart(sequenceDigits, '0')
}

function digestOf(bytes: Uint8Array): string {
  return toHex(sha256(bytes)).slice(0, hashDigits)
}

/** The bytes that are signed. */
function statementOf({ origin, list }: RecordPlace, body: Uint8Array): Uint8Array {
  return concatBytes(utf8(`dynamesh history record 1\n${JSON.stringify([origin, list])}\n`), body)
}

function encodedIfFitting(body: unknown): Uint8Array | undefined {
  try {
    const bytes = jsonCodec.encode(body)
    return signatureDigits + bytes.length <= recordBytesMax ? bytes : undefined
  } catch {
    // The encoder refuses deep nesting, and a record nests a value one level deeper than its entry.
    return undefined
  }
}

/** Fields that format 1 does not name are ignored, so that a later release can add some. */
function decoded(bytes: Uint8Array): RecordBody | undefined {
  let parsed: unknown
  try {
    parsed = jsonCodec.decode(bytes)
  } catch {
    return undefined
  }
  const body = Object(parsed) as Partial<Record<keyof RecordBody, unknown>>
  const isBelow = (value: unknown, max: number): boolean =>
    typeof value === 'number' && Number.isInteger(value) && value >= 0 && value < max
  const isWellFormed =
    typeof body.entry === 'string' &&
    typeof body.user === 'string' &&
    (body.type === 'added' || body.type === 'edited' || body.type === 'deleted') &&
    isBelow(body.at, 16 ** timeDigits) &&
    isBelow(body.sequence, sequenceMax) &&
    isBelow(body.version, Infinity) &&
    Array.isArray(body.fields) &&
    body.fields.every(field => typeof field === 'string') &&
    (body.state === undefined || typeof body.state === 'string') &&
    (body.expiresAt === undefined || isBelow(body.expiresAt, 2 ** 53)) &&
    // The encoder refuses a depth that would overflow the stack of a comparison.
    encodedIfFitting(body) !== undefined
  return isWellFormed ? (body as RecordBody) : undefined
}

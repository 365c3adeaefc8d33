/**
 * The stored form of a history *record*, which says who has changed one entry, when, and from what
 * to what. `README.md` has the format in full, and `test/unit/groups/history/record.test.ts` has its
 * test vector.
 *
 * A record's id ends in the hash of its JSON *body*, and a signed *manifest* lists that id
 * (`manifest.ts`). So only one body fits an id, and many records share the cost of one signature.
 */
import { concatBytes, toHex } from '../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../dynamo/core/bytes/hash.ts'
import { isCount, listOf, objectOf, optional } from '../../dynamo/core/json-shapes.ts'
import { json, jsonCopy } from '../../store/peer/collections/json-codec.ts'
import type { Difference } from '../../store/support/difference.ts'
import { textOf, utf8 } from '../../store/support/text.ts'
import type { SignedLine } from '../api/history.ts'

/** A value may have 1 MiB, and its record may have more. So a body is stored in parts of this size. */
export const partBytesMax: number = 512 * 1024
export const partsMax = 16
const bodyBytesMax = (partsMax - 1) * partBytesMax
const timeDigits = 12
const sequenceDigits = 4
const hashDigits = 32
export const entryDigits = 16
export const idDigits: number = timeDigits + sequenceDigits + hashDigits
export const sequenceMax: number = 16 ** sequenceDigits
/** No path of a file is longer. */
const wordLengthMax = 64
const jsonCodec = json<unknown>()

/** What a record says of a change. */
export interface Change
  extends
    Difference,
    Pick<SignedLine, 'entry' | 'type' | 'at' | 'from' | 'to' | 'isAccepted' | 'lacksValues'> {
  /** The collection's `version` in the page that has made the record. */
  readonly version: number
  /** A delete has the entry's CRDT state in place of `before`. */
  readonly state?: string
  /** A delete of an entry that expires has that time. */
  readonly expiresAt?: number
}

/** Turns the JSON of one field's earlier value into that of its new value (`splices.ts`). */
export interface Splice {
  readonly field: string
  /** The id of the record whose new value is this one's earlier value. Without it, `before` has that. */
  readonly base?: string
  readonly start: number
  readonly removed: number
  readonly inserted: string
}

export interface RecordBody extends Change {
  readonly splices?: readonly Splice[]
  /** The ids of the entry's deletes that this change takes out of the bin. */
  readonly ends?: readonly string[]
}

/** A record whose signature holds. */
export interface Verified {
  readonly id: string
  readonly user: string
  readonly body: RecordBody
  /** When the stored record ends. */
  readonly expiresAt: number
  /** It is absent in format 1. */
  readonly manifest?: string
}

/**
 * Where a signature is valid. `origin` is the group's permanent id, and `list` is the list of the
 * changed entry. A signature covers both, so nobody can copy a record to another group or list.
 */
export interface RecordPlace {
  readonly origin: string
  readonly list: string
}

/**
 * Encodes a body. A record's id stays readable when the record is encrypted, so the random `salt`
 * keeps somebody from confirming a guess of the content by the hash in that id.
 */
export function encodeBody(body: RecordBody, salt: Uint8Array): Uint8Array {
  const { before: _before, after: _after, state: _state, splices: _splices, ...facts } = body
  const salted = { salt: toHex(salt) }
  return (
    encodedIfFitting({ ...body, ...salted }) ??
    jsonCodec.encode({ ...facts, ...salted, fields: [], lacksValues: true })
  )
}

/** `sequence` orders the changes that one page makes in one millisecond. */
export function idOf(atMs: number, sequence: number, hashed: Uint8Array): string {
  return timePrefixOf(atMs) + sequence.toString(16).padStart(sequenceDigits, '0') + digestOf(hashed)
}

export const fitsId = (id: string, hashed: Uint8Array): boolean =>
  id.length === idDigits && id.endsWith(digestOf(hashed))

/** The beginning of the ids of the records that were made at this time. */
export function timePrefixOf(atMs: number): string {
  return Math.max(Math.floor(atMs), 0).toString(16).padStart(timeDigits, '0')
}

export const timeOf = (id: string): number => Number.parseInt(id.slice(0, timeDigits), 16)

/** An id without its hash, by which records are ordered. */
export const positionOf = (id: string): string => id.slice(0, -hashDigits)

/** What comes before a record's id in its item. An entry's id is hashed, since it may fill a key. */
export const prefixOf = (entry: string): string => digestOf(utf8(entry)).slice(0, entryDigits)

export const idInItem = (item: string): string => item.slice(entryDigits)

export function digestOf(bytes: Uint8Array): string {
  return toHex(sha256(bytes)).slice(0, hashDigits)
}

/**
 * Returns the stored values of a record. The first begins with the id of its manifest, and with the
 * number of further parts in one digit. Each part is a text, and no part ends inside the path of a
 * file, so that the search for references finds it (`../files/stored-references.ts`).
 */
export function partsOf(manifest: string, body: Uint8Array): readonly Uint8Array[] {
  const parts: Uint8Array[] = []
  for (let start = 0; start < body.length;) {
    let end = Math.min(start + partBytesMax, body.length)
    const least = end - wordLengthMax
    while (end > least && isInWord(String.fromCharCode(body[end] ?? 0))) end--
    // UTF-8 marks the further bytes of a character by these two bits.
    while (((body[end] ?? 0) & 0xc0) === 0x80) end--
    parts.push(body.subarray(start, end))
    start = end
  }
  const head = utf8(manifest + (parts.length - 1).toString(16))
  return parts.map((part, index) => (index === 0 ? concatBytes(head, part) : part))
}

/** Reads the first of a record's stored values. */
export function firstPartOf(bytes: Uint8Array): {
  readonly manifest: string
  readonly further: number
  readonly part: Uint8Array
} {
  const head = textOf(bytes.subarray(0, idDigits + 1)) ?? ''
  const further = Number.parseInt(head.slice(idDigits), 16) || 0
  return { manifest: head.slice(0, idDigits), further, part: bytes.subarray(idDigits + 1) }
}

/** True for the characters of a file's path. */
export const isInWord = (character: string | undefined): boolean => /[\w/]/.test(character ?? '')

function encodedIfFitting(body: unknown): Uint8Array | undefined {
  try {
    const bytes = jsonCodec.encode(body)
    return bytes.length <= bodyBytesMax ? bytes : undefined
  } catch {
    // The encoder refuses deep nesting, and a record nests a value one level deeper than its entry.
    return undefined
  }
}

export const isText = (given: unknown): given is string => typeof given === 'string'
const isTrue = (given: unknown): given is true => given === true
const isPlace = objectOf<NonNullable<Change['from']>>({ list: isText, id: isText })
const types: readonly unknown[] = ['added', 'edited', 'deleted', 'restored', 'moved']
const isBody = objectOf<Omit<RecordBody, 'before' | 'after'>>({
  entry: isText,
  type: (given): given is Change['type'] => types.includes(given),
  at: (given): given is number => isCount(given) && given < 16 ** timeDigits,
  version: isCount,
  fields: listOf(isText, Infinity),
  state: optional(isText),
  expiresAt: optional(isCount),
  lacksValues: optional(isTrue),
  isAccepted: optional(isTrue),
  from: optional(isPlace),
  to: optional(isPlace),
  ends: optional(listOf(isText, Infinity)),
  splices: optional(
    listOf(
      objectOf<Splice>({
        field: isText,
        base: optional(isText),
        start: isCount,
        removed: isCount,
        inserted: isText
      }),
      Infinity
    )
  )
})

/** Unknown fields are ignored, so that a later release can add some. */
export function decodeBody(bytes: Uint8Array): RecordBody | undefined {
  try {
    // The copy refuses a depth that would overflow the stack of a comparison.
    const body = bytes.length <= bodyBytesMax ? jsonCopy(jsonCodec.decode(bytes)) : undefined
    return isBody(body) ? body : undefined
  } catch {
    return undefined
  }
}

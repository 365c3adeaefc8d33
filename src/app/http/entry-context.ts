/**
 * Makes and checks the HTTP header `Dynamesh-Context` for an entry of a data type (a CRDT). Ada
 * gets the header with a read, and sends it back with her write. It has the *outline* of the state
 * that she has read (`store/crdt/outline.ts`), which is that state with short hashes in place of
 * its values. So the server can tell what she has changed, apply only that, and keep what others
 * have written since.
 *
 * Each context also has a random nonce. Say that Ada and Ben both read 3 likes, and both send 4.
 * Their contexts differ, so each adds one like. If Ada sends the same context with the same body
 * again, that is a retry, and counts once.
 *
 * A context also has the entry's expiry. Say that Ada reads a door code that expires at noon, and
 * writes it back after it has gone. Only her context can then tell the server that the entry was
 * meant to expire. It also tells whether Ben has named another expiry since (`stale-expiry.ts`).
 */
import { concatBytes, fromBase64Url, toBase64Url, toHex } from '../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../dynamo/core/bytes/hash.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { textOf, utf8 } from '../../store/support/text.ts'

/**
 * The checksum covers the key, so that the context of another entry is refused. The server would
 * otherwise compare the write with that other entry's outline, and change this entry's counters by
 * the wrong amounts.
 */
const checksumOf = (key: Uint8Array, text: string): string =>
  toBase64Url(sha256(concatBytes(sha256(key), utf8(text))).subarray(0, 6))

/** The state of an entry that a client knows. */
export interface KnownEntry {
  readonly outline: string
  /** 0 or `undefined` if the entry does not expire. */
  readonly expiresAt: number | undefined
  /** Tells one naming of that expiry from another. */
  readonly origins: string
  /** The expiry that others had named before the client's last PUT, and that she has not read. */
  readonly missedMs?: number | undefined
}

export function entryContextOf(
  key: Uint8Array,
  { outline, expiresAt = 0, origins, missedMs = 0 }: KnownEntry
): Uint8Array {
  const nonce = toBase64Url(realEnvironment.randomBytes(9))
  const text = `${nonce} ${expiresAt} ${origins} ${missedMs} ${outline}`
  return utf8(`${checksumOf(key, text)} ${text}`)
}

export function knownEntryIn(key: Uint8Array, header: string): KnownEntry {
  const decoded = textOf(fromBase64Url(header) ?? new Uint8Array()) ?? ''
  const [, checksum, text = '', expiresAt, origins = '', missedMs, outline = ''] =
    /^(\S+) (\S+ (\d+) (\S*) (\d+|Infinity) (.+))$/s.exec(decoded) ?? []
  if (checksum === checksumOf(key, text))
    return { outline, expiresAt: Number(expiresAt), origins, missedMs: Number(missedMs) }
  throw new StoreError(
    'ERR_CONTEXT_MALFORMED',
    'The Dynamesh-Context is not one of this entry. Read the entry, and send its context unchanged.'
  )
}

/**
 * The request id of a PUT that names none. A delete keeps the ids of the writes that it has seen, so
 * the store knows a retry even when the entry, with its memory of requests, has gone.
 */
export const requestIdOf = (name: string, expiresAt: number | undefined): string =>
  toHex(sha256(utf8(`${name} ${expiresAt}`))).slice(0, 32)

/** The name by which a data type recognizes a repeated PUT. */
export const requestNameOf = (header: string, body: Uint8Array): string =>
  toHex(sha256(concatBytes(utf8(`${header} `), body))).slice(0, 24)

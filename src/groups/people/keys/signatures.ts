/**
 * Signs and verifies with a person's key. Her id is her public key (`person-key.ts`), so a verifier
 * needs only the id.
 */
import { ed25519 } from '@noble/curves/ed25519.js'
import { fromHex } from '../../../dynamo/core/bytes/bytes.ts'
import { utf8 } from '../../../store/support/text.ts'
import { isKey, keyBytesOf, type KeyPair } from './person-key.ts'

/** Ed25519, as a platform supplies it (`groups/browser/people/person-signatures.ts`). */
export interface Signatures {
  readonly sign: (key: KeyPair, bytes: Uint8Array) => Promise<Uint8Array>
  /** Never rejects: a malformed id or signature gives false. All platforms give the same verdict. */
  readonly verify: (id: string, bytes: Uint8Array, signature: Uint8Array) => Promise<boolean>
}

/** Serves a platform that has no page to keep responsive, such as an always-on copy. */
export const librarySignatures: Signatures = {
  sign: async ({ seed }, bytes) => ed25519.sign(bytes, keyBytesOf(seed)),
  verify: async (id, bytes, signature) =>
    isKey(id) &&
    signature.length === 64 &&
    ed25519.verify(signature, bytes, keyBytesOf(id), { zip215: false })
}

/**
 * One verifier checks at most this many distinct signatures, and takes the rest as missing. Only a
 * flood reaches the bound.
 */
export const signaturesMax = 2000

/** `signature` is in hexadecimal. */
export type Verify = (
  id: string,
  statement: string,
  signature: string | undefined
) => Promise<boolean>

/** The verdicts are cached, oldest first, since each change rereads the whole list of people. */
const caches = new WeakMap<Signatures, Map<string, Promise<boolean>>>()

/** Returns a verifier for one reading, with a budget of `signaturesMax`. */
export function verifierOf(signatures: Signatures = librarySignatures): Verify {
  const verdicts = caches.get(signatures) ?? new Map<string, Promise<boolean>>()
  caches.set(signatures, verdicts)
  const seen = new Set<string>()
  return async (id, statement, signature) => {
    const bytes = fromHex(signature ?? '')
    if (bytes?.length !== 64) return false
    const key = `${id} ${signature} ${statement}`
    if (seen.size >= signaturesMax && !seen.has(key)) return false
    seen.add(key)
    const verdict = verdicts.get(key) ?? signatures.verify(id, utf8(statement), bytes)
    verdicts.set(key, verdict)
    const [oldest = key] = verdicts.keys()
    if (verdicts.size > 4 * signaturesMax) verdicts.delete(oldest)
    return verdict
  }
}

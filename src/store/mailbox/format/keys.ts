/**
 * Derives the keys of a group's mailbox from its secret, by HKDF-SHA-256 (RFC 5869). The *read key*
 * encrypts the mailbox's contents, and the *signing key* signs writes to it. The mailbox's *id* is
 * the public half of the signing key.
 *
 * Neither key can be computed from the other. A viewer's read-only secret has only the id and the
 * read key, so she can read, and cannot write.
 */
import { ed25519 } from '@noble/curves/ed25519.js'
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import type { RequestKeys } from '../../../relay-formats/signed-request.ts'
import { isReadOnlySecret, readOnlyPrefix } from '../../engine/input/read-only.ts'
import { deriveKey, mailboxIdIn, readKeyOf } from './key-derivation.ts'

export interface MailboxKeys extends RequestKeys {
  /** The AES-256-GCM key of the segments. */
  readonly readKey: Uint8Array
}

export function mailboxKeys(secret: string, cluster: string): MailboxKeys {
  const readKey = readKeyOf(secret, cluster)
  if (isReadOnlySecret(secret)) return { id: mailboxIdIn(secret), readKey, signingKey: undefined }
  const signingKey = deriveKey(secret, cluster, 'sign')
  return { id: toHex(ed25519.getPublicKey(signingKey)), readKey, signingKey }
}

export function readOnlySecretOf({ id, readKey }: MailboxKeys): string {
  return readOnlyPrefix + id + toHex(readKey)
}

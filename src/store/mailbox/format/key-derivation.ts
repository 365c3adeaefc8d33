/**
 * Derives the keys of a mailbox from a group's secret, by HKDF-SHA-256 (RFC 5869), or reads them
 * out of a read-only secret. One key decrypts the mailbox (`'read'`), and the other signs what is
 * appended (`'sign'`). A read-only secret is what a viewer's link has: a prefix, the mailbox's id,
 * and the read key in hexadecimal.
 *
 * This file is apart from `keys.ts`, so that a page which only compares links need not load
 * Ed25519.
 */
import { concatBytes, fromHex } from '../../../dynamo/core/bytes/bytes.ts'
import { encodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import { hmacSha256 } from '../../../dynamo/core/bytes/hmac.ts'
import { isReadOnlySecret, readOnlyPrefix } from '../../engine/input/read-only.ts'

const mailboxKeyBytes = 32

export function deriveKey(secret: string, cluster: string, use: 'read' | 'sign'): Uint8Array {
  const info = encodeUtf8(`dynamesh mailbox 1 ${use}`)
  const extracted = hmacSha256(encodeUtf8(cluster), encodeUtf8(secret))
  // A key is as long as a hash, so the expansion has only its first block.
  return hmacSha256(extracted, concatBytes(info, Uint8Array.of(1)))
}

export function mailboxIdIn(readOnlySecret: string): string {
  return readOnlySecret.slice(readOnlyPrefix.length, -2 * mailboxKeyBytes)
}

export function readKeyOf(secret: string, cluster: string): Uint8Array {
  return isReadOnlySecret(secret)
    ? (fromHex(secret.slice(-2 * mailboxKeyBytes)) as Uint8Array)
    : deriveKey(secret, cluster, 'read')
}

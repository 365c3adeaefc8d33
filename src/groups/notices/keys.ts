/**
 * Derives the keys for *notices*, the push notifications that a group's members send each other
 * through a relay. Each invite link has a mailbox at the relay, with a signing key of its own. That
 * key also signs the link's notices, and the key that encrypts them derives from it. A viewer with
 * a read-only link lacks the signing key, and so has neither.
 */
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { encodeUtf8 } from '../../dynamo/core/bytes/codec.ts'
import { hmacSha256 } from '../../dynamo/core/bytes/hmac.ts'
import { mailboxKeys } from '../../store/mailbox/format/keys.ts'

export interface NoticeKeys {
  /** The id of the link's mailbox. */
  readonly id: string
  readonly signingKey: Uint8Array
  /** The AES-256-GCM key that encrypts the notices. */
  readonly noticeKey: Uint8Array
}

const pseudonymBytes = 16

/** Returns `undefined` for a read-only link, which has no signing key. */
export function noticeKeys(secret: string, cluster: string): NoticeKeys | undefined {
  const { id, signingKey } = mailboxKeys(secret, cluster)
  return signingKey && { id, signingKey, noticeKey: derive(signingKey, 'notice') }
}

/**
 * Returns the name by which a relay knows a device or a person. The same id has another pseudonym
 * under each link.
 */
export function pseudonymOf({ signingKey }: NoticeKeys, id: string): string {
  return toHex(derive(signingKey, `pseudonym ${id}`).subarray(0, pseudonymBytes))
}

function derive(signingKey: Uint8Array, use: string): Uint8Array {
  return hmacSha256(signingKey, encodeUtf8(`dynamesh push 1 ${use}`))
}

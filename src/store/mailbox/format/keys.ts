/**
 * Derives the keys of a group's mailbox from its secret, by HKDF-SHA-256 (RFC 5869). The two keys
 * are independent, so whoever has only the id and the read key can read, and cannot write.
 */
import { ed25519 } from '@noble/curves/ed25519.js'
import { hkdf } from '@noble/hashes/hkdf.js'
import { sha256 } from '@noble/hashes/sha2.js'
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { encodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'

export interface MailboxKeys {
  /** The Ed25519 public key, as 64 hexadecimal digits. It names the mailbox at a relay. */
  readonly id: string
  /** For AES-256-GCM. */
  readonly readKey: Uint8Array
  /** The Ed25519 seed. */
  readonly signingKey: Uint8Array
}

export function mailboxKeys(secret: string, cluster: string): MailboxKeys {
  const derive = (use: string): Uint8Array =>
    hkdf(
      sha256,
      encodeUtf8(secret),
      encodeUtf8(cluster),
      encodeUtf8(`dynamesh mailbox 1 ${use}`),
      32
    )
  const signingKey = derive('sign')
  return { id: toHex(ed25519.getPublicKey(signingKey)), readKey: derive('read'), signingKey }
}

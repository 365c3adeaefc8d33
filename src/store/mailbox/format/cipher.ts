/**
 * Encrypts, decrypts and signs the *segments* of one mailbox, by AES-256-GCM and Ed25519. A mailbox
 * is a group's log at a relay, and a segment is one batch of edits in it.
 */
import { gcm } from '@noble/ciphers/aes.js'
import { ed25519 } from '@noble/curves/ed25519.js'
import { readOnlyError } from '../../engine/input/read-only.ts'
import type { MailboxKeys } from './keys.ts'

export interface MailboxCipher {
  encrypt(nonce: Uint8Array, associated: Uint8Array, plain: Uint8Array): Promise<Uint8Array>
  /** Rejects if the tag is wrong. */
  decrypt(nonce: Uint8Array, associated: Uint8Array, encrypted: Uint8Array): Promise<Uint8Array>
  sign(message: Uint8Array): Promise<Uint8Array>
}

/**
 * A cipher in plain JavaScript, which is deterministic in the simulator. WebCrypto answers from
 * another thread, at a moment that no seed decides.
 */
export function portableCipher({ readKey, signingKey }: MailboxKeys): MailboxCipher {
  return {
    encrypt: async (nonce, associated, plain) => gcm(readKey, nonce, associated).encrypt(plain),
    decrypt: async (nonce, associated, encrypted) =>
      gcm(readKey, nonce, associated).decrypt(encrypted),
    sign: async message => {
      if (signingKey === undefined) throw readOnlyError()
      return ed25519.sign(message, signingKey)
    }
  }
}

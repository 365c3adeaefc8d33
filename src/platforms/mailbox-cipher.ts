/**
 * Uses WebCrypto to encrypt and sign a group's *mailbox*, the copy of its data at a relay. The
 * portable cipher, which is written in JavaScript, is too slow for a page: its AES blocks the page
 * on a large download, and its signature costs milliseconds for each edit.
 */
import { importSeed } from '../adapters/identity/web-ed25519.ts'
import { portableCipher, type MailboxCipher } from '../store/mailbox/format/cipher.ts'
import type { MailboxKeys } from '../store/mailbox/format/keys.ts'
import { unshared, webAes } from './web-aes.ts'

/** Falls back on JavaScript where an algorithm is missing, as Ed25519 is in older browsers. */
export function nativeCipher(keys: MailboxKeys): MailboxCipher {
  const portable = portableCipher(keys)
  const aes = webAes(keys.readKey).catch(() => portable)
  const signingKey = keys.signingKey && importSeed(keys.signingKey).catch(() => undefined)
  return {
    encrypt: async (...input) => (await aes).encrypt(...input),
    decrypt: async (...input) => (await aes).decrypt(...input),
    sign: async message => {
      const key = await signingKey
      if (key === undefined) return portable.sign(message)
      return new Uint8Array(await crypto.subtle.sign('Ed25519', key, unshared(message)))
    }
  }
}

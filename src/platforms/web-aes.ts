/**
 * AES-GCM by WebCrypto. It is apart from `mailbox-cipher.ts`, so that a page can decrypt a mailbox
 * on its first visit, before the peer's code has loaded.
 */
import type { MailboxCipher } from '../store/mailbox/format/cipher.ts'

/** Only a cast: the types of WebCrypto refuse bytes that might lie in a `SharedArrayBuffer`. */
export const unshared = (bytes: Uint8Array): Uint8Array<ArrayBuffer> =>
  bytes as Uint8Array<ArrayBuffer>

export async function webAes(rawKey: Uint8Array): Promise<Omit<MailboxCipher, 'sign'>> {
  const usages = ['encrypt', 'decrypt'] as const
  const key = await crypto.subtle.importKey('raw', unshared(rawKey), 'AES-GCM', false, usages)
  const aes =
    (direction: 'encrypt' | 'decrypt'): MailboxCipher['encrypt'] =>
    async (nonce, associated, bytes) => {
      const algorithm = {
        name: 'AES-GCM',
        iv: unshared(nonce),
        additionalData: unshared(associated)
      }
      return new Uint8Array(await crypto.subtle[direction](algorithm, key, unshared(bytes)))
    }
  return { encrypt: aes('encrypt'), decrypt: aes('decrypt') }
}

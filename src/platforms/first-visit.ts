/**
 * Supplies `fetch` and WebCrypto to a *first visit*, on which a page shows a group's rows from its
 * mailbox before the peer's code has loaded (`store/peer/tabs/first-visit.ts`). In a browser
 * without Ed25519, the page waits for its peer instead.
 */
import { peerIdOfSeed, publicKeyOfSeed, verifySignature } from '../adapters/identity/web-ed25519.ts'
import { httpMailbox } from '../adapters/mailbox/http-mailbox.ts'
import { fromHex, toHex } from '../dynamo/core/bytes/bytes.ts'
import { signatureBytes, signedHashOf } from '../relay-formats/envelope.ts'
import { deriveKey, mailboxIdIn, readKeyOf } from '../store/mailbox/format/key-derivation.ts'
import { FirstVisit } from '../store/peer/tabs/first-visit.ts'
import type { Tab } from '../store/peer/tabs/tab.ts'
import { webAes } from './web-aes.ts'

export function beginFirstVisit(tab: Tab): FirstVisit {
  const { platform: page, options } = tab
  const { secrets, cluster, relays, isReadOnly } = options
  return new FirstVisit(page, options, {
    peerIdOf: peerIdOfSeed,
    openMailbox: async () => {
      const secret = secrets[0] as string
      // A mailbox's id is the public key that verifies its segments. A viewer's read-only secret
      // contains that id. Any other member derives the key from the group's secret.
      const [publicKey, cipher] = await Promise.all([
        isReadOnly
          ? (fromHex(mailboxIdIn(secret)) as Uint8Array)
          : publicKeyOfSeed(deriveKey(secret, cluster, 'sign')),
        webAes(readKeyOf(secret, cluster))
      ])
      return {
        port: httpMailbox(relays[0] as string, toHex(publicKey), page.clock),
        cipher,
        isSigned: segment =>
          verifySignature(publicKey, signedHashOf(segment), segment.subarray(-signatureBytes))
      }
    }
  })
}

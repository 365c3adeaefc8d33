/**
 * Signs the VAPID tokens (RFC 8292) by which a relay proves to a browser's push service that it may
 * push to a subscription. Tokens are cached, since Apple wants at most one new token an hour.
 */
import { vapidHeaders } from '@block65/webcrypto-web-push'
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import type { Clock } from '../../dynamo/ports/clock.ts'
import type { Subscription } from '../../relay-formats/push.ts'

/** A token is valid for twelve hours, so a reused token is still far from its end. */
const reuseMs = 2 * 3_600_000
const tokensMax = 4096

export class VapidTokens {
  readonly #clock: Clock
  readonly #tokens = new RecentMap<string, { readonly header: string; readonly wallMs: number }>(
    tokensMax
  )

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Resolves to the header `Authorization`. Rejects if the subscription's VAPID key is invalid. */
  async headerFor(subscription: Subscription, contact: string): Promise<string> {
    const { endpoint, p256dh, auth, vapidPublicKey, vapidPrivateKey } = subscription
    const vapid = { subject: contact, publicKey: vapidPublicKey, privateKey: vapidPrivateKey }
    // The cache key includes the private key. Otherwise Ben could register a subscription with
    // Ada's public key and a made-up private key, and the relay would use her cached token for it.
    const name = JSON.stringify([new URL(endpoint).origin, vapid])
    const wallMs = this.#clock.wallMs()
    const known = this.#tokens.get(name)
    if (known !== undefined && Math.abs(wallMs - known.wallMs) < reuseMs) return known.header
    const target = { endpoint, expirationTime: null, keys: { p256dh, auth } }
    const header = (await vapidHeaders(target, vapid)).headers.authorization
    this.#tokens.set(name, { header, wallMs })
    return header
  }
}

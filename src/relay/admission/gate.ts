/**
 * The HTTP routes for mailboxes and files apply the relay's policy through a *gate*. It says which
 * sites may use the relay, and how much traffic an IP address may cause. Node.js and a Cloudflare
 * Worker both build it by `gateFor`.
 */
import type { ByteQuota } from '../limits/byte-quota.ts'
import type { RelayPolicy } from '../limits/policy.ts'
import { refusalText } from '../limits/refusals.ts'
import { httpRefusal } from '../transport/answers.ts'

/** `checkOrigin` and `charge` throw a refusal if the request must not be served. */
export interface Gate {
  /** How many requests one address may have under way. */
  readonly addressRequestsMax: number
  /** How many sockets, and how many long polls, may wait for appends. */
  readonly listenersMax: number
  /**
   * Refuses an origin that the policy does not list. A request without an origin passes, and so
   * does every request if the policy has no list.
   */
  readonly checkOrigin: (origin: string | undefined) => void
  /** Counts the bytes against the hourly limits. */
  readonly charge: (address: string, bytes: number) => void
}

export function gateFor({ origins, limits }: RelayPolicy, quota: ByteQuota): Gate {
  return {
    addressRequestsMax: limits.addressConnectionsMax,
    listenersMax: limits.connectionsMax,
    checkOrigin: origin => {
      if (origin !== undefined && origins?.includes(origin) === false)
        throw httpRefusal('origin', refusalText('origin', limits))
    },
    charge: (address, bytes) => {
      const limit = quota.take(address, bytes)
      if (limit !== undefined) throw httpRefusal(limit, refusalText(limit, limits))
    }
  }
}

/**
 * The reasons for which a relay refuses a peer's connection. Each reason has a name, which the
 * relay uses as the label of a metric, and a text, which the refused peer shows to its user.
 */
import { replacedMessage } from '../../relay-formats/rendezvous.ts'
import type { RelayLimits } from './policy.ts'

const units: Readonly<Record<keyof RelayLimits, string>> = {
  connectionsMax: 'connections',
  addressConnectionsMax: 'connections from one address',
  topicsMax: 'clusters',
  addressTopicsMax: 'clusters from one address',
  topicPeersMax: 'peers of one cluster',
  hourlyBytesMax: 'bytes an hour',
  addressHourlyBytesMax: 'bytes an hour from one address'
}

/**
 * The reasons other than a limit. `replaced` means that another process has connected with this
 * peer's identity.
 */
type Fault = 'origin' | 'proof' | 'malformed' | 'replaced' | 'slow'

const faults: Readonly<Record<Fault, string>> = {
  origin: "The relay does not serve this page's origin. Its operator can add that to the origins.",
  proof: 'The relay got no valid proof of the key and the secret.',
  malformed: 'The relay got a message that breaks its protocol.',
  replaced: replacedMessage,
  slow: 'This peer reads too slowly what the relay sends.'
}

export type RefusalReason = keyof RelayLimits | Fault

export const refusalReasons = Object.keys({ ...units, ...faults }) as readonly RefusalReason[]

export function refusalText(reason: RefusalReason, limits: RelayLimits): string {
  if (isFault(reason)) return faults[reason]
  return `The relay is at its limit of ${limits[reason]} ${units[reason]}. Try later, or ask its operator to raise ${reason}.`
}

function isFault(reason: RefusalReason): reason is Fault {
  return reason in faults
}

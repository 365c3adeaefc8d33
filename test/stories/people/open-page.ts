/**
 * Faults that hit a member's open page just before somebody is removed from the group. The page
 * learns of a removal from the *roster*, the signed document at a relay that gives each member the
 * group's newest link. It syncs only while it holds a *lease* from its last check of that roster.
 *
 * Each fault leaves the roster's socket open, and keeps the new roster from arriving on it. The
 * lease must run out all the same.
 */
import type { Peer } from '../../../src/store/api/peer.ts'
import type { SimulatedRelay } from '../relay/simulated-relay.ts'
import type { PersonDevice } from './person-device.ts'

interface Stage {
  readonly relays: readonly SimulatedRelay[]
  readonly device: PersonDevice
  readonly peer: Peer
}

/** A fault may return a function that ends it. */
type OpenPageFault = (stage: Stage) => (() => void) | void

export const openPageFaults: Readonly<Record<string, OpenPageFault>> = {
  'a link that dies silently': ({ relays }) => relays.forEach(relay => relay.breakSockets('dead')),
  'an admit that hangs': ({ relays }) => relays.forEach(relay => relay.breakSockets('held')),
  'a restarted relay': ({ relays }) => relays.forEach(relay => relay.restart()),
  'a superseded relay': ({ relays }) => relays.forEach(relay => relay.supersede()),
  'a sleeping phone': ({ relays, device, peer }) => {
    const setAsleep = (isAsleep: boolean): void => {
      device.isAsleep = isAsleep
      peer.cutNetwork(isAsleep)
    }
    setAsleep(true)
    for (const relay of relays) relay.breakSockets('dead')
    return () => setAsleep(false)
  }
}

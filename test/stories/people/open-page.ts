/**
 * Faults that hit a member's open page just before somebody else is removed (`people-run.ts`).
 *
 * Cy's page is open when Ada removes Ben. It should hear of that on the socket on which it watches the
 * *roster*, the signed document at a relay that gives each member the group's newest link. Each fault
 * here keeps that news from arriving. If the page then went on syncing under the old link, Ben could
 * read Cy's edits and send her his own.
 *
 * What prevents that is a *lease*: a page syncs only for a short time after its last check of the
 * roster. The run checks that the lease runs out under each of these faults.
 */
import type { Peer } from '../../../src/store/api/peer.ts'
import type { SimulatedRelay } from '../relay/simulated-relay.ts'
import type { PersonDevice } from './person-device.ts'

interface OpenPage {
  readonly relays: readonly SimulatedRelay[]
  readonly device: PersonDevice
  readonly peer: Peer
}

/** A fault may return a function that ends it. */
type OpenPageFault = (page: OpenPage) => (() => void) | void

/** The keys are the words of the trace. */
export const openPageFaults: Readonly<Record<string, OpenPageFault>> = {
  'a link that dies silently': ({ relays }) => relays.forEach(relay => relay.breakSockets('dead')),
  // `admit` is the callback in which an app checks a member for the relay. It never answers.
  'an admit that hangs': ({ relays }) => relays.forEach(relay => relay.breakSockets('held')),
  'a restarted relay': ({ relays }) => relays.forEach(relay => relay.restart()),
  // A second process has taken over the relay's bucket, and the page is still connected to the first.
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

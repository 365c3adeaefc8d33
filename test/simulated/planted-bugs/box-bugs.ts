/** Planted bugs for the days on which a box loses its uplink. */
import type { PlantedBug } from './planted-bug.ts'

const bugs: readonly PlantedBug[] = [
  {
    name: 'island-asks-a-majority',
    breaks: 'a role with limits cannot write at a box without its uplink',
    file: 'dynamo/protocol/requests/checked-puts.ts',
    find: "=== 'island' ? 1 :",
    replace: "=== 'island' ? 2 :",
    check: 'STRANDED'
  },
  {
    name: 'island-ticket-outlasts-the-outage',
    breaks: 'a removed member keeps her access when the uplink is back',
    file: 'app/session/handler.ts',
    find: 'if (island !== undefined) grants.push(',
    replace: "if (island === '') grants.push(",
    check: 'NO-RIGHT'
  },
  {
    name: 'restart-renews-the-island-lease',
    breaks: 'stale rights count for longer than islandMs',
    file: 'store/peer/operations/replica-age.ts',
    find: 'this.#ageMs = ageMs + unsavedMs',
    replace: 'this.#ageMs = unsavedMs',
    check: 'NO-RIGHT'
  }
]

export const boxBugs: readonly PlantedBug[] = bugs.map(bug => ({ ...bug, day: true, box: true }))

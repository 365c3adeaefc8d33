/** Chooses the story that the options ask for, and plays it. */
import type { SimulationResult } from '../../src/simulation/run/simulation-api.ts'
import { simulate } from '../../src/simulation/simulate.ts'
import { simulateBurst } from './bursts/burst-run.ts'
import { simulateDevices } from './devices/device-run.ts'
import { isLie, isOfDevices, isOfRing, isOfTabs, isOfVisits } from './fault-kinds.ts'
import { simulateLies } from './lies/lying-run.ts'
import { simulateLinks } from './links/link-run.ts'
import { simulatePeople } from './people/people-run.ts'
import { simulateRoles } from './people/roles-run.ts'
import type { StoryOptions } from './story-options.ts'
import { hasMailboxes } from './visits/visit-profile.ts'
import { simulateVisits } from './visits/visit-run.ts'

/**
 * A switch chooses a story, and so does a fault that only this story has. With neither, this runs
 * the plain ring of `dynamesh simulate`. It never throws: failures are listed in the result.
 */
export function simulateStory(options: StoryOptions): Promise<SimulationResult> {
  const { devices = false, tabs = false, visits = false, faults = [] } = options
  if (options.roles === true) return simulateRoles(options)
  if (options.people === true) return simulatePeople(options)
  if (options.links === true) return simulateLinks(options)
  if (visits || faults.some(isOfVisits) || hasMailboxes(options)) return simulateVisits(options)
  if (devices || tabs || faults.some(isOfDevices) || faults.some(isOfTabs))
    return simulateDevices(options)
  if (faults.length === 1 && faults[0] === 'burst') return simulateBurst(options)
  if (faults.some(isLie)) return simulateLies(options)
  const { faults: asked, ...others } = options
  return simulate(asked === undefined ? others : { ...others, faults: asked.filter(isOfRing) })
}

/**
 * Draws from a seed the parameters of a run of short visits: the group, its users' habits, and
 * which faults may happen. A *visit* is a short session in which some members of a fully replicated
 * group, the *friends*, have the app open (`visit-run.ts`).
 */
import { tombstoneGraceMsDefault, tombstoneGraceMsMin } from '../../../src/dynamo/core/limits.ts'
import type { Prng } from '../../../src/dynamo/core/prng.ts'
import type { NetworkQuality } from '../../../src/simulation/cluster/simulated-network.ts'
import { drawNetwork } from '../devices/device-profile.ts'
import { oneOf, usual, type Habits } from '../devices/habits.ts'
import type { SceneProfile } from '../devices/scene.ts'
import {
  isOfRelays,
  isOfTabs,
  isOfVisits,
  mailboxFaultKinds,
  tabFaultKinds,
  visitFaultKinds,
  type StoryFaultKind
} from '../fault-kinds.ts'
import { withOnly } from '../../../src/simulation/run/run-profile.ts'
import type { StoryOptions } from '../story-options.ts'

export interface VisitProfile extends SceneProfile {
  /** The friends who found the group together. */
  readonly founders: number
  readonly hasAlwaysOnCopy: boolean
  /** The relays that keep mailboxes. */
  readonly relays: number
  /** True if no two friends are ever online together. */
  readonly areApart: boolean
  readonly devicesWithTabsPerCent: number
  readonly operations: number
  readonly visits: number
  /** The visits in which several friends are online together. */
  readonly meetingsPerCent: number
  readonly faultyVisitsPerCent: number
  /** The kinds of faults that may happen. A kind that is listed twice is twice as likely. */
  readonly kinds: readonly StoryFaultKind[]
  /** By visit: faults that must come early, because their effect takes a hundred more visits. */
  readonly earlyFaults: ReadonlyMap<number, StoryFaultKind>
  readonly evictAfterMs: number
  readonly network: Partial<NetworkQuality>
}

/**
 * A *theme* is a set of users' habits, with the faults that go with them. Each run draws one (swarm
 * testing, as in `../devices/habits.ts`).
 */
interface Theme {
  readonly habits: Partial<Habits>
  readonly faults: readonly StoryFaultKind[]
  /** True if all friends edit one entry, in so many visits that its vector clock would overflow in a ring. */
  readonly hasHotEntry?: boolean
}

export const dayMs = 86_400_000

/** The faults of the runs with devices that need no server and no login. */
const pageFaultKinds: readonly StoryFaultKind[] = [
  'reload',
  'reload-mid-call',
  'offline',
  'silent-link',
  'lost-answers'
]

const hotCart: Partial<Habits> = { sharedIds: 1, fields: ['registers', 'count', 'tags'] }

const themes: readonly Theme[] = [
  { habits: { ...hotCart, deletesPerCent: 1 }, faults: ['months-away'], hasHotEntry: true },
  { habits: hotCart, faults: ['profile-restored', 'profile-copied'], hasHotEntry: true },
  { habits: { lists: ['carts', 'carts', 'notes', 'offers'], deletesPerCent: 5 }, faults: [] },
  {
    habits: { lists: ['carts', 'notes'], deletesPerCent: 10 },
    faults: ['forget', 'forget', 'newcomer']
  },
  { habits: { deletesPerCent: 3 }, faults: ['profile-restored', 'profile-copied'] },
  { habits: { deletesPerCent: 3 }, faults: ['profile-full', 'cut-short', 'offline'] },
  { habits: { fields: ['goods', 'tags'], sharedIds: 1 }, faults: ['months-away', 'cut-short'] },
  { habits: { lists: ['notes'], deletesPerCent: 10 }, faults: ['newcomer', 'profile-cleared'] },
  { habits: { lists: ['offers'], sharedIds: 4, deletesPerCent: 3 }, faults: ['wrong-date'] },
  {
    habits: { lists: ['carts', 'notes'], sharedIds: 5, deletesPerCent: 25 },
    faults: ['months-away', 'one-time-visitor']
  }
]

export function hasMailboxes({ mailboxes = false, faults = [] }: StoryOptions): boolean {
  return mailboxes || faults.some(isOfRelays)
}

export function drawVisitRun(random: Prng, input: StoryOptions): VisitProfile {
  const profile = drawGroup(random, input)
  if (!hasMailboxes(input)) return profile
  const areApart = random.below(2) === 0
  const drawn = mailboxFaultKinds.filter(() => random.below(3) > 0).flatMap(kind => [kind, kind])
  return {
    ...profile,
    relays: 1 + random.below(2),
    areApart,
    hasAlwaysOnCopy: profile.hasAlwaysOnCopy && !areApart,
    meetingsPerCent: areApart ? 0 : profile.meetingsPerCent,
    kinds: [...profile.kinds, ...(input.faults?.filter(isOfRelays) ?? drawn)]
  }
}

function drawGroup(random: Prng, input: StoryOptions): VisitProfile {
  const { operations = 200 } = input
  const { habits, faults, hasHotEntry = false } = oneOf(random, themes)
  const founders = 2 + random.below(3)
  const hasTabs = random.below(hasHotEntry ? 6 : 2) === 0
  const needsTabs = input.tabs === true || input.faults?.some(isOfTabs) === true
  const drawnTabsPerCent = hasTabs ? 60 : 0
  const reapsSoon = random.below(3) === 0
  const drawnKinds = [
    ...faults.flatMap(kind => [kind, kind, kind]),
    ...[...visitFaultKinds, ...pageFaultKinds].filter(kind => random.fork(kind).below(2) === 0),
    ...(hasTabs || needsTabs ? [...tabFaultKinds, ...tabFaultKinds] : [])
  ]
  const kinds = (input.faults ?? drawnKinds).filter(
    kind => isOfVisits(kind) || isOfTabs(kind) || pageFaultKinds.includes(kind)
  )
  const early = oneOf(random, hasHotEntry ? faults : [undefined])
  const hasEarly = early !== undefined && kinds.includes(early)
  return {
    habits: { ...usual, offerLifeMsMax: 14 * dayMs, ...habits },
    founders: Math.max(input.peers ?? founders, 2),
    hasAlwaysOnCopy: random.below(3) === 0,
    relays: 0,
    areApart: false,
    devicesWithTabsPerCent: needsTabs ? 100 : drawnTabsPerCent,
    operations,
    visits: Math.round(operations * (hasHotEntry ? 0.67 : 0.12)),
    meetingsPerCent: hasHotEntry ? 12 : 35,
    faultyVisitsPerCent: hasHotEntry ? 12 : 60,
    kinds,
    earlyFaults: new Map(hasEarly ? [10, 35].map(visit => [visit, early]) : []),
    graceMs: reapsSoon ? tombstoneGraceMsMin : tombstoneGraceMsDefault,
    evictAfterMs: reapsSoon ? 20_000 : 600_000,
    network: withOnly(drawNetwork(random.fork('network'), random.below(3) === 0), input.only),
    longestFaultMs: 1000 + random.below(8000),
    areClocksRight: !kinds.includes('wrong-date'),
    // An edit reaches the others at their next meeting, so nothing arrives within a known time.
    isCalm: false
  }
}

/**
 * What a seed decides about a run with devices before it begins: the servers, the devices, their
 * users, and which faults may happen.
 */
import { tombstoneGraceMsDefault } from '../../../src/dynamo/core/limits.ts'
import type { Prng } from '../../../src/dynamo/core/prng.ts'
import type { NetworkQuality } from '../../../src/simulation/cluster/simulated-network.ts'
import {
  damagingKinds,
  faultKinds,
  loadKinds,
  messageFaults
} from '../../../src/simulation/faults/fault-kinds.ts'
import {
  deviceFaultKinds,
  isDamaging,
  isLie,
  isOfRing,
  isOfTabs,
  tabFaultKinds,
  type StoryFaultKind
} from '../fault-kinds.ts'
import { isAllowedFault } from '../../../src/simulation/run/forgetting.ts'
import { withOnly } from '../../../src/simulation/run/run-profile.ts'
import type { StoryOptions } from '../story-options.ts'
import type { AppVersion } from './app.ts'
import { drawHabits, oneOf, type Habits } from './habits.ts'

export interface DeviceProfile {
  /**
   * A client has a ticket and holds no replicas. A member is a browser that owns a share of the
   * ring once it has settled.
   */
  readonly role: 'client' | 'member'
  readonly settleMs: number
  readonly ticketMs: number
  /** The time that a message takes between the device and its provider. */
  readonly distanceMs: number
  readonly version: AppVersion
  /** The tabs that share its peer. Without any, the app has one page with a peer of its own. */
  readonly tabs?: number
}

export interface DeviceRunProfile {
  readonly servers: number
  readonly devices: readonly DeviceProfile[]
  readonly graceMs: number
  readonly evictAfterMs: number
  readonly network: Partial<NetworkQuality>
  /** What `--ops` says. Each edit is read by many screens, so it counts for several calls. */
  readonly operations: number
  readonly edits: number
  /** The mean time between two edits, of whichever users. */
  readonly editEveryMs: number
  readonly habits: Habits
  readonly kinds: readonly StoryFaultKind[]
  readonly faultsEveryMs: number
  readonly longestFaultMs: number
  readonly areClocksRight: boolean
  /** True if only devices have faults, and no message is lost or late. */
  readonly isCalm: boolean
}

const callsPerEdit = 5
/** The shortest grace period that a peer accepts. */
const shortGraceMs = 60_000
const serverKinds: readonly StoryFaultKind[] = [...faultKinds, ...loadKinds]
const clockKinds: readonly StoryFaultKind[] = ['clock-jump', 'clock-drift']
/**
 * The faults that these runs leave out. They are about peers without users, or have a counterpart
 * among the faults of devices.
 */
const unusedKinds: readonly StoryFaultKind[] = [
  'leave-deserted',
  'vanish',
  'mixed-configuration',
  'absence',
  'long-absence'
]

/** The faults after which a server may lack what it once had, or what all servers had. */
const dataRemovingKinds: readonly StoryFaultKind[] = [
  ...damagingKinds,
  'join',
  'crash-at-join',
  'leave'
]

export function drawDeviceRun(random: Prng, input: StoryOptions): DeviceRunProfile {
  const shape = random.fork('shape')
  const drawnServers = 1 + shape.below(3)
  const drawnDevices = 2 + shape.below(2)
  const peers = Math.max(input.peers ?? drawnServers + drawnDevices, 2)
  const servers = Math.max(Math.min(drawnServers, peers - drawnDevices), 1)
  // All devices have this role. With `undefined`, each device draws its own.
  const commonRole = (['client', 'member', undefined] as const)[shape.below(3)]
  const hasTabs = input.tabs === true || input.faults?.some(isOfTabs) === true
  const devices = Array.from({ length: peers - servers }, (_, index) => ({
    ...drawDevice(random.fork(`device ${index}`), commonRole),
    ...(hasTabs ? { tabs: 2 + random.fork(`tabs ${index}`).below(2) } : {})
  }))
  const habits = drawHabits(random.fork('habits'))
  const reapsTombstones = habits.forgets || input.faults?.includes('device-away') === true
  const hasServerFaults = shape.below(2) === 0
  // A run leaves out the faults for which its checks would not hold.
  const isAllowed = (kind: StoryFaultKind): boolean => {
    if (isLie(kind) || unusedKinds.includes(kind)) return false
    if (reapsTombstones && isOfRing(kind) && !isAllowedFault('outliving', kind)) return false
    // These two absences are meant to outlast the tombstones.
    if (kind === 'device-away' || kind === 'night') return reapsTombstones
    if (habits.reads === true && dataRemovingKinds.includes(kind)) return false
    // Tickets and expiries are times of the wall clock.
    if (clockKinds.includes(kind))
      return !habits.lists.includes('offers') && devices.every(({ role }) => role === 'member')
    const needsSecondServer = kind !== 'disk-rollback' && isDamaging(kind)
    return servers > 1 || !needsSecondServer
  }
  const drawnKinds = drawKinds(random.fork('kinds'), habits, hasServerFaults)
  const ofTabs = hasTabs ? drawTabKinds(random.fork('kinds of tabs'), drawnKinds.length) : []
  const kinds = (input.faults ?? [...drawnKinds, ...ofTabs]).filter(isAllowed)
  const network = withOnly(drawNetwork(random.fork('network'), hasServerFaults), input.only)
  const operations = input.operations ?? 200
  const durationMs = reapsTombstones
    ? 2 * shortGraceMs + shape.below(shortGraceMs)
    : 10_000 + shape.below(60_000)
  return {
    servers,
    devices,
    graceMs: reapsTombstones ? shortGraceMs : tombstoneGraceMsDefault,
    evictAfterMs: reapsTombstones && shape.below(4) > 0 ? 20_000 : 600_000,
    network,
    operations,
    edits: Math.ceil(operations / callsPerEdit),
    editEveryMs: durationMs / 60,
    habits,
    kinds,
    faultsEveryMs: Math.ceil(durationMs / (10 + shape.below(20))),
    longestFaultMs: 1000 + shape.below(15_000),
    areClocksRight: !kinds.some(kind => clockKinds.includes(kind)),
    isCalm:
      !kinds.some(kind => serverKinds.includes(kind)) &&
      messageFaults.every(fault => rateOf(fault, network) === 0)
  }
}

function drawDevice(random: Prng, role: DeviceProfile['role'] | undefined): DeviceProfile {
  const drawnRole = random.below(2) === 0 ? 'client' : 'member'
  return {
    role: role ?? drawnRole,
    settleMs: [0, 10_000, 60_000][random.below(3)] ?? 0,
    ticketMs: random.below(2) === 0 ? 3_600_000 : 10_000 + random.below(30_000),
    distanceMs: random.below(4) === 0 ? 0 : 60 + random.below(90),
    version: random.below(8) === 0 ? 2 : 1
  }
}

/**
 * Draws the kinds of faults: those of the users' habits, half of the other faults of devices, and a
 * few of servers. One that is named twice is twice as likely.
 */
function drawKinds(
  random: Prng,
  habits: Habits,
  hasServerFaults: boolean
): readonly StoryFaultKind[] {
  const ofDevices = deviceFaultKinds.filter(kind => random.fork(kind).below(2) === 0)
  const ofServers = faultKinds.filter(
    kind => hasServerFaults && random.fork(kind).below(kind === 'disk-rollback' ? 2 : 4) === 0
  )
  return [...habits.faults, ...habits.faults, ...ofDevices, ...ofServers]
}

/** Between a third and two thirds of all faults hit a tab. */
function drawTabKinds(random: Prng, otherKinds: number): readonly StoryFaultKind[] {
  const length = 1 + Math.floor(otherKinds * (0.5 + 1.5 * random.fraction()))
  return Array.from({ length }, () => oneOf(random, tabFaultKinds))
}

export function drawNetwork(random: Prng, hasFaults: boolean): Partial<NetworkQuality> {
  const sometimes = (max: number): number =>
    hasFaults && random.below(3) === 0 ? random.below(max) : 0
  return {
    delayMaxMs: 2 + random.below(20),
    detectionMs: 100 + random.below(5000),
    lossPerMille: sometimes(40),
    duplicatePerMille: sometimes(40),
    tailPerMille: sometimes(20),
    tailMs: 3000
  }
}

function rateOf(
  fault: (typeof messageFaults)[number],
  network: Partial<NetworkQuality>
): number | undefined {
  return {
    lost: network.lossPerMille,
    repeated: network.duplicatePerMille,
    late: network.tailPerMille
  }[fault]
}

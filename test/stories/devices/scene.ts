/**
 * The shared state of one simulation with devices (`device-run.ts`): the cluster, the reference
 * model of all edits (`edits.ts`), the faults injected so far, and the problems found. The checks
 * also ask the scene whether a fault explains what they see. An *excuse* is such a tolerated
 * anomaly.
 *
 * The answers here hold for a ring with servers. `../visits/visit-scene.ts` overrides them for full
 * replication, which is why some methods here only return false.
 */
import type { StoreError } from '../../../src/dynamo/core/errors.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import type { Cluster } from '../../../src/simulation/cluster/cluster.ts'
import { isDamaging, type StoryFaultKind } from '../fault-kinds.ts'
import type { FiredFault } from '../../../src/simulation/faults/fault-schedule.ts'
import { hasDiskFailed } from './failed-disks.ts'
import { excusedPrefix } from '../../../src/simulation/run/totals.ts'
import type { List } from './app.ts'
import type { DeviceRunProfile } from './device-profile.ts'
import {
  Edits,
  keyOf,
  receivedAtMs,
  replaces,
  seconds,
  type Edit,
  type EntryAddress
} from './edits.ts'

/** The checks, by the word with which their problems begin. */
export const checkers = {
  INVENTED: 'a value that nobody wrote',
  BACKWARDS: 'a screen goes back',
  UNDELETED: 'a deleted value is back',
  VANISHED: 'an accepted edit is lost',
  UNWANTED: 'a failed or discarded edit counts',
  UNSENT: '"on the server" is not true',
  OUTDATED: 'a current view differs from the owners',
  'OLD-BASE': 'an edit is made to an old state',
  UNSHOWN: 'an own edit is not shown at once',
  UNSAVED: 'an own edit is not on the disk at once',
  TORN: 'a batch is stored in part',
  OVERTAKEN: 'a write is sent before one that it must follow',
  HOLE: 'a list with a hole is called whole',
  ABSENT: 'an entry that was always there is called absent',
  EVICTED: 'an offline list is not there offline',
  RESTARTED: 'a download starts over',
  OVERDUE: 'an overdue value is shown or edited',
  REFUSED: 'an edit fails or is refused without cause',
  STUCK: 'a device never comes to rest'
} as const

export type Checker = keyof typeof checkers

/**
 * The known anomalies that a check tolerates. Each takes two faults together, and has a row in
 * "What the checks excuse" of `src/simulation/README.md`.
 */
export const excuses = {
  unstored: 'a disk fails or lags, and the leading tab changes',
  deposed: 'a replaced leading tab wakes, and its successor is cut off',
  lateEdit: 'a tab halts until its edit is overdue, and delivers it late',
  failedRepeat: 'the leading tab changes, and an edit that a tab repeats then fails',
  blindPut: 'a page puts just after a reload, and its tab halts in that call',
  secondCopy: 'an acknowledgement is lost, and a member is cut off as it repeats the write',
  unsentWrite: 'a write reaches a screen and no server, and its writer is cut off',
  staleOwner: 'a browser that owns a list lacks a write, and no server answers its reader',
  lostHeir: 'a server loses a replaced write, and the device that replaced it is lost',
  lostSource: 'a browser that is a member is lost, and a server loses its disk'
} as const

export type Excuse = keyof typeof excuses

/** What the app and its checks need to know of a run. */
export type SceneProfile = Pick<
  DeviceRunProfile,
  'habits' | 'graceMs' | 'longestFaultMs' | 'areClocksRight' | 'isCalm'
>

export interface FaultsSoFar {
  readonly events: readonly FiredFault<StoryFaultKind>[]
  /** The one peer whose disk may lose data in this run. */
  readonly victim: PeerId | undefined
}

/**
 * Problems that each checker reports. The first is the one to read, and later ones tend to follow
 * from it.
 */
const problemsPerCheckerMax = 2
const slowingKinds: readonly StoryFaultKind[] = [
  'slow-disk',
  'pause',
  'late-timers',
  'throttled-timers'
]
/** A fault that slows a peer down has its effects for this long after its end. */
const aftermathMs = 5000

export class Scene {
  readonly cluster: Cluster
  readonly profile: SceneProfile
  readonly edits: Edits
  readonly problems: string[] = []
  /** How calls ended, and how often each check had something to check. */
  readonly outcomes: Record<string, number> = {}
  /** When a server last told each peer that it has no space for a write. */
  readonly toldFullAtMs = new Map<PeerId, number>()
  faults: FaultsSoFar = { events: [], victim: undefined }
  readonly #reported = new Map<Checker, Set<string>>()

  constructor(cluster: Cluster, profile: SceneProfile, edits: Edits = new Edits()) {
    this.edits = edits
    this.cluster = cluster
    this.profile = profile
  }

  get nowMs(): number {
    return this.cluster.time.nowMs
  }

  trace(who: string, what: () => string): void {
    if (this.cluster.trace.isOn) this.cluster.trace.add(this.nowMs, who, `APP ${what()}`)
  }

  count(outcome: string): void {
    this.outcomes[outcome] = (this.outcomes[outcome] ?? 0) + 1
  }

  excuse(excuse: Excuse): void {
    this.count(excusedPrefix + excuses[excuse])
    this.trace('', () => `is excused: ${excuses[excuse]}`)
  }

  /** How many faults of a peer may have had an effect since `sinceMs`. */
  faultsOf(peer: PeerId, sinceMs: number): number {
    const fromMs = sinceMs - this.profile.longestFaultMs - aftermathMs
    return this.faults.events.filter(({ what, atMs }) => atMs > fromMs && what.includes(peer))
      .length
  }

  /**
   * Reports a problem. With a `place`, the edit history of that entry follows, and includes the
   * edits that the problem is `about`.
   */
  found(checker: Checker, what: string, place?: EntryAddress, about: readonly Edit[] = []): void {
    const reported = this.#reported.get(checker) ?? new Set()
    const subject = place === undefined ? what : keyOf(place)
    if (reported.has(subject) || reported.size === problemsPerCheckerMax) return
    this.#reported.set(checker, reported.add(subject))
    const problem =
      `${checker}: at ${seconds(this.nowMs)}, ` +
      `${place === undefined ? '' : `${subject}: `}${what}`
    this.problems.push(place === undefined ? problem : problem + this.edits.story(place, about))
    this.cluster.trace.add(this.nowMs, '', `PROBLEM ${problem}`)
  }

  /**
   * True if the disk of a peer has failed or was full at some time. What it was to store then may
   * be missing.
   */
  hadFailingDisk(peer: PeerId): boolean {
    return hasDiskFailed(this.faults.events, peer)
  }

  /** True if its device's disk, or a full server, may have failed the call of an edit. */
  mayHaveFailed({ device, calledAtMs }: Edit): boolean {
    return this.hadFailingDisk(device) || (this.toldFullAtMs.get(device) ?? -1) >= calledAtMs
  }

  /** True if a fault elsewhere, or of its disk, explains that a device rejects an edit. */
  mayReject(_device: PeerId, _error: StoreError): boolean {
    return !this.profile.isCalm
  }

  /** True if a device's date is so wrong that it cannot tell which entries of a list have expired. */
  misjudgesExpiry(_device: PeerId, _list: List): boolean {
    return false
  }

  /** True if the device of an edit has lost all record of having made it. */
  isDisowned(_edit: Edit): boolean {
    return false
  }

  /** True if a device is a full replica, and had stored an edit by `atMs`. */
  hadInReplica(_device: PeerId, _edit: Edit, _atMs: number): boolean {
    return false
  }

  /** True if a fault may have kept a peer from doing at once what needs no network. */
  isHampered(peer: PeerId): boolean {
    const sinceMs = this.nowMs - this.profile.longestFaultMs - aftermathMs
    const isSlowed = ({ kind, what, atMs }: FiredFault<StoryFaultKind>): boolean =>
      atMs > sinceMs && slowingKinds.includes(kind) && what.includes(peer)
    return this.hadFailingDisk(peer) || this.faults.events.some(isSlowed)
  }

  /**
   * True if the damage of a server's disk may have destroyed the only copy of an edit that a server
   * had.
   */
  mayBeDestroyed(edit: Edit): boolean {
    const { victim } = this.faults
    const isSafe = [...edit.holders.keys()].some(
      holder => holder !== victim && !this.cluster.departed.has(holder)
    )
    if (victim === undefined || isSafe || edit.isRecoverable) return false
    const arrivedAtMs = edit.holders.get(victim) ?? receivedAtMs(edit)
    const successors = this.edits.replacersOf(edit).filter(({ device }) => device === edit.device)
    // Edits are recognised on a disk by the unique tags in their values. A delete has none, nor has
    // a put that was replaced in the outbox. Such an edit arrived some time between its call and
    // its confirmation.
    const isUnmarked =
      edit.kind === 'delete' || (replaces(edit) && edit.holders.size === 0 && successors.length > 0)
    const [fromMs, untilMs] = isUnmarked
      ? [edit.calledAtMs, edit.confirmedAtMs]
      : [arrivedAtMs, arrivedAtMs]
    return this.faults.events.some(({ kind, atMs }) => {
      const endMs = atMs + this.profile.longestFaultMs + aftermathMs
      if (!isDamaging(kind) || fromMs > endMs) return false
      // A rollback returns to the moment at which the fault began.
      return kind !== 'disk-rollback' || untilMs >= atMs
    })
  }
}

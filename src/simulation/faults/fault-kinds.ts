/**
 * The names of the faults that a simulation injects into a ring, and the types and helpers that
 * inject them. Most names say what happens. `partition-bridge` splits the peers into two halves,
 * and one peer that reaches both. `reset` breaks one connection, and `clog` holds a connection's
 * messages back for a while. In `leave-deserted`, a leaving peer is cut off and evicts all others.
 * In `vanish`, a tab goes for good without a word.
 */
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import type { Prng } from '../../dynamo/core/prng.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { SimulatedPeer } from '../cluster/simulated-peer.ts'

/** All kinds of faults that a schedule can draw. */
export const faultKinds = [
  'partition-halves',
  'partition-one',
  'partition-bridge',
  'one-way',
  'flapping',
  'reset',
  'clog',
  'slow-line',
  'crash',
  'crash-mid-step',
  'crash-loop',
  'pause',
  'slow-disk',
  'disk-error-once',
  'disk-error-lasting',
  'disk-full',
  'disk-loss',
  'disk-gone',
  'disk-rollback',
  'torn-write',
  'bit-flip',
  'clock-jump',
  'clock-drift',
  'late-timers',
  'throttled-timers',
  'join',
  'crash-at-join',
  'leave',
  'leave-deserted',
  'absence',
  'long-absence',
  'vanish',
  'mixed-configuration'
] as const

/** An operator restarts a server with another weight or zone. Some runs of the ring draw these. */
export const placementKinds = ['new-weight', 'new-zone'] as const

/** More writes than the disks can store. A run has this fault only if it asks for it. */
export const loadKinds = ['burst'] as const

/** All kinds of faults that can be injected into a ring. */
export const ringFaultKinds: readonly FaultKind[] = [...faultKinds, ...placementKinds, ...loadKinds]

export type FaultKind = (typeof faultKinds | typeof placementKinds | typeof loadKinds)[number]

/** Faults that affect only connections and messages. */
export const linkFaultKinds: readonly FaultKind[] = [
  'partition-halves',
  'partition-one',
  'partition-bridge',
  'one-way',
  'flapping',
  'reset',
  'clog',
  'slow-line'
]

/**
 * Faults that destroy acknowledged data. All of them hit the same peer of a run, and the clients of
 * such a run ask for at least two copies of each write. So one copy always survives.
 */
export const damagingKinds: readonly FaultKind[] = [
  'disk-loss',
  'disk-gone',
  'disk-rollback',
  'torn-write',
  'bit-flip',
  'vanish'
]

/**
 * The outcomes that the report counts beside the faults. Over many seeds, each outcome must occur
 * at least once. `evicted`: an absent member is evicted. `refused`: a peer of another configuration
 * is refused. `reaped`: a tombstone is reaped. `discarded`: a returning peer discards a copy that
 * the others have deleted and reaped meanwhile. `visitors`: short-lived peers write one key.
 */
export const consequences = ['evicted', 'refused', 'reaped', 'discarded', 'visitors'] as const

/**
 * Faults that any message may meet, by rates that the seed draws; the schedule has no entries for
 * them.
 */
export const messageFaults = ['lost', 'repeated', 'late'] as const

export type MessageFault = (typeof messageFaults)[number]

export interface FaultProfile {
  /** Longest fault. */
  readonly longestMs: number
  /** Longest pause of a peer. */
  readonly pauseMsMax: number
  /** Fewest members with a weight that must remain when peers leave. */
  readonly membersMin: number
  readonly membersMax: number
  /** Minimum length of a long absence: the tombstone grace period. */
  readonly longAbsenceMs: number
  /** How to inject the kinds of faults that a run adds to those of a ring, by their names. */
  readonly furtherActions?: Readonly<Record<string, FaultAction>>
  /** True for a user's device. It does not leave the ring, and its disk takes no damage. */
  isDevice?(peer: PeerId): boolean
  /** True while the faults of the schedule are passed over. */
  isSuspended?(): boolean
}

/** What a fault sees when it happens. */
export interface FaultScene {
  readonly cluster: Cluster
  readonly profile: FaultProfile
  /** This fault's own random generator. */
  readonly random: Prng
  /** The peer whose disk is damaged. Drawn once per run. */
  victim(): SimulatedPeer | undefined
  /** True once no fault may do further harm. */
  isOver(): boolean
}

/** Injects a fault. Returns a description, or `undefined` if the fault is not possible now. */
export type FaultAction = (scene: FaultScene) => string | undefined

/** How long a fault lasts. */
export function drawDuration({ random, profile }: FaultScene): number {
  return 20 + random.below(profile.longestMs)
}

/** Schedules `undo` for the end of the fault, and returns the duration for the trace. */
export function undoLater(scene: FaultScene, undo: () => void): string {
  const durationMs = drawDuration(scene)
  scene.cluster.time.after(durationMs, undo)
  return `for ${durationMs} ms`
}

/** A peer that runs, if any does. */
export function drawRunning({ cluster, random }: FaultScene): SimulatedPeer | undefined {
  const running = cluster.running()
  return running[random.below(Math.max(running.length, 1))]
}

export function shuffled<Item>(random: Prng, items: readonly Item[]): readonly Item[] {
  const result = [...items]
  for (let index = result.length - 1; index > 0; index--) {
    const other = random.below(index + 1)
    const a = result[index]
    const b = result[other]
    if (a !== undefined && b !== undefined) [result[index], result[other]] = [b, a]
  }
  return result
}

/** Starts a peer, unless it said that it had left: then it does not come back. */
export function startAgain(cluster: Cluster, peer: PeerId): void {
  if (!cluster.departed.has(peer)) cluster.peer(peer).start()
}

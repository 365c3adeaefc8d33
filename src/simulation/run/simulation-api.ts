/**
 * The options and the result of one simulated run, in which clients call a cluster under virtual
 * time while faults are injected. The *schedule* is the list of those faults, and the *trace* has a
 * line for each event.
 */
import type { Cluster } from '../cluster/cluster.ts'
import type { FaultKind } from '../faults/fault-kinds.ts'
import type { FiredFault } from '../faults/fault-schedule.ts'
import type { FaultSelection, RunInput } from './run-profile.ts'
import type { WorkloadStatistics } from './workload.ts'

export interface SimulationOptions<Kind extends string = FaultKind> extends RunInput<Kind> {
  /** Keep the lines of the trace. @default false */
  readonly trace?: boolean
  /**
   * Called with the cluster before clients and faults begin, e.g. to break a part of it on purpose.
   */
  prepare?(cluster: Cluster): void
}

export interface SimulationStatistics {
  /** How often each kind of fault happened. */
  readonly faults: Readonly<Record<string, number>>
  readonly outcomes: WorkloadStatistics
  /** Events of virtual time. */
  readonly events: number
  readonly virtualMs: number
  readonly messages: number
  /** Values shown beside a newer one because their request was coordinated twice. */
  readonly repeatedShown: number
}

export interface SimulationResult {
  readonly ok: boolean
  readonly problems: readonly string[]
  /** The number of peers at the start. */
  readonly peers: number
  /** The number of calls that clients make. */
  readonly operations: number
  /** The faults of the schedule that happened, in order. */
  readonly schedule: readonly FiredFault<string>[]
  /**
   * The faults of this run: those of the schedule by their numbers, and faults of messages, such as
   * loss, by the name of their kind. Passing this as `only` replays the run.
   */
  readonly selection: FaultSelection
  /** Lines of what happened; empty unless asked for. */
  readonly trace: readonly string[]
  /** Two runs with `trace: true` have the same fingerprint if the same things happened in them. */
  readonly fingerprint: string
  readonly statistics: SimulationStatistics
  /** The command that shows this run again. */
  readonly replay: string
}

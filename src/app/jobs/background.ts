/**
 * Starts the background work that a back end declares: jobs, cron schedules, hooks (triggers that
 * run after a write), history records, and derived lists (materialized views). It connects two
 * parts: the *capture*, which queues an event with each write (`change-capture.ts`), and the
 * *worker*, which takes those events and the jobs from the queue (`worker.ts`). A back end that
 * declares no such work starts nothing.
 */
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import type { Peer } from '../../store/api/peer.ts'
import { captureWrites } from '../runtime/write-check.ts'
import { backedUp } from '../../store/extension/hooks.ts'
import { abortOnStop } from '../runtime/stopping.ts'
import { realEnvironment, type Environment } from '../../store/support/environment.ts'
import { printFailure } from '../actions/calls.ts'
import { jobHooksOf } from '../actions/job-starts.ts'
import { deriveDeclared, type DeclaredDerivation } from '../derive/declared.ts'
import { printDeriveError } from '../derive/derive.ts'
import { tracedNames } from '../derive/hook-depth.ts'
import { deriveHooksOf, rowsWithHistory } from '../derive/row-histories.ts'
import type { NamesUnder } from '../members/erasing.ts'
import type { InnerTeamServer } from '../teams/team-server.ts'
import { declaredIn, type Declared } from './declarations.ts'
import { captureForBackEnds, hookedNames, publishHooked } from './hooked.ts'
import { jobStartOf } from './job-run.ts'
import { ChangeCapture, keepsHistory } from './change-capture.ts'
import { publishSchedules } from './schedule-names.ts'
import { ReusedIdDetector } from './taken-ids.ts'
import type { Jobs } from './types.ts'
import { Worker, type WorkerDependencies } from './worker.ts'

export interface BackgroundDependencies {
  readonly peer: Peer
  readonly teams: InnerTeamServer | undefined
  readonly namesUnder: NamesUnder
  readonly onError: ((error: unknown) => void) | undefined
  readonly environment?: Environment
  readonly nowMs?: () => number
  /**
   * Set if this process may be a maintenance script, and not the app's server. It resolves when the
   * process serves a request, which a script never does. The list of schedules is published only
   * then: a script declares no schedules, and publishing its empty list would record the app's
   * schedules as removed.
   */
  readonly provenApp?: Promise<void> | undefined
  /**
   * The same for a process without the option `onChange`. Until this resolves, the app's published
   * hooks stay, and the writes of this process queue events for them.
   */
  readonly provenHookless?: Promise<void> | undefined
}

export interface Background {
  readonly jobs: Jobs
  readonly derivations: readonly DeclaredDerivation[]
  readonly worker: Worker | undefined
  readonly capture: ChangeCapture | undefined
  /** Resolves when the process knows for which writes to queue events. It never rejects. */
  readonly ready: Promise<void>
  /** Resolves when the calls under way have ended. */
  stop(): Promise<void>
}

export function startBackground(given: BackgroundDependencies, declared: Declared): Background {
  const dependencies = workerDependencies(given, declared)
  const { peer, environment, model, hooks, counts } = dependencies
  const lifetime = abortOnStop(peer)
  const basics = { ...given, environment, signal: lifetime.signal }
  const start = jobStartOf(dependencies, new ReusedIdDetector(dependencies))
  jobHooksOf(peer).startJob = start
  // Hooks can loop through a derived list: a hook writes a source, that changes a derived row, and
  // the row's hook writes the source again. To end such a loop, some writes record how many hooks
  // have led to them. `traced` names the collections that need this: each derived list with a hook,
  // and all that it is derived from.
  const traced = tracedNames(declared.derived, hooks.keys())
  const isCapturing = hooks.size > 0 || keepsHistory(model)
  const hooked = new Set([...hooks.keys(), ...traced])
  const capture = model && isCapturing ? new ChangeCapture(peer, model, hooked, counts) : undefined
  captureWrites(peer, capture)
  let isProven = given.provenHookless === undefined
  const takeOverHooks = (): void => {
    if (model === undefined || lifetime.signal.aborted) return
    if (!isProven) captureWrites(peer, capture)
    isProven = true
    void publishHooked(basics, [...hooked])
  }
  async function captureForApp(): Promise<void> {
    // If the names cannot be read, as during an outage, the events are queued by the declared ones.
    const names = await hookedNames(basics).catch(() => [])
    if (model === undefined || isProven || lifetime.signal.aborted) return
    if (names.some(name => !hooked.has(name)))
      captureWrites(peer, new ChangeCapture(peer, model, new Set([...names, ...hooked]), counts))
  }
  if (isProven) takeOverHooks()
  else void given.provenHookless?.then(takeOverHooks)
  const ready = model === undefined || isProven ? Promise.resolve() : captureForApp()
  const publish = (): Promise<boolean> =>
    publishSchedules(basics, [...declared.schedules.values()], Math.floor(dependencies.nowMs()))
  const published = given.provenApp?.then(publish) ?? publish()
  const worker =
    isCapturing || declared.jobs.size > 0 ? new Worker({ ...dependencies, published }) : undefined
  const { onError = printDeriveError } = given
  const derivations = [...declared.derived].flatMap(([into, list]) =>
    model ? deriveDeclared({ ...basics, model, traced, onError }, into, list) : []
  )
  // When an entry is erased, the rows that were derived from it may have histories that still show
  // its data. The erasure calls this function to find those rows.
  //
  // The search has a signal of its own, which aborts only when the peer stops. It cannot use
  // `lifetime`, because `stop` aborts that at once and then lets running hooks finish, and such a
  // hook may still erase an entry.
  deriveHooksOf(peer).rowsWithHistory =
    model &&
    (source => {
      const listing = abortOnStop(peer)
      const backEnd = { ...given, model, signal: listing.signal }
      return rowsWithHistory(backEnd, [...declared.derived], source).finally(() => listing.abort())
    })
  return {
    worker,
    capture,
    ready,
    derivations,
    jobs: {
      start: async (name, input, options) => {
        await start(name, input, options, () => toHex(environment.randomBytes(16)))
        // The job must be in the continuous backup before this resolves, because no device has a
        // copy that it could send again after a restore.
        await backedUp(peer)
      },
      metrics: () => worker?.metrics() ?? {}
    },
    stop: async () => {
      lifetime.abort()
      await Promise.all([...derivations, ...(worker ? [worker] : [])].map(each => each.stop()))
    }
  }
}

/**
 * Starts only the writing of history records, for a back end that mounts its own request handlers
 * instead of calling `startServer`. Such a back end has a model, and no jobs or hooks.
 */
export function keepHistories(given: BackgroundDependencies): Worker | undefined {
  const dependencies = workerDependencies(given, declaredIn({}, undefined))
  if (dependencies.model === undefined || !keepsHistory(dependencies.model)) return undefined
  captureForBackEnds(dependencies.peer, dependencies.model, dependencies.counts)
  return new Worker(dependencies)
}

function workerDependencies(given: BackgroundDependencies, declared: Declared): WorkerDependencies {
  const { peer, teams, environment = realEnvironment, onError = printFailure } = given
  const { nowMs = () => environment.wallMs() } = given
  const model = teams?.memberships.rules.model
  const counts = teams?.enforcement.counts
  const app = { teams, collections: model?.open(peer) } as unknown as WorkerDependencies['app']
  return { ...declared, peer, environment, nowMs, onError, app, model, counts }
}

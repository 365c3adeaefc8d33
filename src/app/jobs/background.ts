/** Starts the background work that a back end declares. One that declares none pays nothing. */
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import type { Peer } from '../../store/api/peer.ts'
import { noteWrites } from '../runtime/write-check.ts'
import { backedUp } from '../../store/extension/hooks.ts'
import { endingWith } from '../runtime/stopping.ts'
import { realSurroundings, type Surroundings } from '../../store/support/surroundings.ts'
import { trackAuthors } from '../../store/extension/write-author.ts'
import { printFailure } from '../actions/calls.ts'
import { jobHooksOf } from '../actions/job-starts.ts'
import { deriveDeclared, type DeclaredDerivation } from '../derive/declared.ts'
import { printDeriveError } from '../derive/derive.ts'
import type { NamesUnder } from '../members/erasing.ts'
import type { InnerTeamServer } from '../teams/team-server.ts'
import { declaredIn, type Declared } from './declarations.ts'
import { noteForBackEnds, publishHooked } from './hooked.ts'
import { jobStartOf } from './job-run.ts'
import { ChangeNoter, keepsHistory } from './noter.ts'
import { publishSchedules } from './schedule-names.ts'
import { TakenIds } from './taken-ids.ts'
import type { Jobs } from './types.ts'
import { Worker, type WorkerParts } from './worker.ts'

export interface BackgroundParts {
  readonly peer: Peer
  readonly teams: InnerTeamServer | undefined
  readonly namesUnder: NamesUnder
  readonly onError: ((error: unknown) => void) | undefined
  readonly surroundings?: Surroundings
  readonly nowMs?: () => number
}

export interface Background {
  readonly jobs: Jobs
  readonly derivations: readonly DeclaredDerivation[]
  readonly worker: Worker | undefined
  readonly noter: ChangeNoter | undefined
  /** Resolves when the calls under way have ended. */
  stop(): Promise<void>
}

export function startBackground(given: BackgroundParts, declared: Declared): Background {
  const parts = workerParts(given, declared)
  const { peer, surroundings, model, hooks } = parts
  const ending = endingWith(peer)
  const basics = { ...given, surroundings, signal: ending.signal }
  const start = jobStartOf(parts, new TakenIds(parts))
  jobHooksOf(peer).startJob = start
  const isNoting = hooks.size > 0 || keepsHistory(model)
  const hooked = new Set(hooks.keys())
  const noter = model && isNoting ? new ChangeNoter(peer, model, hooked, parts.counts) : undefined
  noteWrites(peer, noter)
  if (model !== undefined) void publishHooked(basics, [...hooks.keys()])
  const published = publishSchedules(
    basics,
    [...declared.schedules.values()],
    Math.floor(parts.nowMs())
  )
  const worker =
    isNoting || declared.jobs.size > 0 ? new Worker({ ...parts, published }) : undefined
  if (worker !== undefined) trackAuthors()
  const { onError = printDeriveError } = given
  const derivations = [...declared.derived].flatMap(([into, list]) =>
    model ? deriveDeclared({ ...basics, model, onError }, into, list) : []
  )
  return {
    worker,
    noter,
    derivations,
    jobs: {
      start: async (name, input, options) => {
        await start(name, input, options, () => toHex(surroundings.randomBytes(16)))
        // No device has a copy of a job.
        await backedUp(peer)
      },
      metrics: () => worker?.metrics() ?? {}
    },
    stop: async () => {
      ending.abort()
      await Promise.all([...derivations, ...(worker ? [worker] : [])].map(each => each.stop()))
    }
  }
}

/** For a back end that mounts its own handlers. It has a model, and no jobs or hooks. */
export function keepHistories(given: BackgroundParts): Worker | undefined {
  const parts = workerParts(given, declaredIn({}, undefined))
  if (parts.model === undefined || !keepsHistory(parts.model)) return undefined
  noteForBackEnds(parts.peer, parts.model, parts.counts)
  return new Worker(parts)
}

function workerParts(given: BackgroundParts, declared: Declared): WorkerParts {
  const { peer, teams, surroundings = realSurroundings, onError = printFailure } = given
  const { nowMs = () => surroundings.wallMs() } = given
  const [model, counts] = [teams?.memberships.rules.model, teams?.enforcement.counts]
  const app = { teams, collections: model?.open(peer) } as unknown as WorkerParts['app']
  return { ...declared, peer, surroundings, nowMs, onError, app, model, counts }
}

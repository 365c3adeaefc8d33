/** Starts the background work that a back end declares. One that declares none pays nothing. */
import { toHex } from '../../core/bytes/bytes.ts'
import type { Peer } from '../../store/api/peer.ts'
import { backedUp } from '../../support/backed-up.ts'
import { realSurroundings, type Surroundings } from '../../support/surroundings.ts'
import { trackAuthors } from '../../support/write-author.ts'
import { printFailure } from '../actions/calls.ts'
import { jobStarts } from '../actions/job-starts.ts'
import type { InnerTeamServer } from '../teams/team-server.ts'
import type { Declared } from './declarations.ts'
import { jobStartOf } from './job-run.ts'
import type { Jobs } from './types.ts'
import { Worker, type WorkerParts } from './worker.ts'

export interface BackgroundParts {
  readonly peer: Peer
  readonly teams: InnerTeamServer | undefined
  readonly onError: ((error: unknown) => void) | undefined
  readonly surroundings?: Surroundings
  readonly nowMs?: () => number
}

export interface Background {
  readonly jobs: Jobs
  readonly worker: Worker | undefined
  /** Resolves when the calls under way have ended. */
  stop(): Promise<void>
}

export function startBackground(given: BackgroundParts, declared: Declared): Background {
  const { peer, teams, surroundings = realSurroundings, onError = printFailure } = given
  const { nowMs = () => surroundings.wallMs() } = given
  const collections = teams?.memberships.rules.model?.open(peer)
  const app = { teams, collections } as unknown as WorkerParts['app']
  const parts = { ...declared, peer, surroundings, nowMs, onError, app }
  const start = jobStartOf(parts)
  jobStarts.set(peer, start)
  const worker = declared.jobs.size > 0 ? new Worker(parts) : undefined
  if (worker !== undefined) trackAuthors()
  return {
    worker,
    jobs: {
      start: async (name, input, options) => {
        await start(name, input, options, () => toHex(surroundings.randomBytes(16)))
        // No device has a copy of a job.
        await backedUp(peer)
      },
      metrics: () => worker?.metrics() ?? {}
    },
    stop: async () => worker?.stop()
  }
}

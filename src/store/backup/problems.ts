/** The health of a backup. A problem is logged when it begins, while it lasts, and when it ends. */
import { isStoreError } from '../../dynamo/core/errors.ts'
import type { Clock } from '../../dynamo/ports/clock.ts'
import { reasonOf } from '../support/text.ts'
import type { BackupStatus } from '../api/backup.ts'

/**
 * What each kind of problem means for the backup, the worst first. `lease` says that this server
 * has lost its right to write the backup, or its data folder. `segments` says that it cannot upload
 * its latest changes.
 */
const meanings = {
  lease: 'The backup has ended',
  segments: 'The backup is behind, and the server goes on without it',
  snapshot: 'The backup lacks a whole copy of the store',
  lag: 'The backup is behind',
  verify: 'The backup cannot be verified',
  others: "The backup lacks a part of another server's data",
  uploads: 'The backup lacks an upload',
  files: 'The backup lacks a file',
  pruning: 'The backup cannot be merged and pruned, so it grows'
} as const
export type ProblemKind = keyof typeof meanings

const repeatMs = 600_000

export class Problems {
  /** The number of all failed attempts, for the metrics. */
  failures = 0
  readonly #clock: Clock
  readonly #warn: (message: string) => void
  readonly #open = new Map<string, { problem: BackupStatus['problem']; loggedAtMs: number }>()

  constructor(clock: Clock, warn: (message: string) => void) {
    this.#clock = clock
    this.#warn = warn
  }

  get worst(): BackupStatus['problem'] {
    return Object.keys(meanings).flatMap(kind => this.#open.get(kind)?.problem ?? [])[0]
  }

  has(kind: ProblemKind): boolean {
    return this.#open.has(kind)
  }

  failed(kind: ProblemKind, error: unknown): void {
    this.failures++
    const code = isStoreError(error) ? error.code : 'ERR_IO'
    const message = `${meanings[kind]}. ${isStoreError(error) ? error.message : reasonOf(error)}`
    const nowMs = this.#clock.monotonicMs()
    const { loggedAtMs = -Infinity } = this.#open.get(kind) ?? {}
    const isDue = nowMs - loggedAtMs >= repeatMs
    this.#open.set(kind, { problem: { code, message }, loggedAtMs: isDue ? nowMs : loggedAtMs })
    if (isDue) this.#warn(message)
  }

  succeeded(kind: ProblemKind): void {
    if (this.#open.delete(kind) && this.#open.size === 0) this.#warn('The backup works again.')
  }
}

/** What is wrong with a stream now. The log hears when a problem begins, lasts and ends. */
import { isStoreError } from '../../dynamo/core/errors.ts'
import type { Clock } from '../../dynamo/ports/clock.ts'
import { reasonOf } from '../support/text.ts'
import type { BackupStatus } from '../api/backup.ts'

/** The worst first. */
const meanings = {
  holding: 'The backup has ended',
  pieces: 'The backup is behind, and the server goes on without it',
  base: 'The backup lacks a whole copy of the store',
  lag: 'The backup is behind',
  verify: 'The backup cannot be verified',
  others: "The backup lacks a part of another server's data",
  uploads: 'The backup lacks an upload',
  files: 'The backup lacks a file',
  pruning: 'The backup cannot be merged and pruned, so it grows'
} as const
export type Work = keyof typeof meanings

const repeatMs = 600_000

export class Problems {
  failures = 0
  readonly #clock: Clock
  readonly #warn: (message: string) => void
  readonly #open = new Map<string, { problem: BackupStatus['problem']; toldAtMs: number }>()

  constructor(clock: Clock, warn: (message: string) => void) {
    this.#clock = clock
    this.#warn = warn
  }

  get worst(): BackupStatus['problem'] {
    return Object.keys(meanings).flatMap(work => this.#open.get(work)?.problem ?? [])[0]
  }

  has(work: Work): boolean {
    return this.#open.has(work)
  }

  failed(work: Work, error: unknown): void {
    this.failures++
    const code = isStoreError(error) ? error.code : 'ERR_IO'
    const message = `${meanings[work]}. ${isStoreError(error) ? error.message : reasonOf(error)}`
    const nowMs = this.#clock.monotonicMs()
    const { toldAtMs = -Infinity } = this.#open.get(work) ?? {}
    const isDue = nowMs - toldAtMs >= repeatMs
    this.#open.set(work, { problem: { code, message }, toldAtMs: isDue ? nowMs : toldAtMs })
    if (isDue) this.#warn(message)
  }

  succeeded(work: Work): void {
    if (this.#open.delete(work) && this.#open.size === 0) this.#warn('The backup works again.')
  }
}

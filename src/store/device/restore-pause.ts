/**
 * Pauses the back ends while a backup with actions is restored. They would otherwise find an inbox
 * before its answers, and charge its payments again.
 */
import { isStoreError } from '../../core/errors.ts'
import { partsOf } from '../../core/ring/two-part-key.ts'
import { actionsName, pausedBy, pauseKey } from '../../support/action-keys.ts'
import { textOf, utf8 } from '../../support/text.ts'
import type { Run } from '../engine/run.ts'
import { checkRequestOptions } from '../input/options.ts'
import type { Requests } from '../requests/requests.ts'
import type { BackupEntry } from './backup-format.ts'

/**
 * The pause outlasts the restore, because the next server's backup may follow. It is set again now
 * and then, in case a restore through another server has ended meanwhile.
 */
const pauseMs = { after: 15_000, again: 5000 } as const

export class RestorePause {
  readonly #run: Run
  readonly #requests: Requests
  #setAtMs: number | undefined

  constructor(run: Run, requests: Requests) {
    this.#run = run
    this.#requests = requests
  }

  get isSet(): boolean {
    return this.#setAtMs !== undefined
  }

  /** Returns the entries to merge. A pause that a backup has is over. */
  async before(entries: readonly BackupEntry[]): Promise<readonly BackupEntry[]> {
    const nowMs = this.#run.clock.monotonicMs()
    const isDue =
      this.#setAtMs === undefined
        ? entries.some(({ key }) => textOf(partsOf(key)?.[0] ?? key)?.startsWith(`${actionsName}:`))
        : nowMs - this.#setAtMs >= pauseMs.again
    if (isDue) {
      this.#setAtMs = nowMs
      await this.#set(undefined)
    }
    return this.isSet ? entries.filter(({ key }) => textOf(key) !== pauseKey) : entries
  }

  /** Only a restore that has succeeded ends the pause. */
  async end(): Promise<void> {
    const { clock, protocol } = this.#run
    if (this.isSet)
      await this.#set(Math.ceil(clock.wallMs() - protocol.clockLeadMs) + pauseMs.after)
  }

  async #set(expiresAt: number | undefined): Promise<void> {
    const { options } = this.#run
    const key = utf8(pauseKey)
    const reading = checkRequestOptions(options, 'get', undefined)
    const writing = checkRequestOptions(options, 'put', { expiresAt })
    const { texts, context } = await this.#requests.get(key, reading)
    if (texts.includes(pausedBy.operator)) return
    try {
      await this.#requests.put(key, context, utf8(pausedBy.restore), writing)
    } catch (error) {
      // A restore needs no quorum. The back ends do, and the write reaches the owners with the copies.
      if (!isStoreError(error) || error.code !== 'ERR_WRITE_QUORUM') throw error
    }
  }
}

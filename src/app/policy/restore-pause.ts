/**
 * Pauses the back ends while a server's backup with actions is restored. They would otherwise find an
 * inbox before its answers, and charge its payments again.
 *
 * A device's export pauses nobody, so one that is cut off holds up no other user. Its actions wait
 * for its writes in another way: its inbox is merged last. No backup says what kind of peer has made
 * it, so that is told from its entries.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { isStoreError } from '../../dynamo/core/errors.ts'
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'
import { actionsName, pausedBy, pauseKey } from '../keys/action-keys.ts'
import { isInboxKey } from '../../store/support/inbox-key.ts'
import { textOf, utf8 } from '../../store/support/text.ts'
import type { Run } from '../../store/engine/driver/run.ts'
import { checkRequestOptions } from '../../store/engine/input/options.ts'
import type { Requests } from '../../store/sync/requests/requests.ts'
import type { BackupEntry } from '../../store/sync/device/backup-format.ts'

/**
 * The pause outlasts the restore, because the next server's backup may follow. It is set again now
 * and then, in case a restore through another server has ended meanwhile.
 */
const pauseMs = { after: 15_000, again: 5000 } as const
/** A device has a few writes of one inbox. */
const inboxesOfDeviceMax = 64

export class RestorePause {
  readonly #run: Run
  readonly #requests: Requests
  #setAtMs: number | undefined
  #hasActions = false
  #isOfServer = false
  /** The inboxes of what may be a device's export. */
  #inboxes: BackupEntry[] = []

  constructor(run: Run, requests: Requests) {
    this.#run = run
    this.#requests = requests
  }

  get isSet(): boolean {
    return this.#setAtMs !== undefined
  }

  /** Returns the entries to merge now. A pause that a backup has is over. */
  async before(entries: readonly BackupEntry[]): Promise<readonly BackupEntry[]> {
    const nowMs = this.#run.clock.monotonicMs()
    if (!this.isSet) {
      this.#hasActions ||= entries.some(isOfActions)
      this.#inboxes.push(...entries.filter(isInbox))
      this.#isOfServer ||=
        entries.some(isOnlyOnServers) || this.#inboxes.length > inboxesOfDeviceMax
    }
    const isDue =
      this.#setAtMs === undefined
        ? this.#hasActions && this.#isOfServer
        : nowMs - this.#setAtMs >= pauseMs.again
    const others = this.isSet ? entries : entries.filter(entry => !isInbox(entry))
    if (isDue) {
      this.#setAtMs = nowMs
      await this.#set(undefined)
    }
    const due = this.isSet ? [...this.takeInboxes(), ...others] : others
    return due.filter(({ key }) => textOf(key) !== pauseKey)
  }

  /** The entries to merge when the owners have all others. */
  takeInboxes(): readonly BackupEntry[] {
    return this.#inboxes.splice(0)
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

function isOfActions({ key }: BackupEntry): boolean {
  return textOf(partsOf(key)?.[0] ?? key)?.startsWith(`${actionsName}:`) === true
}

function isInbox({ key }: BackupEntry): boolean {
  return isInboxKey(toMapKey(key))
}

/** A server's copy counts as unsent while it has a hint. But no device writes an answer. */
function isOnlyOnServers(entry: BackupEntry): boolean {
  const { kind } = entry
  return kind === 'replica' || (kind === 'unsent' && isOfActions(entry) && !isInbox(entry))
}

/**
 * Pauses the back ends while a server's backup is restored, if that backup has *actions*, which are
 * the commands that devices queue for the back ends. A backup is imported entry by entry. Without
 * the pause, a back end could find a device's *inbox* (its queue of actions) before the stored
 * results of those actions. It would take them for new, and charge a payment again.
 *
 * A device's export is imported the same way, but must not pause the back ends: if that import were
 * cut off, the actions of all users would stay paused. A backup does not say whether a server or a
 * device has made it. So the importer passes each batch of entries through `before`, and the import
 * goes through these steps:
 * 1. While the source is unknown, `before` holds back the inboxes and passes on all other entries.
 * 2. Once the entries prove a server's backup with actions, `before` writes the pause and releases
 *    the inboxes. From then on it passes on all entries, and renews the pause.
 * 3. If that proof never comes, the importer merges the inboxes last, from `takeDeferred`. So a
 *    device's actions run only after its other writes have arrived.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { isStoreError } from '../../dynamo/core/errors.ts'
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'
import type {
  ImportedEntry,
  ImportEnvironment,
  ImportFilter
} from '../../store/extension/policy.ts'
import { actionsName, isInboxKey, pausedBy, pauseKey } from '../keys/action-keys.ts'
import { textOf } from '../../store/support/text.ts'

/**
 * A cluster may be restored from the backups of several servers, one after the other. So the pause
 * lasts for the time `after` beyond the end of an import, which bridges the gap until the next.
 *
 * Two imports may also overlap, and the one that ends first lets the pause expire. So an import
 * that is still running writes the pause again at the interval `renew`.
 */
const pauseMs = { after: 15_000, renew: 5000 } as const
/**
 * A device's export has only a few writes of one inbox, so more than this prove a server's backup.
 */
const inboxesOfDeviceMax = 64

export class RestorePause<Entry extends ImportedEntry> implements ImportFilter<Entry> {
  readonly #environment: ImportEnvironment
  #setAtMs: number | undefined
  #hasActions = false
  #isServerBackup = false
  /** The inboxes of what may be a device's export. */
  #deferredInboxes: Entry[] = []

  constructor(environment: ImportEnvironment) {
    this.#environment = environment
  }

  get advice(): string | undefined {
    return this.isSet ? 'Actions wait until then, or until `dynamesh actions resume`.' : undefined
  }

  get isSet(): boolean {
    return this.#setAtMs !== undefined
  }

  /** Returns the entries to merge now. It drops a pause that the backup itself contains. */
  async before(entries: readonly Entry[]): Promise<readonly Entry[]> {
    const nowMs = this.#environment.monotonicMs()
    if (this.#setAtMs !== undefined) {
      if (nowMs - this.#setAtMs >= pauseMs.renew) await this.#pause(nowMs)
      return withoutPauseKey([...this.takeDeferred(), ...entries])
    }
    this.#deferredInboxes.push(...entries.filter(isInbox))
    const otherEntries = entries.filter(entry => !isInbox(entry))
    this.#collectEvidence(entries)
    const mustPause = this.#hasActions && this.#isServerBackup
    if (!mustPause) return withoutPauseKey(otherEntries)
    await this.#pause(nowMs)
    return withoutPauseKey([...this.takeDeferred(), ...otherEntries])
  }

  takeDeferred(): readonly Entry[] {
    return this.#deferredInboxes.splice(0)
  }

  /**
   * Lets the pause expire soon. The importer calls this only after a restore that has succeeded, so
   * half-restored data leaves the back ends paused.
   */
  async end(): Promise<void> {
    if (this.isSet) await this.#writePause(Math.ceil(this.#environment.wallMs()) + pauseMs.after)
  }

  #collectEvidence(entries: readonly Entry[]): void {
    if (entries.some(hasActionKey)) this.#hasActions = true
    if (entries.some(isOnlyOnServers) || this.#deferredInboxes.length > inboxesOfDeviceMax)
      this.#isServerBackup = true
  }

  /** Begins or renews the pause. */
  #pause(nowMs: number): Promise<void> {
    this.#setAtMs = nowMs
    return this.#writePause(undefined)
  }

  /** Writes the pause, unless one waits for an operator. Without `expiresAt` it has no end. */
  async #writePause(expiresAt: number | undefined): Promise<void> {
    const { texts, replace } = await this.#environment.read(pauseKey)
    if (texts.includes(pausedBy.operator) || texts.includes(pausedBy.rehearsal)) return
    try {
      await replace(pausedBy.restore, expiresAt)
    } catch (error) {
      // A restore needs no quorum, so it goes on. Without a quorum the back ends cannot run either,
      // and this write reaches the owners together with the restored entries.
      if (!isStoreError(error) || error.code !== 'ERR_WRITE_QUORUM') throw error
    }
  }
}

function withoutPauseKey<Entry extends ImportedEntry>(entries: readonly Entry[]): readonly Entry[] {
  return entries.filter(({ key }) => textOf(key) !== pauseKey)
}

/** True for the keys that actions use, such as inboxes and stored results. */
function hasActionKey({ key }: ImportedEntry): boolean {
  return textOf(partsOf(key)?.[0] ?? key)?.startsWith(`${actionsName}:`) === true
}

function isInbox({ key }: ImportedEntry): boolean {
  return isInboxKey(toMapKey(key))
}

/** True for an entry that no device's export has. */
function isOnlyOnServers(entry: ImportedEntry): boolean {
  // `kind` says where the exporting peer had the entry. An app's devices have no replica.
  if (entry.kind === 'replica') return true
  // An entry of the kind `'unsent'` is a write that its owners may still lack. Both kinds of backup
  // have those: a device its offline writes, a server the copies that await a hinted handoff. So
  // the key decides. The only action key that a device writes is its inbox.
  return entry.kind === 'unsent' && hasActionKey(entry) && !isInbox(entry)
}

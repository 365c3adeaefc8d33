/**
 * The quota for the history (audit log) of an *account*, which is a team or a user. The history may
 * grow as large as the account's quota for data, but its bytes are counted separately. The reason
 * is that each delete of an entry adds a history record, which no user can delete. If data and
 * history shared one quota, Ada could not get back under it by deleting entries.
 *
 * Writes still succeed when the history is full. Their records (*lines*, for users) then say that
 * an entry has changed, but leave out its old and new values. The server's logger warns the
 * operator when a history is nearly full, and when it is full.
 */
import type { Peer } from '../../store/api/peer.ts'
import { hooksOf } from '../../store/extension/hooks.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import type { Account } from './ledger.ts'

const nearlyFullShare = 0.8
const repeatMs = 86_400_000
const advice = 'Raise the quota with setSpace or in the option space.'
const warnings = {
  nearlyFull: `A history has nearly reached its quota. Past it, new lines will lack their values. ${advice}`,
  full: `A history has reached its quota, so new lines lack their values. ${advice}`
}

export class HistoryQuota {
  readonly #peer: Peer
  /**
   * From time to time a scan (*recount*) measures an account's stored history, which gives
   * `account.historyBytes`. This map has the bytes that this server has added since that scan.
   */
  readonly #uncounted = new WeakMap<Account, number>()
  readonly #logged = new WeakMap<Account, { readonly warning: string; readonly atMs: number }>()

  constructor(peer: Peer) {
    this.#peer = peer
  }

  /**
   * Call after a recount. A record that was added during the scan may or may not be in its result.
   * Its bytes are forgotten here, so it may be uncounted until the next scan, but never counts
   * twice.
   */
  recounted(account: Account): void {
    this.#uncounted.delete(account)
  }

  add(account: Account, bytes: number): void {
    this.#uncounted.set(account, (this.#uncounted.get(account) ?? 0) + bytes)
  }

  /** Whether a new record may keep its values. It also logs the warnings. */
  hasSpace(account: Account, bytesMax: number): boolean {
    const { name } = account
    const historyBytes = account.historyBytes + (this.#uncounted.get(account) ?? 0)
    if (historyBytes < nearlyFullShare * bytesMax) return true
    const isFull = historyBytes >= bytesMax
    const warning = isFull ? warnings.full : warnings.nearlyFull
    const last = this.#logged.get(account)
    const atMs = realEnvironment.monotonicMs()
    if (last?.warning !== warning || atMs - last.atMs >= repeatMs) {
      this.#logged.set(account, { warning, atMs })
      hooksOf(this.#peer).engine?.logger.warn(warning, { account: name, historyBytes, bytesMax })
    }
    return !isFull
  }
}

/**
 * Counts the work that a sign-out would lose, and builds the error with which `peer.forget()` then
 * refuses (`forget.ts`).
 *
 * That work is the keys of which only this device may have a copy, and the items of its *parts*. A
 * part is a feature that has unsent work of its own and reports its count, such as the queue of
 * files or of actions.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { counted } from '../../../dynamo/core/text/counted.ts'
import type { Run } from '../../engine/driver/run.ts'
import { unsentKeys } from '../local/unsent.ts'
import type { OutboxEntry } from '../outbox/entry.ts'
import type { Outbox } from '../outbox/outbox.ts'
import type { SyncStates } from '../outbox/sync-state.ts'
import { pendingCountOf } from './all-parts.ts'
import type { PartCount } from './tab-parts.ts'
import { isFullyReplicated } from '../../../dynamo/core/ring/full-replication.ts'

export interface CountedPeer {
  readonly run: Run
  readonly outbox: Outbox
  /**
   * The calls that are not in the outbox yet. For example, a batch reads all its keys before its
   * writes enter the outbox.
   */
  readonly sync: Pick<SyncStates, 'underWay' | 'stillUnderWay'>
}

/** All that a sign-out deletes. */
export interface DeletionScope {
  readonly own: CountedPeer
  /** The peers of closed tabs. */
  readonly others: readonly CountedPeer[]
  /**
   * The number of storages on which no peer runs, and which may hold unsent writes. Each counts as
   * one unsent key.
   */
  readonly inDoubt: number
  readonly parts: readonly PartCount[]
}

export class UnsentWork {
  /** The keys, and the unsent or refused items of all parts. */
  readonly total: number
  readonly #scope: DeletionScope
  readonly #parts: readonly PartCount[]
  /**
   * The keys in which parts keep their work. Such a key is not counted itself. Forty unsent actions
   * may be one write of one key, and they count as forty, not as forty-one.
   */
  readonly #keysOfParts: ReadonlySet<string | undefined>
  /** The keys at risk on this tab's peer. `#keys` also counts those of closed tabs. */
  readonly #ownKeys: number
  readonly #keys: number

  constructor(scope: DeletionScope) {
    const { own, others, inDoubt } = scope
    this.#scope = scope
    this.#parts = scope.parts.filter(part => pendingCountOf(part) > 0)
    this.#keysOfParts = new Set(this.#parts.map(({ key }) => key))
    const peerIds = [own, ...others].map(({ run }) => run.protocol.peerId)
    this.#ownKeys = this.#keysAtRisk(own, peerIds)
    this.#keys = sum(others, peer => this.#keysAtRisk(peer, peerIds)) + this.#ownKeys + inDoubt
    this.total = this.#keys + sum(this.#parts, pendingCountOf)
  }

  get error(): StoreError {
    const { own, others } = this.#scope
    const { total } = this
    const refusedWrites = sum([own, ...others], peer => this.#refusedOf(peer).length)
    const refused = refusedWrites + sum(this.#parts, part => part.refused)
    // In the details, `keys` equals `total`, and `writes` is the count without the parts.
    const details: Record<string, number> = { total, keys: total, refused, writes: this.#keys }
    for (const part of this.#parts)
      details[`${part.kind}s`] = (details[`${part.kind}s`] ?? 0) + pendingCountOf(part)
    const message =
      `Nothing was deleted: this device may have the only copy of some work (${total}). ` +
      `${this.#reasons().join(' ')} ${this.#exportAdvice} give them up with force: true.`
    return new StoreError('ERR_UNSENT_WRITES', message, { details })
  }

  /** Says whether `export()` would save the work. The text leads up to "give them up". */
  get #exportAdvice(): string {
    if (this.#keys > this.#ownKeys)
      return 'Some are of closed tabs, which export() leaves out. You can'
    return this.#keys === this.total ? 'You can also save them with export(), or' : 'You can'
  }

  /** Returns a sentence for each kind of unsent work, because each needs another remedy. */
  #reasons(): readonly string[] {
    const { own, others, inDoubt } = this.#scope
    const reasons: string[] = []
    const ownRefused = this.#refusedOf(own).length
    if (ownRefused > 0)
      reasons.push(
        `The owners have refused ${counted(ownRefused, 'write')}, and waiting does not help: ` +
          'retry or discard those (peer.refused()).'
      )
    if (inDoubt > 0 || others.some(peer => this.#refusedOf(peer).length > 0))
      reasons.push(
        'A closed tab has left writes that were refused or cannot be sent, and waiting does not help.'
      )
    for (const { kind, unsent, refused } of this.#parts) {
      if (unsent > 0) reasons.push(`Not on the server yet: ${counted(unsent, kind)}.`)
      if (refused > 0) reasons.push(`Refused, so retry or discard: ${counted(refused, kind)}.`)
    }
    const peers = [own, ...others]
    const refusedKeys = sum(peers, peer => new Set(this.#refusedOf(peer).map(nameOf)).size)
    const hasUnsentKeys =
      this.#keys > refusedKeys + inDoubt || peers.some(({ outbox }) => !outbox.isDelivered)
    if (hasUnsentKeys) reasons.push(adviceFor(own.run))
    return reasons
  }

  /**
   * Counts the keys that would be lost with one peer: those of its undelivered writes and its calls
   * under way, and any others of which it may have the only copy. `peerIds` are all peers that the
   * sign-out deletes, so a copy at one of them does not count as safe.
   */
  #keysAtRisk({ run, outbox, sync }: CountedPeer, peerIds: readonly PeerId[]): number {
    const names = new Set([...outbox.entries.undelivered().map(nameOf), ...sync.underWay()])
    const inOutbox = [...names].filter(name => !this.#keysOfParts.has(name)).length
    return inOutbox + unsentKeys(run, names, peerIds)
  }

  #refusedOf({ outbox }: CountedPeer): readonly OutboxEntry[] {
    return [...outbox.entries.at.refused.entries.values()].filter(
      ({ name }) => !this.#keysOfParts.has(name)
    )
  }
}

function adviceFor({ options, connectivity }: Run): string {
  if (isFullyReplicated(options))
    return 'No member has taken over its data: try again when another member is online.'
  return connectivity.isReaching
    ? 'No server has taken the unsent ones yet, although this device is connected: ' +
        'try again with a longer timeoutMs.'
    : 'No server can be reached: try again when this device is online.'
}

const nameOf = ({ name }: OutboxEntry): string => name

export function sum<Item>(items: readonly Item[], numberOf: (item: Item) => number): number {
  return items.reduce((total, item) => total + numberOf(item), 0)
}

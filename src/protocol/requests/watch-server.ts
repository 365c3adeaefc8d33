/** The owner's side of a watch: notifies a watcher when the copy here differs from the one it knows. A lease that is not renewed expires. */
import { equalBytes, toMapKey } from '../../core/bytes.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { watchersMax } from '../../core/limits.ts'
import { sizesOnly } from '../../core/versions/record-values.ts'
import { recordHashBytes, type StoredRecord } from '../../core/versions/record.ts'
import { Machine, Timer } from '../machine/io.ts'
import type { LocalRow } from '../machine/storage-layout.ts'
import { ownersOf } from '../partition/routing.ts'
import type { Message, MessageOf, ReplicaStatus } from '../wire/messages.ts'
import { refusalOf } from '../wire/refusals.ts'
import type { ReplicaServerParts } from './replica-server.ts'

/** First pause before a notification is repeated. It doubles, until the watcher renews its lease. */
const repeatMs = 1000

interface Watcher {
  readonly from: PeerId
  readonly id: number
  readonly untilMs: number
  readonly timer: Timer
  /** The notification that the watcher has not answered by a renewal yet. */
  notice: Message | undefined
  pauseMs: number
}

export class WatchServer extends Machine<Pick<ReplicaServerParts, 'routing' | 'replica'>> {
  readonly #watchers = new Map<string, Map<PeerId, Watcher>>()
  #count = 0

  renew(from: PeerId, fetch: MessageOf<'fetch'>): void {
    const { routing, replica } = this.parts
    const { id, key, known, waitMs } = fetch
    const fail = (status: ReplicaStatus): void => this.io.send(from, refusalOf(fetch, status))
    const done = (row: LocalRow | undefined): void => {
      const name = toMapKey(key)
      this.#forget(name, from)
      if (this.#count >= watchersMax) return fail('overloaded')
      const timer = new Timer(this.io, () => (this.nowMs < watcher.untilMs ? this.#notify(watcher) : this.#forget(name, from)))
      const watcher: Watcher = { from, id, untilMs: this.nowMs + waitMs, timer, notice: undefined, pauseMs: repeatMs }
      this.#watchers.set(name, (this.#watchers.get(name) ?? new Map<PeerId, Watcher>()).set(from, watcher))
      this.#count += 1
      if (known !== undefined && equalBytes(known, hashOfCopy(row?.record))) timer.at(watcher.untilMs)
      else this.#notify(watcher, row?.record)
    }
    if (ownersOf(routing, key).includes(routing.self)) replica.read(key, { from, done, fail })
    else fail('not-owner')
  }

  /** A watcher that was notified already learns of this change when it renews. */
  changed(key: Uint8Array, copy: StoredRecord | undefined): void {
    if (this.#count === 0) return
    for (const watcher of this.#watchers.get(toMapKey(key))?.values() ?? []) if (watcher.notice === undefined) this.#notify(watcher, copy)
  }

  #notify(watcher: Watcher, copy?: StoredRecord): void {
    watcher.notice ??= { type: 'fetched', id: watcher.id, status: 'ok', record: copy && sizesOnly(copy), hasGaps: false }
    this.io.send(watcher.from, watcher.notice)
    watcher.timer.at(Math.min(this.nowMs + watcher.pauseMs, watcher.untilMs))
    watcher.pauseMs *= 2
  }

  #forget(name: string, from: PeerId): void {
    const watchers = this.#watchers.get(name)
    watchers?.get(from)?.timer.stop()
    if (watchers?.delete(from) === true) this.#count -= 1
    if (watchers?.size === 0) this.#watchers.delete(name)
  }
}

/** Empty for a copy that is not there. */
export function hashOfCopy(copy: StoredRecord | undefined): Uint8Array {
  return copy === undefined ? new Uint8Array(0) : recordHashBytes(copy)
}

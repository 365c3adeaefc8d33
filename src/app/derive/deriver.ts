/**
 * Keeps derived lists equal to a function of their sources. It follows both, and writes wherever
 * they differ.
 *
 * It does not pass each change on. Two back ends that did so would overtake each other, and the
 * older row could stay for ever. Here a wrong row is one more difference, and is mended.
 */
import { jitteredBackoffMs } from '../../dynamo/core/backoff.ts'
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import type { Peer } from '../../store/api/peer.ts'
import { pause } from '../../store/support/pause.ts'
import { endingWith } from '../runtime/stopping.ts'
import type { Surroundings } from '../../store/support/surroundings.ts'
import { rowsByGroup, wrongRows, type SourceName } from './given-rows.ts'
import { ListCopies, ownList } from './list-copies.ts'
import { unreadable, type CopyParts, type ListCopy } from './list-copy.ts'
import { isSameValue } from '../runtime/same-value.ts'
import type { Derivation, DeriveOptions, Lists } from './types.ts'

/** A row that may differ from its source. */
interface Doubt {
  readonly group: string
  readonly id: string
  /** The value of the last write, and how often in a row that value has been written. */
  written: unknown
  writes: number
  /** Set while the row waits for the feed to show that write. */
  cancelWait: (() => void) | undefined
  isWriting: boolean
  /** True if the last write has failed, and not by an outage. Nobody waits for such a row. */
  isRefused: boolean
}

const writesAtOnce = 32
/** A row that is still wrong after so many writes does not merely wait for a slow feed. */
const writesBeforeAlarm = 4
/** The errors that a row brings with it, so that no later write of it can succeed. */
const faultsOfRow = /^ERR_(?:VALUE|KEY)_/
const backoff = { firstMs: 2000, longestMs: 60_000 }

export class Deriver<Source, Value, Group> implements Derivation {
  readonly #peer: Peer
  readonly #parts: CopyParts
  readonly #options: DeriveOptions<Source, Value, Group>
  readonly #ending: AbortController
  readonly #sources: ListCopies<Source, Group>
  readonly #targets: ListCopies<Value, unknown>
  /** What `rows` gives, by the group of the derived list and by id. */
  readonly #wanted = new Map<string, Map<string, Value>>()
  /** The groups that have a row with this id in `#wanted`. */
  readonly #groupsOf = new Map<string, readonly string[]>()
  readonly #doubts = new Map<string, Doubt>()
  readonly #due = new Set<Doubt>()
  /** Rows that are looked at again when a copy is current. */
  readonly #blocked = new Map<ListCopy<unknown>, Set<Doubt>>()
  /** The derived lists that have had their first page. */
  readonly #compared = new WeakSet<ListCopy<Value>>()
  readonly #writing = new Set<Promise<void>>()
  readonly #counts = { writes: 0, errors: 0 }
  #settled: PromiseWithResolvers<void> | undefined

  constructor(
    surroundings: Surroundings,
    peer: Peer,
    options: DeriveOptions<Source, Value, Group>,
    onError: (error: unknown) => unknown
  ) {
    this.#peer = peer
    this.#options = options
    this.#ending = endingWith(peer)
    const { signal } = this.#ending
    const failed = (reason: unknown): void => {
      this.#counts.errors += 1
      // A reporter that throws must not end a feed.
      void (async () => onError(reason))().catch(() => undefined)
    }
    this.#parts = { surroundings, signal, failed }
    const named = (): void => this.#work()
    this.#sources = new ListCopies(this.#parts, options.from, options.fromGroups, {
      named,
      changed: (group, ids) => {
        for (const id of ids) this.#compute(group, id)
        this.#work()
      }
    })
    this.#targets = new ListCopies(this.#parts, options.into, options.intoGroups, {
      named,
      changed: (group, ids) => this.#targetChanged(group, ids)
    })
    signal.addEventListener('abort', () => {
      for (const copy of this.#copies()) copy.stop()
      for (const { cancelWait } of this.#doubts.values()) cancelWait?.()
      this.#settled?.reject(ended())
    })
  }

  async settled(): Promise<void> {
    if (this.#parts.signal.aborted) throw ended()
    const { promise } = (this.#settled ??= Promise.withResolvers())
    this.#work()
    return promise
  }

  /** For tests: like `settled`, but also for the writes that the feeds have yet to bring. */
  async caughtUp(): Promise<void> {
    const { surroundings, signal } = this.#parts
    for (let isBehind = true; isBehind; await this.settled()) {
      await pause(surroundings, 1, signal)
      isBehind = (await Promise.all(this.#sources.copies.map(copy => copy.isBehind()))).includes(
        true
      )
    }
  }

  metrics(): Readonly<Record<string, number>> {
    const copies = this.#copies()
    const unnamed = [...this.#wanted].filter(([group]) => !this.#targets.all.has(group))
    return {
      'derive.lists': copies.length,
      'derive.lagging': copies.filter(({ isCurrent }) => !isCurrent).length,
      'derive.sources': sizeOf([...this.#sources.all.values()].map(({ values }) => values)),
      'derive.rows': sizeOf([...this.#targets.all.values()].map(({ values }) => values)),
      'derive.omitted': sizeOf(unnamed.map(([, rows]) => rows)),
      'derive.differing': this.#doubts.size,
      'derive.writes': this.#counts.writes,
      'derive.errors': this.#counts.errors
    }
  }

  async stop(): Promise<void> {
    this.#ending.abort()
    await Promise.all(this.#writing)
  }

  #copies(): readonly ListCopy<unknown>[] {
    return [...this.#sources.copies, ...this.#targets.copies]
  }

  #compute(from: string, sourceId: string): void {
    const id = from === ownList ? sourceId : `${encodeURIComponent(from)}:${sourceId}`
    for (const group of this.#groupsOf.get(id) ?? []) {
      const wanted = this.#wanted.get(group)
      wanted?.delete(id)
      if (wanted?.size === 0) this.#wanted.delete(group)
      this.#doubt(group, id)
    }
    const rows = this.#rowsOf(from, sourceId)
    if (rows.size === 0) this.#groupsOf.delete(id)
    else this.#groupsOf.set(id, [...rows.keys()])
    for (const [group, value] of rows) {
      this.#wanted.set(group, (this.#wanted.get(group) ?? new Map<string, Value>()).set(id, value))
      this.#doubt(group, id)
    }
  }

  /** A source that fails has no rows, because its old ones may show what a user has lost. */
  #rowsOf(from: string, id: string): ReadonlyMap<string, Value> {
    const source = this.#sources.all.get(from)?.values.get(id)
    const entry = this.#sources.entryOf(from)
    if (source === undefined || source === unreadable || entry === unreadable) return new Map()
    const { rows, intoGroups } = this.#options
    try {
      const given = rows(source, entry as Group, { id, group: from === ownList ? undefined : from })
      const origin = (): SourceName => ({ list: this.#sources.listOf(from).list, id })
      const byGroup = rowsByGroup(given, intoGroups !== undefined, origin)
      if ([...byGroup.values()].some(value => value === undefined))
        this.#parts.failed(wrongRows(origin(), 'a row without a value'))
      return byGroup
    } catch (error) {
      this.#parts.failed(error)
      return new Map()
    }
  }

  #targetChanged(group: string, ids: readonly string[]): void {
    const copy = this.#targets.all.get(group)
    // The rows of a group that has just been named were left out until now.
    if (copy !== undefined && !this.#compared.has(copy)) {
      this.#compared.add(copy)
      for (const id of this.#wanted.get(group)?.keys() ?? []) this.#doubt(group, id)
    }
    for (const id of ids) this.#doubt(group, id)
    this.#work()
  }

  #doubt(group: string, id: string): void {
    const name = JSON.stringify([group, id])
    const fresh = { written: undefined, writes: 0, cancelWait: undefined, isWriting: false }
    const doubt = this.#doubts.get(name) ?? { group, id, ...fresh, isRefused: false }
    this.#doubts.set(name, doubt)
    this.#due.add(doubt)
  }

  #work(): void {
    if (this.#parts.signal.aborted) return
    for (const [copy, doubts] of this.#blocked) {
      if (!copy.isCurrent && !copy.isStopped) continue
      this.#blocked.delete(copy)
      for (const doubt of doubts) this.#due.add(doubt)
    }
    for (const doubt of this.#due) {
      if (this.#writing.size >= writesAtOnce) return
      this.#due.delete(doubt)
      if (!doubt.isWriting) this.#look(doubt)
    }
    if (this.#settled === undefined) return
    for (const { isRefused } of this.#doubts.values()) if (!isRefused) return
    if (!this.#copies().every(({ isCurrent }) => isCurrent)) return
    this.#settled.resolve()
    this.#settled = undefined
  }

  #look(doubt: Doubt): void {
    const { group, id } = doubt
    const name = JSON.stringify([group, id])
    if (this.#doubts.get(name) !== doubt) return
    const [from] = this.#sourceOf(id) ?? []
    const sources = from === undefined ? [] : this.#sources.copiesOf(from)
    const copies = [...this.#targets.copiesOf(group), ...sources]
    const lagging = copies.find(({ isCurrent }) => !isCurrent)
    if (lagging !== undefined)
      return void this.#blocked.set(lagging, (this.#blocked.get(lagging) ?? new Set()).add(doubt))
    const target = this.#targets.all.get(group)
    const [held, wanted] = [target?.values.get(id), this.#wanted.get(group)?.get(id)]
    const isRepeated = doubt.writes > 0 && isSameValue(doubt.written, wanted)
    const isRight = target === undefined || isSameValue(held, wanted)
    if (!isRight && isRepeated && doubt.cancelWait !== undefined) return
    doubt.cancelWait?.()
    doubt.cancelWait = undefined
    if (isRight) return void this.#doubts.delete(name)
    doubt.writes = isRepeated ? doubt.writes + 1 : 1
    doubt.written = wanted
    doubt.isRefused &&= isRepeated
    if (doubt.writes === writesBeforeAlarm && !doubt.isRefused)
      this.#parts.failed(unsteady(this.#targets.listOf(group)))
    const writing = this.#write(doubt, held === unreadable, wanted).then(() => {
      this.#writing.delete(writing)
      this.#work()
    })
    this.#writing.add(writing)
  }

  /** The id of a row names its source. One that names none is nobody's row, and is deleted. */
  #sourceOf(id: string): readonly [group: string, id: string] | undefined {
    if (this.#options.fromGroups === undefined) return [ownList, id]
    const at = id.indexOf(':')
    try {
      return [decodeURIComponent(id.slice(0, Math.max(at, 0))), id.slice(at + 1)]
    } catch {
      return undefined
    }
  }

  async #write(doubt: Doubt, isUnreadable: boolean, value: Value | undefined): Promise<void> {
    const { surroundings, signal } = this.#parts
    const list = this.#targets.listOf(doubt.group)
    doubt.isWriting = true
    this.#counts.writes += 1
    try {
      if (value === undefined || isUnreadable)
        await this.#peer.delete([list.list, doubt.id], null, { force: true })
      if (value !== undefined) await this.#put(doubt, value)
      doubt.isRefused = false
    } catch (error) {
      if (!signal.aborted && !(isStoreError(error) && error.retryable))
        await this.#refused(doubt, value, error)
    }
    doubt.isWriting = false
    if (signal.aborted) return
    doubt.cancelWait = surroundings.schedule(
      jitteredBackoffMs(surroundings, doubt.writes, backoff),
      () => {
        doubt.cancelWait = undefined
        this.#due.add(doubt)
        this.#work()
      }
    )
    this.#due.add(doubt)
  }

  /**
   * A row may read back differently, as a set does that was given out of order. If a repeated write
   * leaves it as it was, that is the row from now on.
   */
  async #put(doubt: Doubt, value: Value): Promise<void> {
    const list = this.#targets.listOf(doubt.group)
    let before: Value | undefined
    const { dot } = await list.update(doubt.id, old => ((before = old), value))
    if (doubt.writes === 1) return
    const { value: after, error } = await read(list, doubt.id)
    const { siblings } = await this.#peer.get([list.list, doubt.id])
    const isOwn = siblings.length > 0 && siblings.every(sibling => sibling.dot === dot)
    if (isOwn && error !== undefined) throw error
    if (!isOwn || isSameValue(after, value) || !isSameValue(after, before)) return
    const cause = new StoreError('ERR_CONFLICT', 'It reads back differently, and stays so.')
    this.#report(doubt, cause)
    this.#want(doubt, value, after)
  }

  /** The old row goes, because it may show what its source no longer has. */
  async #refused(doubt: Doubt, value: Value | undefined, error: unknown): Promise<void> {
    if (!doubt.isRefused) this.#report(doubt, error)
    if (value !== undefined) {
      if (!isStoreError(error) || faultsOfRow.test(error.code))
        return this.#want(doubt, value, undefined)
      const key = [this.#targets.listOf(doubt.group).list, doubt.id] as const
      // The next attempt comes here again.
      await this.#peer.delete(key, null, { force: true }).catch(() => undefined)
    }
    doubt.isRefused = true
  }

  /** Replaces what `rows` has given, until the source changes. */
  #want({ group, id }: Doubt, given: Value, instead: Value | undefined): void {
    const wanted = this.#wanted.get(group)
    if (wanted === undefined || wanted.get(id) !== given) return
    if (instead === undefined) wanted.delete(id)
    else wanted.set(id, instead)
  }

  #report({ group, id }: Doubt, cause: unknown): void {
    const [from, sourceId] = this.#sourceOf(id) ?? [ownList, id]
    const source = { list: this.#sources.listOf(from).list, id: sourceId }
    const { list } = this.#targets.listOf(group)
    const message =
      `The source ${JSON.stringify(source.id)} of ${JSON.stringify(source.list)} has a row that ` +
      `${JSON.stringify(list)} does not take: ${cause instanceof Error ? cause.message : String(cause)}`
    const known = isStoreError(cause) ? cause : undefined
    const details = { ...known?.details, source, list }
    this.#parts.failed(
      new StoreError(known?.code ?? 'ERR_VALUE_NOT_SERIALIZABLE', message, { details, cause })
    )
  }
}

function sizeOf(lists: readonly ReadonlyMap<string, unknown>[]): number {
  return lists.reduce((sum, { size }) => sum + size, 0)
}

function unsteady({ list }: { readonly list: string }): StoreError {
  return new StoreError(
    'ERR_CONFLICT',
    `A row of ${JSON.stringify(list)} is still wrong after several writes. Unless the servers ` +
      'are away, another version of rows writes it too.'
  )
}

function ended(): StoreError {
  return new StoreError('ERR_CLOSED', 'This derivation has ended. Call derive again.')
}

/** Without `get`, an update that writes nothing reads the entry. */
async function read<Value>(
  list: Lists<Value>,
  id: string
): Promise<{ readonly value: Value | undefined; readonly error?: Error | undefined }> {
  if (list.get !== undefined) return await list.get(id)
  let value: Value | undefined
  await list.update(id, old => void (value = old))
  return { value }
}

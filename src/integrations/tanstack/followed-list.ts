/**
 * One live list as a source of rows: it tells what differs between the entries that TanStack DB has
 * and those that the list shows now.
 */
import type { ChangeMessageOrDeleteKeyMessage } from '@tanstack/db'
import type { StoreError } from '../../dynamo/core/errors.ts'
import type { Entry, LiveEntries } from '../../store/api/collections.ts'
import { unknownEntries } from '../../store/api/unknown.ts'
import type { Live } from '../../store/support/live.ts'
import type { AnyRow, RowShape } from './rows.ts'
import type { RowError } from './types.ts'

export type RowChange = ChangeMessageOrDeleteKeyMessage<AnyRow, string>
type Shown = LiveEntries<unknown>

export class FollowedList {
  readonly #group: string | undefined
  readonly #shape: RowShape
  /** The ids of the entries that have been handed out. */
  readonly #ids = new Set<string>()
  /** Those of them that cannot be rows, and why. */
  readonly #misfits = new Map<string, StoreError>()
  #given: Shown = unknownEntries
  #latest: Shown = unknownEntries
  #changes: Iterator<RowChange, undefined> | undefined
  #unsubscribe: (() => void) | undefined

  constructor(group: string | undefined, shape: RowShape) {
    this.#group = group
    this.#shape = shape
  }

  /** The state whose changes have all been handed out. */
  get given(): Shown {
    return this.#given
  }

  get isFollowed(): boolean {
    return this.#unsubscribe !== undefined
  }

  get errors(): readonly RowError[] {
    const group = this.#group
    return [
      ...errorsOf(group, this.#given),
      ...Array.from(this.#misfits, ([id, error]) => ({ group, id, error }))
    ]
  }

  follow(live: Live<Shown>, changed: () => void): void {
    this.#unsubscribe = live.subscribe(shown => {
      this.#latest = shown
      changed()
    })
  }

  /** Ends the watch. The changes that follow delete all rows. */
  leave(): void {
    this.#unsubscribe?.()
    this.#unsubscribe = undefined
    this.#latest = unknownEntries
  }

  /**
   * `undefined` when there is none. States that came while an earlier one was handed out are
   * skipped, so nothing queues up.
   */
  nextChange(): RowChange | undefined {
    while (this.#changes !== undefined || this.#given !== this.#latest) {
      this.#changes ??= this.#changesUpTo(this.#latest)
      const { value } = this.#changes.next()
      if (value !== undefined) return value
      this.#changes = undefined
    }
    return undefined
  }

  /**
   * Both arrays are in the order of their ids, and an entry that has not changed is the same object
   * in both.
   */
  *#changesUpTo(shown: Shown): Generator<RowChange, undefined> {
    const before = this.#given.entries
    const now = shown.entries
    for (let [at, to] = [0, 0]; at < before.length || to < now.length;) {
      const old = before[at]
      const entry = now[to]
      if (old === entry) {
        const same = sameCount(before, at, now, to)
        at += same
        to += same
      } else if (old?.id === entry?.id) {
        yield* this.#set(entry as Entry<unknown>)
        at++
        to++
      } else if (entry !== undefined && !this.#ids.has(entry.id)) {
        yield* this.#set(entry)
        to++
      } else {
        yield* this.#delete((old as Entry<unknown>).id)
        at++
      }
    }
    this.#given = shown
    return undefined
  }

  #set(entry: Entry<unknown>): readonly RowChange[] {
    const { id } = entry
    const wasRow = this.#ids.has(id) && !this.#misfits.delete(id)
    this.#ids.add(id)
    const misfit = this.#shape.misfit(entry.value)
    if (misfit === undefined)
      return [{ type: wasRow ? 'update' : 'insert', value: this.#shape.rowOf(this.#group, entry) }]
    this.#misfits.set(id, misfit)
    return wasRow ? [{ type: 'delete', key: this.#shape.key(this.#group, id) }] : []
  }

  #delete(id: string): readonly RowChange[] {
    this.#ids.delete(id)
    return this.#misfits.delete(id)
      ? []
      : [{ type: 'delete', key: this.#shape.key(this.#group, id) }]
  }
}

export function errorsOf(
  group: string | undefined,
  { error, unreadable }: Shown
): readonly RowError[] {
  return [
    ...(error === undefined ? [] : [{ group, id: undefined, error }]),
    ...unreadable.map(each => ({ group, ...each }))
  ]
}

/**
 * How many entries are the same objects from these indexes on. A plain loop passes 100,000 of them
 * in a fraction of a millisecond.
 */
function sameCount(
  before: Shown['entries'],
  at: number,
  now: Shown['entries'],
  to: number
): number {
  let count = 0
  while (at + count < before.length && before[at + count] === now[to + count]) count++
  return count
}

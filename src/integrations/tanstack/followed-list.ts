/**
 * Follows one live list of a dynamesh collection for `sync-run.ts`, and turns its states into row
 * changes. It diffs the state that TanStack DB has (`delivered`) against the list's latest one. The
 * caller pulls the changes one by one.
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
  readonly #scope: string | undefined
  readonly #shape: RowShape
  /**
   * The ids of the entries that have been processed. TanStack DB has a row for each of them, except
   * for those in `#shapeErrors`.
   */
  readonly #ids = new Set<string>()
  /** Those entries of `#ids` whose values do not fit the shape of a row, and why. */
  readonly #shapeErrors = new Map<string, StoreError>()
  #delivered: Shown = unknownEntries
  #latest: Shown = unknownEntries
  #changes: Iterator<RowChange, undefined> | undefined
  #unsubscribe: (() => void) | undefined

  constructor(scope: string | undefined, shape: RowShape) {
    this.#scope = scope
    this.#shape = shape
  }

  /** The state whose changes have all been handed out. */
  get delivered(): Shown {
    return this.#delivered
  }

  get isFollowed(): boolean {
    return this.#unsubscribe !== undefined
  }

  get errors(): readonly RowError[] {
    const scope = this.#scope
    return [
      ...errorsOf(scope, this.#delivered),
      ...Array.from(this.#shapeErrors, ([id, error]) => ({ group: scope, id, error }))
    ]
  }

  follow(live: Live<Shown>, changed: () => void): void {
    this.#unsubscribe = live.subscribe(shown => {
      this.#latest = shown
      changed()
    })
  }

  /** Ends the watch. The changes that follow delete all rows. */
  unfollow(): void {
    this.#unsubscribe?.()
    this.#unsubscribe = undefined
    this.#latest = unknownEntries
  }

  /**
   * Returns the next change, or `undefined` if there is none. If the list changes several times
   * while the caller is still pulling the changes of one diff, the next diff goes straight to the
   * latest state. So states never queue up.
   */
  nextChange(): RowChange | undefined {
    while (this.#changes !== undefined || this.#delivered !== this.#latest) {
      this.#changes ??= this.#changesUpTo(this.#latest)
      const { value } = this.#changes.next()
      if (value !== undefined) return value
      this.#changes = undefined
    }
    return undefined
  }

  /**
   * Diffs the delivered entries against `shown`. Both arrays are in the order of their ids, and an
   * entry that has not changed is the same object in both.
   */
  *#changesUpTo(shown: Shown): Generator<RowChange, undefined> {
    const before = this.#delivered.entries
    const now = shown.entries
    for (let oldIndex = 0, newIndex = 0; oldIndex < before.length || newIndex < now.length;) {
      const old = before[oldIndex]
      const entry = now[newIndex]
      // The four cases are: unchanged entries, a changed entry, a new entry, and a deleted entry.
      // If the ids differ, `#ids` tells the last two apart. If it has `entry`'s id, that entry
      // comes later in the old array, so `old` has been deleted.
      if (old === entry) {
        const same = sameCount(before, oldIndex, now, newIndex)
        oldIndex += same
        newIndex += same
      } else if (old?.id === entry?.id) {
        yield* this.#set(entry as Entry<unknown>)
        oldIndex++
        newIndex++
      } else if (entry !== undefined && !this.#ids.has(entry.id)) {
        yield* this.#set(entry)
        newIndex++
      } else {
        yield* this.#delete((old as Entry<unknown>).id)
        oldIndex++
      }
    }
    this.#delivered = shown
    return undefined
  }

  #set(entry: Entry<unknown>): readonly RowChange[] {
    const { id } = entry
    const hadShapeError = this.#shapeErrors.delete(id)
    const wasRow = this.#ids.has(id) && !hadShapeError
    this.#ids.add(id)
    const shapeError = this.#shape.shapeError(entry.value)
    if (shapeError === undefined)
      return [{ type: wasRow ? 'update' : 'insert', value: this.#shape.rowOf(this.#scope, entry) }]
    this.#shapeErrors.set(id, shapeError)
    return wasRow ? [{ type: 'delete', key: this.#shape.key(this.#scope, id) }] : []
  }

  #delete(id: string): readonly RowChange[] {
    this.#ids.delete(id)
    const wasRow = !this.#shapeErrors.delete(id)
    return wasRow ? [{ type: 'delete', key: this.#shape.key(this.#scope, id) }] : []
  }
}

export function errorsOf(
  scope: string | undefined,
  { error, unreadable }: Shown
): readonly RowError[] {
  return [
    ...(error === undefined ? [] : [{ group: scope, id: undefined, error }]),
    ...unreadable.map(entry => ({ group: scope, ...entry }))
  ]
}

/**
 * How many entries are the same objects from these indexes on. A plain loop passes 100,000 of them
 * in a fraction of a millisecond.
 */
function sameCount(
  before: Shown['entries'],
  oldIndex: number,
  now: Shown['entries'],
  newIndex: number
): number {
  let count = 0
  while (oldIndex + count < before.length && before[oldIndex + count] === now[newIndex + count])
    count++
  return count
}

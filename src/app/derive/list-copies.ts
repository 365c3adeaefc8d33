/** The copies of a collection's groups, which come and go with the entries that name them. */
import { ListCopy, type CopyParts, type unreadable } from './list-copy.ts'
import type { Groups, Lists } from './types.ts'

/** The name that stands for the collection's own list. */
export const ownList = ''

export interface CopyEvents {
  /** These entries of a group may have changed, or its copy has become current. */
  changed(group: string, ids: readonly string[]): void
  /** The groups have changed, or their names have become current. */
  named(): void
}

export class ListCopies<Value, Group> {
  readonly all: Map<string, ListCopy<Value>> = new Map()
  readonly #parts: CopyParts
  readonly #lists: Lists<Value>
  readonly #events: CopyEvents
  readonly #names: ListCopy<Group> | undefined

  constructor(
    parts: CopyParts,
    lists: Lists<Value>,
    groups: Groups<Group> | undefined,
    events: CopyEvents
  ) {
    this.#parts = parts
    this.#lists = lists
    this.#events = events
    if (groups !== undefined && 'changes' in groups)
      this.#names = new ListCopy(parts, groups, names => this.#renamed(names))
    else for (const group of groups ?? [ownList]) this.#open(group)
  }

  get copies(): readonly ListCopy<unknown>[] {
    return [...this.all.values(), ...(this.#names === undefined ? [] : [this.#names])]
  }

  listOf(group: string): Lists<Value> {
    return group === ownList ? this.#lists : this.#lists.in(group)
  }

  /** The entry that names a group. */
  entryOf(group: string): Group | typeof unreadable | undefined {
    return this.#names?.values.get(group)
  }

  /** The copies that say what a group has. A group that is not named has nothing. */
  copiesOf(group: string): readonly ListCopy<unknown>[] {
    return [this.#names, this.all.get(group)].filter(copy => copy !== undefined)
  }

  #open(group: string): void {
    if (this.all.has(group)) return
    const changed = (ids: readonly string[]): void => this.#events.changed(group, ids)
    this.all.set(group, new ListCopy(this.#parts, this.listOf(group), changed))
  }

  #renamed(groups: readonly string[]): void {
    const held = new Map(groups.map(group => [group, this.all.get(group)]))
    for (const [group, copy] of held) {
      if (this.#names?.values.has(group) === true) this.#open(group)
      else {
        copy?.stop()
        this.all.delete(group)
      }
    }
    // Only now, or a group that is not open yet would count as empty, and lose its rows.
    for (const [group, copy] of held) this.#events.changed(group, [...(copy?.values.keys() ?? [])])
    this.#events.named()
  }
}

/**
 * Lets a counter that is put back count once. Ada deletes "3 milk" and taps "Undo", while Ben ticks
 * the milk off. His edit wins over her delete, and brings the old count back. If her put counted 3
 * anew, the merge would have 6.
 *
 * So a page or process remembers the counts that it has removed, with an entry or with a map's key.
 * When it creates that counter again with the same sum, the counter gets these counts back, and a
 * merge has each of them once. Nothing else of the old value returns.
 */
import { RecentMap } from '../../../core/containers/recent-map.ts'
import { removedCountersMax } from '../../../core/limits.ts'
import type { DotNode, Dotted } from '../../api/data-types.ts'
import { originOf } from './actors.ts'
import { childOf, isEntry, leafOf, sumOf, withEachChild, type DotStore } from './dot-store.ts'

type EntryKey = string | readonly [list: string, id: string]

type Counts = readonly Dotted[]

export class RemovedCounts {
  /**
   * By list, id and the path of the counter. The latest of each id is also there without a list,
   * for a card that is moved to another list.
   */
  readonly #counts = new RecentMap<string, Counts>(2 * removedCountersMax)

  /** This node of an entry is being removed. */
  note(entry: EntryKey, node: DotNode, path: readonly string[] = []): void {
    for (const [name, child] of node.children) {
      if (isFieldOrKey(name)) this.note(entry, child, [...path, name])
      else if (name === '#')
        for (const key of keysOf(entry, path)) this.#counts.set(key, child.values)
    }
  }

  /**
   * Notes what an edit has removed of `before`, and gives the counters that it has put back their
   * counts.
   */
  follow(entry: EntryKey, before: DotNode | undefined, after: DotStore, isPut: boolean): DotStore {
    const seen = new Map(after.seen)
    const putBack = ({ values: [own] }: DotNode, path: readonly string[]): DotNode | undefined => {
      const counts = own && this.#find(entry, path, own, isPut)
      if (own === undefined || counts === undefined) return undefined
      // An actor is retired only if it is listed. With 0 the value has seen none of its edits, so
      // it removes no element that this actor has added.
      for (const [actor] of counts)
        if (!seen.has(actor) && originOf(actor) !== undefined) seen.set(actor, 0)
      const rest = Number(own[3]) - sumOf(counts)
      return leafOf(...counts, [own[0], own[1], own[2], JSON.stringify(rest)])
    }
    const visit = (old: DotNode | undefined, node: DotNode, path: readonly string[]): DotNode => {
      if (old === node) return node
      // A map that loses its last key goes from the tree with its field.
      for (const [name, child] of old?.children ?? [])
        if (isFieldOrKey(name) && !node.children.has(name)) this.note(entry, child, [...path, name])
      return withEachChild(node, (child, name) => {
        if (name === '#' && old === undefined) return putBack(child, path) ?? child
        if (!isFieldOrKey(name)) return child
        const oldChild = isEntry(name) ? old?.children.get(name) : old && childOf(old, name)
        return visit(oldChild, child, [...path, name])
      })
    }
    const root = visit(before, after.root, [])
    return root === after.root ? after : { ...after, seen, root }
  }

  /**
   * A put may also have raised the count, or come from another list. A lower count is a reset, and
   * begins anew: if two devices each took the old count away, the merge would be below zero.
   */
  #find(
    entry: EntryKey,
    path: readonly string[],
    [actor, , , amount]: Dotted,
    isPut: boolean
  ): Counts | undefined {
    // A put may be made several times. An update is made once, and a later one is no undo.
    const [here, anywhere] = keysOf(entry, path).map(key =>
      isPut ? this.#counts.get(key) : this.#counts.take(key)
    )
    const ratioOf = (counts: Counts = []): number =>
      counts.some(([other]) => other === actor) ? 0 : Number(amount) / (sumOf(counts) || NaN)
    if (ratioOf(here) === 1) return here
    if (!isPut) return undefined
    if (ratioOf(anywhere) === 1) return anywhere
    return ratioOf(here) > 1 ? here : undefined
  }
}

function keysOf(entry: EntryKey, path: readonly string[]): readonly string[] {
  const [list, id] = typeof entry === 'string' ? [entry, ''] : entry
  const anywhere = JSON.stringify([id, ...path])
  return [anywhere + list, anywhere]
}

function isFieldOrKey(name: string): boolean {
  return name.startsWith('.') || isEntry(name)
}

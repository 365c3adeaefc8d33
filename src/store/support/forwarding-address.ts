/**
 * Reads the value of a *forwarding address*. If Ada moves a task to another list, she leaves such
 * an address at the old place, so that Ben's concurrent edit can follow the task
 * (`dynamo/core/move-traces.ts`).
 *
 * The value is the JSON of the places to which entries of that id have moved, the latest first. It
 * is only a hint, because anybody who may write the entry may write its address too. So a reader
 * checks the entry that it finds there, whose own data says whether it is the moved one.
 */
import { forwardingPlacesMax } from '../../dynamo/core/limits.ts'

/** The place of an entry. */
export type EntryPath = readonly [list: string, id: string]

export function isEntryPath(given: unknown): given is EntryPath {
  return Array.isArray(given) && given.length === 2 && given.every(part => typeof part === 'string')
}

/**
 * Returns the places in `first`, followed by those that the address's concurrent values
 * (`siblings`) list, the latest first and without repeats. A malformed value is ignored.
 */
export function placesIn(
  siblings: readonly { readonly text: string | undefined; readonly hybridTime: number }[],
  ...first: readonly EntryPath[]
): readonly EntryPath[] {
  const named = siblings
    .toSorted((a, b) => b.hybridTime - a.hybridTime)
    .flatMap(({ text }) => {
      try {
        return (JSON.parse(text ?? '') as readonly unknown[]).filter(isEntryPath)
      } catch {
        return []
      }
    })
  const distinct = new Map([...first, ...named].map(place => [JSON.stringify(place), place]))
  return [...distinct.values()].slice(0, forwardingPlacesMax)
}

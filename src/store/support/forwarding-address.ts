/**
 * The value of a forwarding address (`dynamo/core/move-traces.ts`): the JSON of the places to which
 * entries of its id have moved, the latest first. It is only a hint, because anybody who may write
 * the entry may write it. The entries themselves say whether they belong together.
 */
import { forwardingPlacesMax } from '../../dynamo/core/limits.ts'

/** The place of an entry. */
export type EntryPath = readonly [list: string, id: string]

export function isEntryPath(given: unknown): given is EntryPath {
  return Array.isArray(given) && given.length === 2 && given.every(part => typeof part === 'string')
}

/** `first`, and then the places that these siblings name. */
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

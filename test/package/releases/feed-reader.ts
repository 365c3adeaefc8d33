/** A back end that keeps a copy of a list, by the three rules of `docs/guides/data.md`. */
import type { Peer } from '../../../src/entry/nodejs.ts'
import type { FollowedList } from '../../setup/releases/fixtures.ts'

/** Reads on from what was `saved`, until the copy is current. */
export async function caughtUp(
  peer: Peer,
  list: string,
  saved?: FollowedList
): Promise<FollowedList & { readonly wasReset: boolean }> {
  const copy = new Map(Object.entries(saved?.copy ?? {}))
  let wasReset = false
  for await (const { changes, cursor, reset, isCurrent } of peer.changes(list, {
    cursor: saved?.cursor
  })) {
    if (reset) copy.clear()
    wasReset ||= reset
    for (const { itemText = '', texts } of changes)
      if (texts.length === 0) copy.delete(itemText)
      else copy.set(itemText, texts.join())
    if (isCurrent) return { cursor, copy: Object.fromEntries(copy), wasReset }
  }
  throw new Error(`the feed of ${list} has ended before it was current`)
}

/** Deletes all items of a list, by a peer's public calls. Each delete has the context of its read, so a write that the read did not see stays. */
import type { ClearCollectionOptions, ClearOptions, ClearResult } from '../api/clearing.ts'
import type { KeyPart } from '../api/keys.ts'
import type { Peer } from '../api/peer.ts'
import { OptionReader } from '../input/option-reader.ts'

/** Items that are read, and then deleted together. */
const pageItems = 256

export async function deleteList(peer: Peer, list: KeyPart, options: ClearOptions | undefined): Promise<ClearResult> {
  new OptionReader('deleteList options', options, ['w', 'timeoutMs', 'signal']).finish()
  const { timeoutMs, signal } = options ?? {}
  const pages: ClearResult[] = []
  let next: Uint8Array | undefined
  do {
    const page = await peer.range(list, { from: next, limit: pageItems, timeoutMs, signal })
    const deletes = page.entries.map(({ item, context }) => peer.delete([list, item], context, options))
    // All deletes of the page end before an error is thrown, so that nothing goes on behind the caller's back.
    await Promise.allSettled(deletes)
    pages.push({ deleted: (await Promise.all(deletes)).filter(({ existed }) => existed).length, from: page.from })
    next = page.next
  } while (next !== undefined)
  return sumOf(pages)
}

/** Deletes a collection's own entries, and those of the groups that `options` names. `listOf` gives the list of a group. */
export async function clearCollection(
  peer: Peer,
  list: string,
  listOf: (group: string) => string,
  options: ClearCollectionOptions | undefined
): Promise<ClearResult> {
  const reader = new OptionReader('clear options', options, ['groups', 'w', 'timeoutMs', 'signal'])
  if (!Array.isArray(reader.get('groups') ?? [])) reader.problem('ERR_OPTIONS', 'groups must be an array of names')
  reader.finish()
  const { groups, ...request } = options ?? {}
  const lists: ClearResult[] = []
  for (const each of [list, ...(groups ?? []).map(listOf)]) lists.push(await deleteList(peer, each, request))
  return sumOf(lists)
}

function sumOf(parts: readonly ClearResult[]): ClearResult {
  const deleted = parts.reduce((sum, part) => sum + part.deleted, 0)
  return { deleted, from: parts.some(({ from }) => from === 'kept') ? 'kept' : 'owners' }
}

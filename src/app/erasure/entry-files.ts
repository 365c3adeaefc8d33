/**
 * Finds the files that go with an erased entry. An entry has only *references* to its files: in its
 * value, in the values that have lost a conflict, and in its history.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { isLogName } from '../../dynamo/core/document-log.ts'
import type { EntryPath } from '../../dynamo/core/move-traces.ts'
import { groupOf, nameOf, referencesIn } from '../../files/reference.ts'
import type { Collection } from '../../store/api/collections.ts'
import type { Peer } from '../../store/api/peer.ts'
import { hooksOf, type PeerHooks } from '../../store/extension/hooks.ts'
import { textOf, utf8 } from '../../store/support/text.ts'
import { majorityOf } from '../agree/paxos.ts'
import type { FilesHandler } from '../files/server/handler.ts'
import { boundsOf, historyRecordsOf } from '../history/stored.ts'
import type { NamesUnder } from '../members/erasing.ts'
import { forEachIn } from './list-items.ts'

interface FileHooks extends PeerHooks {
  /** The app's files, which `serveUsers` is given. */
  files?: Pick<FilesHandler, 'delete'> | undefined
}

export const fileHooksOf: (peer: Peer) => FileHooks = hooksOf

export type ErasedCollection = { readonly list: string } & Partial<Pick<Collection<unknown>, 'get'>>

/** Splits off a name's collection and its first scope, which is a team or a user. */
function ownerOf(name: string): { readonly root: string; readonly scope: string } {
  const [root = name, scope = ''] = /^[^:/]*(?::((?:\\.|[^:/])*))?/s.exec(name) ?? []
  return { root, scope }
}

/**
 * Deletes the files that the entry `id` names. `places` has its place, and those that it has moved
 * from. Two kinds of file stay:
 * - A file of another team or user. Whoever may write an entry can put any reference into it, so
 *   Ben could otherwise have Ada's files deleted.
 * - A file that another entry names too, such as a logo that all customers of one firm share.
 */
export async function eraseFiles(
  namesUnder: NamesUnder,
  peer: Peer,
  { collection, id }: { readonly collection: ErasedCollection; readonly id: string },
  places: readonly EntryPath[]
): Promise<void> {
  const { files } = fileHooksOf(peer)
  if (files === undefined) return
  const { read } = majorityOf(peer)
  const { value, conflicts } = (await collection.get?.(id, read)) ?? {}
  const named = new Set([...referencesIn([value, conflicts])].map(({ path }) => path))
  for (const [list, idThere] of places) {
    const history = historyRecordsOf(peer, list).list
    await forEachIn(peer, history, boundsOf(list, idThere), async ({ texts }) => {
      const records = texts.map((text = 'null'): unknown => JSON.parse(text))
      for (const { path } of referencesIn(records)) named.add(path)
    })
  }

  const own = ownerOf(collection.list)
  const ownerOfFile = (path: string) => ownerOf(nameOf(groupOf(path)) ?? '')
  const isOwn = (path: string): boolean =>
    own.scope === '' ? ownerOfFile(path).root === own.root : ownerOfFile(path).scope === own.scope
  const unused = new Set([...named].filter(isOwn))
  if (unused.size === 0) return

  // Other entries are searched in the entry's collection, and in those that the files were added
  // to. Their types are unknown here, so their bytes are searched for the paths.
  const { signal } = new AbortController()
  for (const root of new Set([own.root, ...[...unused].map(path => ownerOfFile(path).root)]))
    for await (const bytes of namesUnder(peer, 'lists', utf8(root), signal)) {
      const list = textOf(bytes) ?? ''
      if (list === '' || (isLogName(list) && list.startsWith(`${collection.list}/${id}:@`)))
        continue
      await forEachIn(peer, list, {}, async ({ itemText, values }) => {
        if (list === collection.list && itemText === id) return
        for (const stored of values.map(each => toMapKey(each)))
          for (const path of unused) if (stored.includes(path)) unused.delete(path)
      })
    }
  for (const path of unused) await files.delete({ path })
}

/** The data of one list, and its edits. Concurrent edits merge field by field. */
import { counter, flag, map, record, register, text, type Peer, type ValueOf } from 'dynamesh'
import type { FileReference } from 'dynamesh/groups/files'
import { neededFilesOf } from 'dynamesh/indexes'

export type Photo = { readonly full: FileReference; readonly thumbnail: FileReference }

/** Each photo has an id, so if two friends each attach one, both stay. */
const photos = map(register<Photo | null>(null))

/**
 * `amount` is a counter, so if two friends each add one, both count. `addedBy` is a peer id, which
 * `personOf` turns into a person.
 */
const item = record({ title: text(), isDone: flag(), amount: counter(), addedBy: text(), photos })
const setting = text()

export type Item = ValueOf<typeof item>

export const itemsOf = (peer: Peer) => peer.collection('items', { of: item })
export const settingsOf = (peer: Peer) => peer.collection('settings', { of: setting })

/** Entries are sorted by id, so these stay in the order in which they were added. */
const newId = () => `${new Date().toISOString()} ${crypto.randomUUID()}`

export const photosOf = (of: Pick<Item, 'photos'>) =>
  Object.values(of.photos).filter(photo => photo !== null)
export const filesOf = (of: Item) =>
  photosOf(of).flatMap(({ full, thumbnail }) => [full, thumbnail])

/** The relay deletes the files that no item and no history has. If you store others, add them here. */
export const neededFiles = (peer: Peer) => neededFilesOf(itemsOf(peer), filesOf)

/** What a search looks at. If you change it, give `useSearch` a higher `version`. */
export const searchedTextOf = ({ title }: Item) => title

/** How long the history and the bin keep a change, and its photos. */
export const keptDays = 30

/** The app edits through `keptItemsOf` in `groups.ts`, so that each edit is in the history. */
type Items = Pick<ReturnType<typeof itemsOf>, 'peer' | 'put' | 'update' | 'delete'>

export async function addItem(items: Items, title: string): Promise<string> {
  const id = newId()
  await items.put(id, { title, isDone: false, amount: 1, addedBy: items.peer.peerId, photos: {} })
  return id
}

export function editItem(items: Items, id: string, change: (old: Item) => Partial<Item>) {
  return items.update(id, old => old && { ...old, ...change(old) })
}

export function attachPhoto(items: Items, id: string, photo: Photo) {
  const photoId = newId()
  return editItem(items, id, old => ({ photos: { ...old.photos, [photoId]: photo } }))
}

export function removePhoto(items: Items, id: string, { full }: Photo) {
  return editItem(items, id, old => ({
    photos: Object.fromEntries(
      Object.entries(old.photos).filter(([, photo]) => photo?.full.path !== full.path)
    )
  }))
}

export function removeItems(items: Items, ids: readonly string[]) {
  return Promise.all(ids.map(id => items.delete(id)))
}

export function renameList(peer: Peer, name: string) {
  return settingsOf(peer).put('name', name)
}

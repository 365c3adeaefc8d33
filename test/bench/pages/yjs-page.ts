/** A map of maps, so that fields merge one by one as they do in the other contenders. */
import { IndexeddbPersistence } from 'y-indexeddb'
import { WebsocketProvider } from 'y-websocket'
import * as Y from 'yjs'
import { draw, offer, settings } from './screen.ts'
import type { Item } from './workload.ts'

const doc = new Y.Doc()
const items = doc.getMap<Y.Map<unknown>>('items')
items.observe(() => {
  const ids = [...items.keys()].sort()
  draw(ids.length, at => items.get(ids[at] ?? '')?.get('title') as string)
})
// It connects once the disk has been read, and so fetches only what it lacks.
new IndexeddbPersistence('bench', doc).once(
  'synced',
  () => new WebsocketProvider(settings.address, 'bench', doc)
)
offer({
  all: () => Object.entries<Item>(items.toJSON()),
  add: pairs =>
    doc.transact(() => {
      for (const [id, item] of pairs) items.set(id, new Y.Map(Object.entries(item)))
    })
})

/** A mergeable store with its persister for IndexedDB and its synchronizer. */
import { createMergeableStore } from 'tinybase'
import { createIndexedDbPersister } from 'tinybase/persisters/persister-indexed-db'
import { createWsSynchronizer } from 'tinybase/synchronizers/synchronizer-ws-client'
import { draw, offer, settings } from './screen.ts'
import type { Pair } from './workload.ts'

/** The default of a second is too short for a long list. */
const timeoutSeconds = 120

const store = createMergeableStore()
store.addRowIdsListener('items', () => {
  const ids = store.getRowIds('items').sort()
  draw(ids.length, at => store.getCell('items', ids[at] ?? '', 'title') as string)
})
offer({
  all: () => Object.entries(store.getTable('items')) as unknown as Pair[],
  add: pairs =>
    store.transaction(() => {
      for (const [id, item] of pairs) store.setRow('items', id, { ...item })
    })
})

async function start(): Promise<void> {
  const persister = await createIndexedDbPersister(store, 'bench').load()
  await persister.startAutoSave()
  const socket = new WebSocket(`${settings.address}/bench`)
  await (await createWsSynchronizer(store, socket, timeoutSeconds)).startSync()
}

// Offline, the socket does not open.
start().catch(() => undefined)

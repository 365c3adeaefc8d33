/** The script of the page in `device.ts`: one peer, and what a test may ask of it. Arguments and answers are plain JSON. */
import type { GetOptions, Peer, PeerOptions } from '../../../src/entry/public.ts'
import { dumpDatabases, loadDatabases } from './database-dump.ts'
import { collectionOf, lossesOf, writeOn, type Library, type Store, type StoredCollection, type StoredData } from './stored-data.ts'

export type DeviceCalls = ReturnType<typeof deviceCalls>

export function deviceCalls(library: Library & { createPeer(options: PeerOptions): Promise<Peer> }) {
  let started: Store | undefined
  let watched: readonly string[] | undefined
  const store = (): Store => {
    if (started === undefined) throw new Error('the page has no peer')
    return started
  }
  return {
    loadDatabases,
    dumpDatabases,
    /** Answers the peer id. */
    start: async (options: PeerOptions): Promise<string> => {
      started = { library, peer: await library.createPeer(options) }
      return started.peer.peerId
    },
    stop: () => store().peer.stop(),
    join: (addresses: readonly string[]) => store().peer.join(addresses),
    cutNetwork: (isCut: boolean) => store().peer.cutNetwork(isCut),
    metrics: () => store().peer.metrics(),
    losses: (data: StoredData, options: GetOptions = {}) => lossesOf(store(), data, options),
    writeOn: (data: StoredData) => writeOn(store(), data),
    put: async (key: string, value: string, options: { readonly w?: number } = {}): Promise<void> => {
      await store().peer.put(key, null, value, options)
    },
    /** Watches a list from now on. `watched` answers its latest items, as `item=value`. */
    watchList: (list: string): void => {
      const watch = async (): Promise<void> => {
        for await (const { entries } of store().peer.watchRange(list))
          watched = entries.map(({ itemText, texts }) => `${itemText}=${texts.join()}`)
      }
      void watch()
    },
    watched: () => watched,
    /** Adds 1 to an entry of a collection of counters, in each of `times` writes. */
    count: async (counters: StoredCollection, id: string, times: number): Promise<void> => {
      for (let turn = 0; turn < times; turn++) await collectionOf<number>(store(), counters).update(id, count => (count ?? 0) + 1)
    }
  }
}

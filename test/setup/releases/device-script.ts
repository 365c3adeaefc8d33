/**
 * The script of the page in `device.ts`: one peer, and what a test may ask of it. Arguments and
 * answers are plain JSON.
 */
import type {
  GetOptions,
  LiveEntries,
  Peer,
  PeerOptions,
  PutOptions
} from '../../../src/entry/public.ts'
import { dumpDatabases, loadDatabases } from './database-dump.ts'
import {
  collectionOf,
  lossesOf,
  writeOn,
  type Library,
  type Store,
  type StoredCollection,
  type StoredData
} from './stored-data.ts'

export type DeviceCalls = ReturnType<typeof deviceCalls>

/** Stands for the route of an app that issues tickets. */
export type TicketRoute = (peerId: string) => string | Promise<string>

export function deviceCalls(
  library: Library & { createPeer(options: PeerOptions): Promise<Peer> },
  ticketFor?: TicketRoute
) {
  let started: Store | undefined
  let watched: readonly string[] | undefined
  let shown: LiveEntries<unknown> | undefined
  const store = (): Store => {
    if (started === undefined) throw new Error('the page has no peer')
    return started
  }
  return {
    loadDatabases,
    dumpDatabases,
    /** Answers the peer id. */
    start: async (options: PeerOptions): Promise<string> => {
      const access: Pick<PeerOptions, 'ticket'> =
        ticketFor === undefined ? {} : { ticket: ({ peerId }) => ticketFor(peerId) }
      started = { library, peer: await library.createPeer({ ...options, ...access }) }
      return started.peer.peerId
    },
    stop: () => store().peer.stop(),
    join: (addresses: readonly string[]) => store().peer.join(addresses),
    cutNetwork: (isCut: boolean) => store().peer.cutNetwork(isCut),
    renewTicket: () => store().peer.renewTicket(),
    /** Each write that no server has, in the form that the fixtures have. */
    outbox: async () =>
      (await store().peer.outbox()).map(({ id, state, list = '', item, madeAt }) => ({
        id,
        state,
        name: `${list}/${item}`,
        madeAt
      })),
    /** Why each refused write was refused. */
    refusals: (): Promise<readonly string[]> =>
      new Promise(resolve => {
        store()
          .peer.refused()
          .subscribe(
            writes =>
              writes.length > 0 &&
              resolve(writes.map(({ list, item, error }) => `${list}/${item} ${error.code}`))
          )
      }),
    metrics: () => store().peer.metrics(),
    losses: (data: StoredData, options: GetOptions = {}) => lossesOf(store(), data, options),
    writeOn: (data: StoredData) => writeOn(store(), data),
    put: async (key: string, value: string, options: PutOptions = {}): Promise<void> => {
      await store().peer.put(key, null, value, options)
    },
    /** Replaces what the key has. `null` deletes it. */
    replace: async (key: string, value: string | null): Promise<void> => {
      const { context } = await store().peer.get(key)
      await (value === null
        ? store().peer.delete(key, context)
        : store().peer.put(key, context, value))
    },
    /** Gives each entry that `stored` names its value. `null` deletes the entry. */
    edit: async (stored: StoredCollection): Promise<void> => {
      const collection = collectionOf(store(), stored)
      for (const [id, value] of Object.entries(stored.entries))
        await (value === null ? collection.delete(id) : collection.update(id, () => value))
    },
    /** Follows a collection from now on, as a screen does. `shown` answers what that screen has. */
    show: (stored: StoredCollection): void => {
      collectionOf(store(), stored)
        .live()
        .subscribe(latest => (shown = latest))
    },
    shown: () => ({
      from: shown?.isKnown === true ? shown.from : 'nowhere',
      isWhole: shown?.isWhole,
      entries: Object.fromEntries(shown?.entries.map(({ id, value }) => [id, value]) ?? [])
    }),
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
    count: async (
      counters: StoredCollection,
      id: string,
      times: number,
      options: { readonly requestId?: string } = {}
    ): Promise<void> => {
      for (let turn = 0; turn < times; turn++)
        await collectionOf<number>(store(), counters).update(id, count => (count ?? 0) + 1, options)
    }
  }
}

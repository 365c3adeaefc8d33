/** Peers under Node.js on the folders of a release. */
import { join } from 'node:path'
import { Doc } from 'yjs'
import { DynameshLevel } from '../../../src/entry/level.ts'
import * as library from '../../../src/entry/nodejs.ts'
import type { Collection, GetOptions, Peer, PeerOptions } from '../../../src/entry/nodejs.ts'
import { inColumns, place, type Place } from '../../../src/entry/order.ts'
import { syncDoc } from '../../../src/entry/yjs.ts'
import { poll } from '../poll.ts'
import type { Release } from './fixtures.ts'
import { described, failuresOf, lossesOf, type Probe, type StoredData } from './stored-data.ts'

export const loopback: readonly string[] = ['/ip4/127.0.0.1/tcp/0', '/ip4/127.0.0.1/tcp/0/ws']

export const hintsOf = (peer: Peer): number =>
  peer.status().hints.reduce((sum, { count }) => sum + count, 0)

export async function stopAll(peers: readonly Peer[]): Promise<void> {
  await Promise.all(peers.map(peer => peer.stop()))
}

export async function keysOf(peer: Peer): Promise<readonly library.KeyInfo[]> {
  const keys: library.KeyInfo[] = []
  for await (const key of peer.keys()) keys.push(key)
  return keys
}

export function untilMet(peers: readonly Peer[]): Promise<void> {
  const isUp = ({ status, reachability }: library.MemberInfo): boolean =>
    status === 'up' && ['self', 'reachable'].includes(reachability)
  return poll('the peers meet', () =>
    peers.every(peer => peer.members().filter(isUp).length === peers.length)
  )
}

/**
 * Starts a peer on each folder in `copy`. The folders hold no addresses, so each peer joins those
 * before it.
 */
export async function startFolders(
  release: Release,
  copy: string,
  start: (options: PeerOptions) => Promise<Peer>
): Promise<readonly Peer[]> {
  const { options, folders } = release.expected
  const peers: Peer[] = []
  for (const name of Object.keys(folders)) {
    const addresses = peers.flatMap(peer => peer.status().addresses.slice(0, 1))
    peers.push(
      await start({ ...options, storage: join(copy, name), listen: loopback, join: addresses })
    )
  }
  await untilMet(peers)
  return peers
}

export interface Card {
  readonly title: string
  readonly place: Place
}

export function cardsOf(peer: Peer, name: string): Collection<Card> {
  return peer.collection(name, {
    of: library.record({ title: library.text(), place: place('open') })
  })
}

/** What the peer does not show of `data`. Unlike a page, it also reads what the bindings store. */
export async function serverLosses(
  peer: Peer,
  data: StoredData,
  options?: GetOptions
): Promise<readonly string[]> {
  const documents = (data.documents ?? []).map(({ key, content }) => ({
    name: `the Yjs document ${[key].flat().join('/')}`,
    expected: content,
    read: async () => {
      const doc = new Doc()
      const synced = syncDoc(peer, key, doc)
      await synced.loaded
      await synced.stop()
      return {
        text: await described(doc.getText('text').toJSON()),
        list: doc.getArray('list').toJSON(),
        map: doc.getMap('map').toJSON()
      }
    }
  }))
  const levels = (data.levels ?? []).map(({ list, entries }) => ({
    name: `the LevelDB database ${list}`,
    expected: entries,
    read: async () => {
      const database = new DynameshLevel(peer, list, { valueEncoding: 'json' })
      const all = await database.iterator().all()
      await database.close()
      return all
    }
  }))
  const orders = (data.orders ?? []).map(({ name, columns }) => ({
    name: `the order of the cards in ${name}`,
    expected: columns,
    read: async () => {
      const sorted = inColumns(
        (await cardsOf(peer, name).entries(options)).entries,
        Object.keys(columns)
      )
      return Object.fromEntries(
        [...sorted].map(([column, cards]) => [column, cards.map(({ id }) => id)])
      )
    }
  }))
  const bindings: readonly Probe[] = [...documents, ...levels, ...orders]
  return [
    ...(await lossesOf({ library, peer }, data, options)),
    ...(bindings.length === 0 ? [] : await failuresOf(bindings))
  ]
}

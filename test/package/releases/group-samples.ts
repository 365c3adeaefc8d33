/** Two full replicas that have met once. Each has since made edits that the other lacks. */
import { join } from 'node:path'
import { counter, createPeer, createSecret, type Peer } from '../../../src/entry/nodejs.ts'
import { startRelay } from '../../../src/entry/relay.ts'
import { poll } from '../../setup/poll.ts'
import type { Draft } from './draft.ts'

export interface SavedGroup {
  readonly options: {
    readonly cluster: string
    readonly secret: string
    readonly replicas: 'all'
    readonly durable: false
  }
  /** By folder. */
  readonly peerIds: Readonly<Record<string, string>>
  /** What both show when they have met again. */
  readonly merged: Readonly<Record<string, number>>
}

const stock = (peer: Peer) => peer.collection('stock', { of: counter() })

export async function stockOf(peer: Peer): Promise<Record<string, number | undefined>> {
  const counts: Record<string, number | undefined> = {}
  for (const id of await stock(peer).keys()) counts[id] = (await stock(peer).get(id)).value
  return counts
}

export async function saveGroup(draft: Draft): Promise<void> {
  const options = {
    cluster: 'friends',
    secret: createSecret(),
    replicas: 'all',
    durable: false
  } as const
  const relay = await startRelay({ port: 0 })
  const open = (name: string): Promise<Peer> =>
    createPeer({ ...options, storage: join(draft.scratch, name), listen: [], relays: [relay.url] })
  const [ada, ben] = [await open('ada'), await open('ben')]
  await stock(ada).put('tea', 1)
  await stock(ada).put('milk', 1)
  await poll('Ben has both entries', async () => (await stock(ben).keys()).length === 2)
  for (const peer of [ada, ben]) peer.cutNetwork(true)
  await stock(ada).update('tea', (count = 0) => count + 2)
  await stock(ben).update('tea', (count = 0) => count + 4)
  await stock(ada).delete('milk')
  await stock(ben).put('rice', 5)
  await Promise.all([ada.stop(), ben.stop(), relay.stop()])
  draft.pack('group.tar.gz', ['ada', 'ben'])
  draft.save('group.json', {
    options,
    peerIds: { ada: ada.peerId, ben: ben.peerId },
    merged: { tea: 7, rice: 5 }
  } satisfies SavedGroup)
}

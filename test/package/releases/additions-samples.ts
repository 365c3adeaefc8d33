/** Writes the folders that `additions.test.ts` opens. */
import { join } from 'node:path'
import {
  createKey,
  createPeer,
  createSecret,
  moveEntry,
  moveGroup,
  record,
  resolveConflicts,
  text,
  type Peer
} from '../../../src/entry/nodejs.ts'
import { startRelay } from '../../../src/entry/relay.ts'
import { eraseEntry } from '../../../src/entry/server.ts'
import { poll } from '../../setup/poll.ts'
import { loopback, stopAll } from '../../setup/releases/servers.ts'
import {
  codeExpiresAt,
  customersOf,
  deploy,
  epochsOf,
  newItemsOf,
  oldItemsOf,
  roomsOf,
  startClient,
  tagsOf,
  tasksOf,
  type Additions
} from './additions.ts'
import type { Draft } from './draft.ts'
import { startServer } from './team.ts'

/** The other samples of a release have an Ada and a Ben too. */
const folder = 'additions'

const rename = (peer: Peer, id: string, title: string) =>
  tasksOf(peer).update(id, old => old && { ...old, title })

/** Ada and Ben both have three conflicts. Since then each has made writes that the other lacks. */
async function saveFriends(
  { scratch }: Draft,
  group: Additions['group']
): Promise<Pick<Additions, 'peerIds' | 'renamedAt'>> {
  const relay = await startRelay({ port: 0 })
  const open = (name: string): Promise<Peer> =>
    createPeer({ ...group, storage: join(scratch, folder, name), listen: [], relays: [relay.url] })
  const both = [await open('ada'), await open('ben')] as const
  const [ada, ben] = both
  for (const id of ['renamed', 'dismissed', 'moved', 'code'])
    await tasksOf(ada).put(id, { title: 'Milk', hours: 1 })
  await tagsOf(ada).update('moved', () => ['cold'])
  await oldItemsOf(ada).put('tea', { shop: 'market' })
  await newItemsOf(ada).update('tea', old => old && { ...old, place: 'kiosk' })
  await poll('Ben has all', async () => (await tasksOf(ben).keys()).length === 4)
  await poll('Ben has the tags', async () => (await tagsOf(ben).keys()).length === 1)

  for (const peer of both) peer.cutNetwork(true)
  for (const id of ['renamed', 'dismissed']) await rename(ada, id, 'Soy milk')
  for (const id of ['renamed', 'dismissed']) await rename(ben, id, 'Oat milk')
  await roomsOf(ada).put('flat', { hall: 'Lobby' })
  await roomsOf(ben).put('flat', { hall: 'Hall' })
  for (const peer of both) peer.cutNetwork(false)
  const conflictsAt = async (peer: Peer, id: string) =>
    (await tasksOf(peer).get(id)).conflicts?.title
  for (const peer of both)
    for (const id of ['renamed', 'dismissed'])
      await poll('the conflict', async () => (await conflictsAt(peer, id)) !== undefined)
  await poll('the rooms', async () => (await roomsOf(ada).get('flat')).conflicts !== undefined)

  for (const peer of both) peer.cutNetwork(true)
  // This edit stores both titles in one value.
  await tasksOf(ada).update('renamed', old => old && { ...old, hours: 2 })
  const [conflict] = (await conflictsAt(ada, 'renamed')) ?? []
  await resolveConflicts(tasksOf(ada), 'dismissed', await conflictsAt(ada, 'dismissed'))
  await tasksOf(ben).delete('dismissed')
  await moveEntry(tasksOf(ada), 'moved', { to: tasksOf(ada).in('done') })
  await rename(ben, 'moved', 'Rice milk')
  await moveEntry(tagsOf(ada), 'moved', { to: tagsOf(ada).in('done') })
  await tagsOf(ben).update('moved', () => ['cold', 'fresh'])
  await tasksOf(ada).update('code', old => old && { ...old, hours: 2 }, {
    expiresAt: codeExpiresAt
  })
  await rename(ben, 'code', 'Door')
  await Promise.all([stopAll(both), relay.stop()])
  return {
    peerIds: { ada: ada.peerId, ben: ben.peerId },
    renamedAt: [conflict?.wallTimeMs, conflict?.shown.wallTimeMs]
  }
}

/** A newcomer who has met nobody, and a storage into which another of its device was merged. */
async function saveLoners(
  { scratch }: Draft,
  group: Additions['group']
): Promise<Additions['mergedEpochs']> {
  const optionsOf = (name: string) => ({
    ...group,
    storage: join(scratch, folder, name),
    listen: []
  })
  await using newcomer = await createPeer({ ...optionsOf('newcomer'), invited: true })
  await customersOf(newcomer).put('own', 'Cara')

  const oldLink = { ...optionsOf('old-link'), cluster: 'earlier' }
  const old = await createPeer(oldLink)
  await customersOf(old).put('own', 'Dan')
  const epochs = await epochsOf(old)
  await old.stop()
  await using merged = await createPeer(optionsOf('merged'))
  await moveGroup(oldLink, merged)
  return epochs
}

/**
 * The server has refused the client's edit of a moved task, which now waits for its redirect. The
 * client also has an unsent edit of a customer whom the server has erased.
 */
async function saveServerAndClient({ scratch }: Draft, key: string): Promise<void> {
  const more = { listen: loopback }
  await using server = await startServer(key, join(scratch, folder, 'server'), more)
  await deploy(server, record({ title: text(), colour: text() }))
  await tasksOf(server).put('moved', { title: 'Milk', hours: 1 })
  await customersOf(server).put('erased', 'Cara')
  const first = await startClient(key, join(scratch, folder, 'client'), server)
  await tasksOf(first).get('moved')
  first.cutNetwork(true)
  await rename(first, 'moved', 'Rice milk')
  await first.stop()
  await moveEntry(tasksOf(server), 'moved', { newId: 'home' })

  // This run does not open the tasks, and so cannot redirect the edit.
  await using client = await startClient(key, join(scratch, folder, 'client'), server)
  await poll('the refusal', () => client.refused().snapshot().length === 1)
  await customersOf(client).get('erased')
  client.cutNetwork(true)
  await customersOf(client).put('erased', 'Cara Lee')
  await eraseEntry(server, customersOf(server), 'erased')
}

export async function saveAdditions(draft: Draft): Promise<void> {
  const key = createKey()
  const secret = createSecret()
  const group = { cluster: 'friends', secret, replicas: 'all', durable: false } as const
  const friends = await saveFriends(draft, group)
  const mergedEpochs = await saveLoners(draft, group)
  await saveServerAndClient(draft, key)
  draft.pack('additions.tar.gz', [folder])
  const savedAtMs = Date.now()
  draft.save('additions.json', {
    savedAtMs,
    group,
    ...friends,
    mergedEpochs,
    key
  } satisfies Additions)
}

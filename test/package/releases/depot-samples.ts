/** Writes the app of `depot.ts`, and stops it in the middle of its work. */
import { join } from 'node:path'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { agree } from '../../../src/entry/agree.ts'
import { createKey, type Live } from '../../../src/entry/nodejs.ts'
import { poll } from '../../setup/poll.ts'
import {
  deriveLabels,
  filesIn,
  openDevice,
  partsOf,
  serveBookings,
  serveFiles,
  type Depot
} from './depot.ts'
import type { Draft } from './draft.ts'
import { startServer } from './team.ts'

const receipt = 'printed by the release'

export async function saveDepot(draft: Draft): Promise<void> {
  const key = createKey()
  await writePeers(key, draft.scratch)
  const files = await writeFiles(draft.scratch)
  draft.pack('depot.tar.gz', ['depot-server', 'depot-device', 'depot-uploads', 'depot-files'])
  draft.save('depot.json', { key, writtenAt: Date.now(), receipt, ...files } satisfies Depot)
}

async function writePeers(key: string, folder: string): Promise<void> {
  const address = `/ip4/127.0.0.1/tcp/${(await freePorts('127.0.0.1', 1)).join()}/ws`
  // It publishes no address, so that whoever opens these folders dials no port of this run.
  const server = await startServer(key, join(folder, 'depot-server'), {
    listen: [address],
    announce: ['/webrtc']
  })
  await agree<number>(server, 'invoice', () => 41)
  await partsOf(server).put('1', 'bolt')
  await partsOf(server).put('2', 'nut')
  const derivation = deriveLabels(server)
  await derivation.settled()
  await derivation.stop()

  const { peer, actions } = await openDevice(key, folder, [`${address}/p2p/${server.peerId}`])
  await peer.keepOffline(partsOf(peer))
  await reached(peer.offline(), ({ isReady }) => isReady)

  const interrupted = Promise.withResolvers<void>()
  const backEnd = serveBookings(server, receipt, van => {
    if (van !== 'half done') return
    interrupted.resolve()
    throw new Error('This failure leaves an action half done, as it should.')
  })
  for (const _ of ['accepted', 'refused']) await actions.answer(await actions.send('book', 'done'))
  await actions.send('book', 'half done')
  await interrupted.promise
  await backEnd.stop()
  await actions.send('book', 'sent')
  await reached(peer.sync(), state => state === 'on the server')

  peer.cutNetwork(true)
  await peer.batch(batch => {
    batch.put(partsOf(peer), '3', 'nut')
    batch.delete(partsOf(peer), '2')
  })
  await actions.send('book', 'unsent')
  await peer.stop()
  await server.stop()
}

async function writeFiles(folder: string): Promise<Required<Pick<Depot, 'files' | 'deleted'>>> {
  const server = await serveFiles(folder)
  const files = await filesIn(join(folder, 'depot-files'), server.url)
  const uploaded = await files.add('parts', new Blob(['uploaded']))
  const encrypted = await files.add('parts', new Blob(['encrypted']), { encrypt: true })
  const original = await files.add('parts', new Blob(['copied']))
  const first = await files.add('parts', new Blob(['deleted online']))
  const second = await files.add('parts', new Blob(['deleted offline']))
  await reached(files.uploads(), ({ unsent }) => unsent.length === 0)
  await files.delete(first)
  await reached(files.uploads(), ({ unsent }) => unsent.length === 0)
  server.close()
  const unsent = await files.add('parts', new Blob(['unsent']))
  const copied = await files.copy(original, 'parts')
  await files.delete(second)
  await files.close()
  return { files: { uploaded, encrypted, unsent, copied }, deleted: [first, second] }
}

async function reached<State>(live: Live<State>, holds: (state: State) => boolean): Promise<void> {
  const unsubscribe = live.subscribe(() => {})
  await poll(String(holds), () => holds(live.snapshot())).finally(unsubscribe)
}

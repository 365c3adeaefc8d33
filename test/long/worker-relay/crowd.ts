/**
 * 1,000 groups use their mailboxes while 200 peers talk on circuits, at each kind of relay. A peer is
 * the relay client of a real one, without libp2p or a store on top.
 */
import assert from 'node:assert/strict'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { nodejsIdentity } from '../../../src/adapters/identity/ed25519-identity.nodejs.ts'
import type { Circuit } from '../../../src/adapters/libp2p/rendezvous/circuit.ts'
import { Credentials } from '../../../src/adapters/libp2p/rendezvous/credentials.ts'
import { RelaySocket } from '../../../src/adapters/libp2p/rendezvous/relay-socket.ts'
import { httpMailbox } from '../../../src/adapters/mailbox/http-mailbox.ts'
import { folderUntilExit } from '../../setup/folders.ts'
import { relayProcess } from '../../setup/relay/mailbox-relay-process.ts'
import { MailboxWriter } from '../../setup/relay/mailbox-writer.ts'
import { testClock, testRandom } from '../../setup/network-peers.ts'
import { poll, pollEvery } from '../../setup/poll.ts'
import { workerdRelay } from '../../setup/workerd/workerd-relay.ts'

const [groups, pairs, groupsAtOnce] = [1000, 100, 4]

export async function crowd(): Promise<void> {
  const nodejs = await relayProcess([
    '--mailboxes',
    folderUntilExit('mail'),
    '--address-mailboxes-max',
    `${groups}`
  ])
  console.log('Node.js:', await load(nodejs.url))
  await nodejs.program.stop()
  const worker = await workerdRelay(folderUntilExit('crowd'), {
    limits: { addressMailboxesMax: groups }
  })
  console.log('workerd:', await load(worker.url))
  await worker.kill()
}

async function load(url: string): Promise<string> {
  const { sockets, ends } = await connectPairs(url)
  let [sentBytes, receivedBytes, started] = [0, 0, 0]
  for (const end of ends)
    end.addEventListener('message', ({ data }) => (receivedBytes += data.byteLength))
  const timesMs = { create: [] as number[], append: [] as number[], read: [] as number[] }
  const timed = async (step: keyof typeof timesMs, work: () => Promise<unknown>): Promise<void> => {
    const startMs = performance.now()
    await work()
    timesMs[step].push(performance.now() - startMs)
  }
  const visitGroups = async (): Promise<void> => {
    while (started < groups) {
      ends[started++ % ends.length]?.send(testRandom.bytes(500))
      sentBytes += 500
      const writer = new MailboxWriter()
      const mailbox = httpMailbox(url, writer.id, testClock)
      await timed('create', () => writer.append(mailbox, { bytes: 10_000 }))
      await timed('append', () => writer.append(mailbox))
      assert.equal(writer.names.length, 2)
      await timed('read', () => writer.verify(mailbox))
    }
  }
  await Promise.all(Array.from({ length: groupsAtOnce }, visitGroups))
  await poll('all bytes arrive', () => receivedBytes === sentBytes)
  assert(sockets.every(({ isRegistered }) => isRegistered))
  for (const socket of sockets) socket.close()
  const medians = Object.entries(timesMs).map(
    ([step, all]) => `${step} ${all.toSorted((a, b) => a - b)[groups / 2]?.toFixed(0)} ms`
  )
  return `${groups} mailboxes are whole, and ${sockets.length} peers lost no byte. Medians: ${medians.join(', ')}`
}

async function connectPairs(url: string): Promise<{ sockets: RelaySocket[]; ends: Circuit[] }> {
  const log = (await createLibp2p({ start: false })).logger.forComponent('crowd')
  const [sockets, ends] = [[] as RelaySocket[], [] as Circuit[]]
  for (let pair = 0; pair < pairs; pair++) {
    const key = nodejsIdentity(testRandom.bytes(32))
    for (const seed of [testRandom.bytes(32), testRandom.bytes(32)]) {
      const credentials = new Credentials(seed, [key])
      const socket: RelaySocket = new RelaySocket(`${url}/`, {
        clock: testClock,
        credentials,
        topic: credentials.topics[0],
        offersWebRtc: false,
        duplicated: () => undefined,
        needsProbes: () => true,
        pathStalled: () => undefined,
        moved: () => undefined,
        describeCircuit: () => ({ remoteAddr: multiaddr('/p2p-circuit'), log }),
        changed: (peer, isNewcomer) => void (isNewcomer && ends.push(socket.open(peer))),
        accepted: circuit => void ends.push(circuit)
      })
      sockets.push(socket)
    }
    await pollEvery(5, 'the pair has a circuit', () => ends.length === sockets.length)
  }
  return { sockets, ends }
}

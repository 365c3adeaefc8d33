/**
 * 1,000 peers in 200 clusters, none of which has WebRTC. Each runs the relay client of a real peer,
 * without libp2p or a store on top: to the relay, random bytes and ciphertext are the same.
 */
import assert from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { nodejsIdentity } from '../../../src/adapters/identity/ed25519-identity.nodejs.ts'
import type { Circuit } from '../../../src/adapters/libp2p/rendezvous/circuit.ts'
import { Credentials } from '../../../src/adapters/libp2p/rendezvous/credentials.ts'
import { RelaySocket } from '../../../src/adapters/libp2p/rendezvous/relay-socket.ts'
import type { Identity } from '../../../src/dynamo/ports/identity.ts'
import { testClock, testRandom } from '../network-peers.ts'
import { poll } from '../poll.ts'
import { samplesOf } from '../scrape.ts'

const [clusters, peersOfCluster, pairsOfCluster] = [200, 5, 10]
const rounds = 30
const residentBytesMax = 300e6

/** `meanwhile` runs beside the traffic, and the peers stay until it has ended. */
export async function crowd(url: string, meanwhile?: () => Promise<void>): Promise<void> {
  const log = (await createLibp2p({ start: false })).logger.forComponent('crowd')
  const ends: Circuit[] = []
  let [sentBytes, receivedBytes, peakBytes] = [0, 0, 0]
  const use = (circuit: Circuit): void => {
    ends.push(circuit)
    circuit.addEventListener('message', ({ data }) => (receivedBytes += data.byteLength))
  }
  const connect = (key: Identity): RelaySocket => {
    const socket: RelaySocket = new RelaySocket(url, {
      clock: testClock,
      credentials: new Credentials(testRandom.bytes(32), [key]),
      offersWebRtc: false,
      duplicated: () => undefined,
      needsProbes: () => true,
      pathStalled: () => undefined,
      moved: () => undefined,
      describeCircuit: () => ({ remoteAddr: multiaddr('/p2p-circuit'), log }),
      changed: (peer, isNewcomer) => (isNewcomer ? use(socket.open(peer)) : undefined),
      accepted: use
    })
    return socket
  }
  const scrape = async (): Promise<ReturnType<typeof samplesOf>> => {
    const samples = samplesOf(await (await fetch(`${url}/metrics`)).text())
    peakBytes = Math.max(peakBytes, samples['relay_memory_bytes'] ?? Infinity)
    return samples
  }

  const sockets: RelaySocket[] = []
  for (let cluster = 0; cluster < clusters; cluster++) {
    const key = nodejsIdentity(testRandom.bytes(32))
    sockets.push(...Array.from({ length: peersOfCluster }, () => connect(key)))
    await scrape()
  }
  await poll('each pair has a circuit', () => ends.length === 2 * clusters * pairsOfCluster)
  const other = meanwhile?.()
  const [edit, list] = [testRandom.bytes(500), testRandom.bytes(1e6)]
  for (let round = 0; round < rounds; round++) {
    for (const [index, end] of ends.entries()) {
      const bytes = index % 400 === round ? list : edit
      end.send(bytes)
      sentBytes += bytes.length
    }
    await Promise.all([scrape(), sleep(1000)])
    await poll('all bytes arrive', () => receivedBytes === sentBytes)
  }
  await other
  const {
    relay_connections: peers,
    relay_topics: topics,
    relay_circuits: circuits
  } = await scrape()
  console.log(
    `${peers} peers, ${topics} topics, ${circuits} circuits, ${Math.round(sentBytes / 1e6)} MB forwarded: at most ${Math.round(peakBytes / 1e6)} MB resident`
  )
  assert.deepEqual([peers, topics], [clusters * peersOfCluster, clusters])
  assert(peakBytes <= residentBytesMax)
  for (const socket of sockets) socket.close()
  await poll('the relay is empty', async () => (await scrape())['relay_topics'] === 0)
}

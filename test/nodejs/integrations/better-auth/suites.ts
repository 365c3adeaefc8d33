/** Better Auth's own suites for adapters. That for numbers as ids does not apply. */
import {
  authFlowTestSuite,
  caseInsensitiveTestSuite,
  joinsTestSuite,
  normalTestSuite,
  testAdapter,
  transactionsTestSuite,
  uuidTestSuite
} from '@better-auth/test-utils/adapter'
import { dynameshAdapter } from '../../../../src/entry/better-auth.ts'
import { createPeer, type Peer } from '../../../../src/entry/nodejs.ts'
import { patienceMs } from '../../../setup/patience.ts'
import { addressOf, reachableMembers, until } from '../../../setup/peers.ts'
import { isLong } from '../../../setup/sample.ts'

export async function runSuites(servers: number) {
  const peers: Peer[] = []
  const options = {
    cluster: 'suites',
    storage: 'memory',
    durable: true,
    partitions: 16,
    timeoutMs: patienceMs
  }
  while (peers.length < servers)
    peers.push(
      await createPeer({ ...options, listen: ['/ip4/127.0.0.1/tcp/0'], join: peers.map(addressOf) })
    )
  await Promise.all(peers.map(peer => until(peer, () => reachableMembers(peer) === servers)))
  let [turn, set] = [0, 0]
  const suites = await testAdapter({
    // The suites ask for a new adapter again and again, and each is on the next server.
    adapter: () =>
      dynameshAdapter({ peer: peers[turn++ % servers] as Peer }, { name: `set-${set}` }),
    // The suites empty all tables hundreds of times, and would each time walk over all earlier deletes.
    additionalCleanups: () => void set++,
    runMigrations() {},
    tests: [
      normalTestSuite(),
      // These repeat the first suite with other options, which takes minutes on three servers.
      ...(servers === 1 || isLong ? [joinsTestSuite(), uuidTestSuite()] : []),
      caseInsensitiveTestSuite(),
      authFlowTestSuite(),
      transactionsTestSuite()
    ],
    onFinish: async () => void (await Promise.all(peers.map(peer => peer.stop())))
  })
  suites.execute()
}

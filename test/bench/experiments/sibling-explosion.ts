/**
 * Sibling explosion (Almeida et al., "Dotted version vectors", 2012, and many a user of Riak): two
 * clients write one key in turn, each with the context returned by its own previous write. Two
 * values are current at any time: the last one of each client.
 *
 * With one version vector for the whole record, a server cannot say that. It sees a context that
 * lacks the other client's write, keeps all it has, and every write adds a sibling. Dots name each
 * write, so only the client's own previous value is superseded.
 */
import { nothingSeen, type Seen } from '../../../src/dynamo/core/versions/record.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { simulateCluster } from '../../../src/simulation/cluster/cluster.ts'
import { ServerVectorRecord, type ServerVector } from './server-version-vector.ts'
import { printTable } from '../../setup/table.ts'

const key = 'k'

/**
 * The number of siblings left after two clients alternate for `writes` writes, through the same
 * peer or one peer each.
 */
export async function siblingsWithDots(
  writes: number,
  through: 'one peer' | 'two peers'
): Promise<number> {
  const cluster = await simulateCluster({ peers: 3, trace: false })
  const [ada, ben] = cluster.peers as [PeerId, PeerId]
  const known: [Seen, Seen] = [nothingSeen, nothingSeen]
  for (let write = 0; write < writes; write++) {
    const client = write % 2 === 0 ? 0 : 1
    const peer = through === 'two peers' && client === 1 ? ben : ada
    known[client] = (
      await cluster.put(peer, key, `${write}`, { quorum: 3, context: known[client] })
    ).context
  }
  return (await cluster.get(ada, key, { quorum: 3 })).values.length
}

/** The same writes on a record with a version vector. */
export function siblingsWithVector(writes: number): number {
  const record = new ServerVectorRecord()
  const known: [ServerVector, ServerVector] = [new Map(), new Map()]
  for (let write = 0; write < writes; write++) {
    const client = write % 2 === 0 ? 0 : 1
    known[client] = record.put('server', known[client], `${write}`)
  }
  return record.siblings.length
}

export async function printSiblingExplosion(): Promise<void> {
  printTable(
    ['100 writes of two clients in turn', 'siblings at the end', 'published'],
    [
      ['dynamesh, through one peer', `${await siblingsWithDots(100, 'one peer')}`, '2'],
      ['dynamesh, through two peers', `${await siblingsWithDots(100, 'two peers')}`, '2'],
      ['one version vector for the record (model)', `${siblingsWithVector(100)}`, '99 to 101']
    ]
  )
}

/**
 * `npm run bench -- visits [--after 100,1000,4000]`: what an entry costs that many page loads have
 * edited, in two simulated browsers with full replication.
 *
 * Ada edits one entry in each visit. The table has the size of her whole storage after that many
 * visits. Then it has the bytes of the protocol's messages in a visit of twenty seconds with Ben,
 * without and with an edit. Yjs, which also keeps an id for each page load, makes the same edits.
 */
import { parseArgs } from 'node:util'
import { Doc, encodeStateAsUpdate } from 'yjs'
import { counter, flag, record, text, type Peer } from '../../src/entry/public.ts'
import { threeFriends } from '../setup/groups/visiting-group.ts'

const { values } = parseArgs({ options: { after: { type: 'string', default: '100,1000,4000' } } })
const checkpoints = values.after.split(',').map(Number)
const item = record({ title: text(), done: flag() })

interface Workload {
  readonly edit: (peer: Peer) => Promise<unknown>
  readonly editYjs: (doc: Doc) => unknown
}

const workloads: Record<string, Workload> = {
  'a ticked item': {
    edit: peer =>
      peer
        .collection('items', { of: item })
        .update('milk', milk => ({ title: 'Milk', done: milk?.done !== true })),
    editYjs: doc => doc.getMap().set('done', doc.getMap().get('done') !== true)
  },
  'a counter': {
    edit: peer => peer.collection('cups', { of: counter() }).update('tea', (cups = 0) => cups + 1),
    // Yjs has no counter. An array of increments merges like one.
    editYjs: doc => doc.getArray().push([1])
  }
}

const kB = (bytes: number): number => Math.round(bytes / 100) / 10

async function* rowsOf(entry: string, { edit, editYjs }: Workload): AsyncGenerator<object> {
  const { group, cluster, ada, ben } = threeFriends()
  const doc = new Doc()
  const bytesSentIn = async (call: Workload['edit']): Promise<number> => {
    let sentBytes = 0
    cluster.observer.framed = (_from, _message, bytes) => void (sentBytes += bytes)
    await group.visit([ada, ben], call, 10_000)
    return sentBytes
  }
  for (let visits = 1; visits <= Math.max(...checkpoints); visits++) {
    doc.clientID = new Doc().clientID
    editYjs(doc)
    if (!checkpoints.includes(visits)) {
      await group.visit([ada], edit, 100)
      continue
    }
    await group.meet(ada, ben)
    const idleBytes = await bytesSentIn(async () => undefined)
    const editBytes = await bytesSentIn(edit)
    yield {
      entry,
      visits,
      'storage, kB': kB(cluster.peer(ada).storage.status().bytes ?? 0),
      'Yjs document, kB': kB(encodeStateAsUpdate(doc).length),
      'sent without an edit, kB': kB(idleBytes),
      'sent with an edit, kB': kB(editBytes)
    }
  }
}

const rows: object[] = []
for (const [entry, workload] of Object.entries(workloads))
  for await (const row of rowsOf(entry, workload)) rows.push(row)
console.table(rows)

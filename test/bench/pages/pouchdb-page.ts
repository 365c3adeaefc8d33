/** Like dynamesh, PouchDB keeps conflicts, and keeps a write as unsent until a server has it. */
import { PouchDB, type Row } from 'virtual:pouchdb'
import { draw, offer, settings } from './screen.ts'
import { rowsOnScreen, type Item } from './workload.ts'

const database = new PouchDB<Item>('bench')
const items = new Map<string, Item>()
let isDrawDue = false

function show(rows: readonly Row<Item>[] = []): void {
  for (const { id, doc } of rows) items.set(id, doc)
  const ids = [...items.keys()].sort()
  draw(ids.length, at => items.get(ids[at] ?? '')?.title)
  isDrawDue = false
}

/** Changes come one by one, so those of one task are drawn together. */
function change({ id, doc }: Row<Item>): void {
  items.set(id, doc)
  if (!isDrawDue) setTimeout(() => show())
  isDrawDue = true
}

async function start(): Promise<void> {
  show((await database.allDocs({ include_docs: true, limit: rowsOnScreen })).rows)
  const whole = await database.allDocs({ include_docs: true, update_seq: true })
  show(whole.rows)
  database.changes({ since: whole.update_seq, live: true, include_docs: true }).on('change', change)
  database.sync(settings.address, { live: true, retry: true, batch_size: 500 })
}

offer({
  all: () => [...items],
  add: pairs => database.bulkDocs(pairs.map(([id, item]) => ({ _id: id, ...item })))
})
void start()

/** Storage alone, which is the limit for the others: one download, and no synchronisation. */
import { Dexie } from 'dexie'
import { draw, offer } from './screen.ts'
import { rowsOnScreen, type Item, type Pair } from './workload.ts'

type Row = Item & { readonly id: string }

const database = new Dexie('bench')
database.version(1).stores({ items: 'id' })
const table = database.table<Row, string>('items')
let rows: readonly Row[] = []

function show(next: readonly Row[]): void {
  rows = next
  draw(rows.length, at => rows[at]?.title)
}

async function add(pairs: readonly Pair[]): Promise<void> {
  const added = pairs.map(([id, item]) => ({ id, ...item }))
  show([...rows, ...added])
  await table.bulkPut(added)
}

async function start(): Promise<void> {
  show(await table.limit(rowsOnScreen).toArray())
  if (rows.length > 0) show(await table.toArray())
  else await add((await (await fetch('/data/all')).json()) as Pair[])
}

offer({ all: () => rows.map(row => [row.id, row]), add })
void start()

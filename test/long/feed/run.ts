/**
 * `npm run long -- feed [--items 10000]`: a back end follows a list while it is killed and
 * restarted, an owner is replaced, and tombstones are reaped. Its copy must end equal to the list.
 * All are real processes, and the grace period is its minimum, one minute.
 */
import assert from 'node:assert/strict'
import { fork, type ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'
import { tombstoneGraceMsMin } from '../../../src/dynamo/core/limits.ts'
import {
  createPeer,
  text,
  type CollectionChanges,
  type PeerOptions
} from '../../../src/entry/nodejs.ts'
import { newFolder } from '../../setup/folders.ts'
import { endWithThisProcess } from '../../setup/processes/own-children.ts'
import { poll } from '../../setup/poll.ts'

interface Owner {
  readonly child: ChildProcess
  said?: {
    readonly peerId: string
    readonly addresses: readonly string[]
    readonly up: number
    readonly metrics: Record<string, number>
  }
}

const items = Number(
  parseArgs({ options: { items: { type: 'string', default: '10000' } } }).values.items
)
assert.ok(Number.isInteger(items) && items >= 1000, '--items must be a whole number, 1000 or more')
const folder = newFolder('feed')
const shared = { cluster: 'shop', tombstoneGraceMs: tombstoneGraceMsMin }
const owners: Owner[] = []
const addresses = (): string[] => owners.flatMap(({ said }) => said?.addresses ?? [])
const clientOptions = (): PeerOptions => ({
  ...shared,
  storage: 'memory',
  weight: 0,
  listen: [],
  join: addresses(),
  timeoutMs: 60_000
})

function start(script: string, ...words: readonly string[]): ChildProcess {
  const child = fork(new URL(script, import.meta.url), words)
  endWithThisProcess(child)
  return child
}

async function kill(child: ChildProcess): Promise<void> {
  child.kill('SIGKILL')
  await once(child, 'exit')
}

async function addOwner(name: string): Promise<void> {
  const options: PeerOptions = {
    ...shared,
    storage: join(folder, name),
    listen: ['/ip4/127.0.0.1/tcp/0'],
    join: addresses()
  }
  const owner: Owner = { child: start('owner.ts', JSON.stringify(options)) }
  owner.child.on('message', said => Object.assign(owner, { said }))
  owners.push(owner)
  await poll('the owners are up', () =>
    owners.every(({ said }) => (said?.up ?? 0) >= owners.length)
  )
}

const got = { starts: 0, resets: 0, changes: 0, isCurrent: false }

/**
 * With `isLast`, the back end is killed as soon as it has handled such a page, and so most likely
 * before it has saved its cursor.
 */
function startBackEnd(isLast?: (page: { readonly changes: number }) => boolean): ChildProcess {
  const child = start('back-end.ts', folder, JSON.stringify(clientOptions()))
  got.starts += 1
  got.isCurrent = false
  child.on('message', (page: { changes: number; reset: boolean; isCurrent: boolean }) => {
    Object.assign(got, {
      resets: got.resets + Number(page.reset),
      changes: got.changes + page.changes,
      isCurrent: page.isCurrent
    })
    if (isLast?.(page) === true) child.kill('SIGKILL')
  })
  return child
}

function copyOfBackEnd(): Map<string, string> {
  const copy = new Map<string, string>()
  for (const line of readFileSync(join(folder, 'journal'), 'utf8').split('\n')) {
    if (!line.endsWith(']}')) continue
    const { reset, changes } = JSON.parse(line) as CollectionChanges<string>
    if (reset) copy.clear()
    for (const { id, value } of changes)
      void (value === undefined ? copy.delete(id) : copy.set(id, value))
  }
  return copy
}

for (const name of ['a', 'b', 'c']) await addOwner(name)
process.on('exit', () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }))
const todos = (await createPeer(clientOptions())).collection('todos', { of: text() })
const written = new Map<string, string>()

/** Writes the items from `first` on; `undefined` deletes them. */
async function write(first: number, count: number, value: string | undefined): Promise<void> {
  const ids = Array.from({ length: count }, (_, index) => `item-${first + index}`).values()
  const writer = async (): Promise<void> => {
    for (const id of ids) {
      await (value === undefined ? todos.delete(id) : todos.put(id, `${value} ${id}`))
      void (value === undefined ? written.delete(id) : written.set(id, `${value} ${id}`))
    }
  }
  await Promise.all(Array.from({ length: 32 }, writer))
}

async function expectEqual(after: string): Promise<void> {
  const isEqual = (copy: Map<string, string>): boolean =>
    copy.size === written.size && [...written].every(([id, value]) => copy.get(id) === value)
  await poll(`the copy is equal ${after}`, () => got.isCurrent && isEqual(copyOfBackEnd()))
  console.log(
    `equal ${after}: ${written.size} items; so far ${got.starts} starts, ${got.resets} resets, ${got.changes} changes`
  )
}

await write(0, items, 'first')
await once(
  startBackEnd(() => true),
  'exit'
)
let backEnd = startBackEnd()
await expectEqual('after a kill in the middle of the first load')

for (let round = 0; round < 3; round++) {
  await kill(backEnd)
  backEnd = startBackEnd(({ changes }) => changes > 0)
  await Promise.all([once(backEnd, 'exit'), write(100 * round, 100, `edit ${round}`)])
  backEnd = startBackEnd()
  await expectEqual('after kills between a page and its cursor')
}

const [lost] = owners.splice(0, 1)
await Promise.all([kill(lost?.child as ChildProcess), write(300, 200, 'without an owner')])
owners[0]?.child.send(lost?.said?.peerId ?? '')
await Promise.all([addOwner('d'), write(500, 200, 'with a new owner')])
await expectEqual('after an owner was replaced')

// The back end gets new items and loses that page's cursor. They are deleted with others, and
// reaped before it is back.
await kill(backEnd)
backEnd = startBackEnd(() => copyOfBackEnd().has(`item-${items}`))
await Promise.all([once(backEnd, 'exit'), write(items, 10, 'passing')])
await write(items - 290, 300, undefined)
await poll('the tombstones are reaped', () =>
  owners.every(({ said }) => (said?.metrics['tombstone.reaped'] ?? 0) >= 300)
)
startBackEnd()
await expectEqual('after 300 tombstones were reaped while it was away')

const { entries } = await (
  await createPeer(clientOptions())
)
  .collection('todos', { of: text() })
  .entries()
assert.deepEqual(copyOfBackEnd(), new Map(entries.map(({ id, value }) => [id, value])))
console.log(`the copy equals what a new peer reads: ${entries.length} items`)
process.exit(0)

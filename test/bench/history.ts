/**
 * `npm run bench -- history [--beside FOLDER] [--rounds 3]`: the server's CPU time for a write with
 * a history, beside one without. `--beside` adds another built checkout. Build this one first.
 *
 * In "edit", 40 users in teams of five watch a list, and each edits it once a second. In "bulk", the
 * back end writes 4,000 new entries. Both collections take turns in one process, after a warm-up.
 */
import assert from 'node:assert/strict'
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { resolve } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { folderUntilExit } from '../setup/folders.ts'
import { endWithThisProcess } from '../setup/processes/own-children.ts'
import { projectFolder } from '../setup/project.ts'
import { median, printTable } from '../setup/table.ts'
import { entriesOf, type CollectionName } from './history/build.ts'

const { values } = parseArgs({
  options: { beside: { type: 'string' }, rounds: { type: 'string', default: '3' } }
})
const users = 40
const editsOfUser = 8
const bulkEntries = 4000
const rows: string[][] = []

await measure('this build', projectFolder)
if (values.beside !== undefined) await measure('beside', resolve(values.beside))
printTable(['build', 'write', 'CPU ms without', 'with a history', 'ratio'], rows)

async function measure(label: string, build: string): Promise<void> {
  const { server, teams, of } = await entriesOf(build)
  const script = new URL('history/server-process.ts', import.meta.url)
  const child = fork(script, [build, folderUntilExit('history')])
  endWithThisProcess(child)
  const [{ key, url }] = (await once(child, 'message')) as [Record<'key' | 'url', string>]
  let edits = 0

  async function cpuMsAfterWriting(collection: CollectionName, count: number): Promise<number> {
    child.send([collection, count])
    return (await once(child, 'message'))[0] as number
  }

  async function connect(_: unknown, user: number) {
    const grants = ['plain', 'audited', '@history.1.audited'].map(prefix => ({
      prefix,
      read: true,
      write: true
    }))
    const peer = await server.createPeer({
      cluster: 'history',
      authority: server.authorityOf(key),
      ticket: ({ peerId }) => server.issueTicket(key, { cluster: 'history', peerId, grants }),
      storage: 'memory',
      listen: [],
      join: url
    })
    const watch = (name: CollectionName) => {
      const list = peer.collection(name, { of }).in(`team-${Math.floor(user / 5)}`)
      list.live().subscribe(() => {})
      return list
    }
    while (peer.status().connections.length === 0) await sleep(100)
    return { peer, user, plain: watch('plain'), audited: watch('audited') }
  }
  const devices = await Promise.all(Array.from({ length: users }, connect))

  async function edit(collection: CollectionName): Promise<number> {
    const editing = devices.map(async ({ peer, user, [collection]: list }) => {
      await sleep((1000 * user) / users)
      for (let count = 0; count < editsOfUser; count++) {
        // Titles of one length are no typing, so each edit gets a record.
        const title = `${1e6 + edits++}`
        const saved = list.update(`${user}`, () => ({ title, done: false }))
        // The outbox would merge two edits that are both unsent.
        await Promise.all([saved.then(() => peer.sent()), sleep(1000)])
      }
    })
    await Promise.all(editing)
    return users * editsOfUser
  }
  const bulk = (name: CollectionName) =>
    cpuMsAfterWriting(name, bulkEntries).then(() => bulkEntries)

  for (const [workload, work] of Object.entries({ edit, bulk })) {
    const costs: Record<CollectionName, number[]> = { plain: [], audited: [] }
    for (let round = 0; round <= Number(values.rounds); round++)
      for (const name of ['audited', 'plain'] as const) {
        const beforeMs = await cpuMsAfterWriting(name, 0)
        const writes = await work(name)
        const costMs = ((await cpuMsAfterWriting(name, 0)) - beforeMs) / writes
        if (round > 0) costs[name].push(costMs)
      }
    const without = median(costs.plain)
    const withHistory = median(costs.audited)
    const figures = [without, withHistory, withHistory / without]
    rows.push([label, workload, ...figures.map(figure => figure.toFixed(2))])
  }
  for (const { peer, user, audited } of devices) {
    const lines = await teams.historyOf(audited, `${user}`, { limit: 1000 }).lines()
    assert.equal(lines.length, edits / users / 2)
    await peer.stop()
  }
  child.kill('SIGKILL')
}

/**
 * `npm run bench -- accounts [--accounts 1000,100000] [--ended 10000]`: Better Auth on one server's
 * folder, beside an SQLite file on the same disk. The password hash is left out, and timed alone.
 * The times are medians of CPU time.
 */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { parseArgs } from 'node:util'
import { betterAuth } from 'better-auth'
import { hashPassword } from 'better-auth/crypto'
import { getMigrations } from 'better-auth/db/migration'
import { Indexes } from '../../src/integrations/better-auth/indexes.ts'
import { basicSchema } from '../../src/integrations/better-auth/schema.ts'
import { listOf } from '../../src/integrations/better-auth/store.ts'
import { dynameshAdapter } from '../../src/entry/better-auth.ts'
import { startServer } from '../../src/entry/server.ts'
import { realEnvironment } from '../../src/store/support/environment.ts'
import { accountKeys, cookiesOf, password, quickOptions } from '../setup/app/accounts.ts'
import { newFolder } from '../setup/folders.ts'
import { printTable } from '../setup/table.ts'

const { values } = parseArgs({
  options: {
    accounts: { type: 'string', default: '1000,100000' },
    ended: { type: 'string', default: '10000' }
  }
})
const folder = newFolder('accounts')
const mesh = await startServer({
  cluster: 'bench',
  data: join(folder, 'data'),
  startAnew: true,
  peer: { timeoutMs: 60_000 },
  login: () => undefined
})
const sqlite = new DatabaseSync(join(folder, 'accounts.db'))
await (await getMigrations({ ...quickOptions, database: sqlite })).runMigrations()
const auths = {
  dynamesh: betterAuth({ ...quickOptions, database: dynameshAdapter(mesh) }),
  SQLite: betterAuth({ ...quickOptions, database: sqlite })
}
const store = { peer: mesh.peer, environment: realEnvironment, name: 'main' }
const bodyOf = (at: number) => ({ name: 'User', email: `user${at}@tasks.example`, password })
const median = (times: number[]) =>
  `${times.sort((a, b) => a - b)[times.length >> 1]?.toFixed(2)} ms`

async function timed<Result>(times: number[], work: () => Promise<Result>) {
  const before = process.cpuUsage()
  const result = await work()
  const { user, system } = process.cpuUsage(before)
  times.push((user + system) / 1000)
  return result
}

async function inBulk(from: number, to: number, work: (at: number) => Promise<unknown>) {
  for (let at = from; at < to; at += 100)
    await Promise.all(Array.from({ length: Math.min(100, to - at) }, (_, step) => work(at + step)))
}

/** Writes the rows as a sign-up leaves them, in a tenth of its time. */
async function addAccount(at: number) {
  const [id, { email, name }, now] = [randomUUID(), bodyOf(at), new Date().toISOString()]
  const ofTables = {
    user: { email, name, emailVerified: 0 },
    account: {
      userId: id,
      accountId: id,
      providerId: 'credential',
      password: `hash of ${password}`
    }
  }
  for (const [table, fields] of Object.entries(ofTables)) {
    const row = { id, createdAt: now, updatedAt: now, ...fields }
    const names = Object.keys(row)
    sqlite.prepare(`INSERT INTO ${table} (${names.join()}) VALUES (:${names.join(', :')})`).run(row)
    const state = {
      promised: [1, ''],
      accepted: [1, ''],
      isAgreed: true,
      value: { format: 1, row }
    }
    await mesh.peer.put([listOf(store, table), id], null, JSON.stringify(state))
    const indexed = basicSchema.get(table)?.indexes.map(index => index.fields) ?? []
    for (const entry of new Indexes(store, table, []).entriesOf(row, indexed))
      await mesh.peer.put(entry, null, '')
  }
}

const logIn = async (name: keyof typeof auths, at: number) =>
  cookiesOf(await auths[name].api.signInEmail({ body: bodyOf(at), returnHeaders: true }))

const rows: string[][] = []
let made = 0
for (const count of values.accounts.split(',').map(Number)) {
  sqlite.exec('BEGIN')
  await inBulk(made, count, addAccount)
  sqlite.exec('COMMIT')
  const times = (['dynamesh', 'SQLite'] as const).map(name => ({
    name,
    logins: [],
    first: [],
    later: []
  }))
  for (let round = 0; round < 300; round++)
    for (const { name, logins, first, later } of times) {
      const headers = await timed(logins, () => logIn(name, (round * 7919) % count))
      for (const checks of [first, later])
        assert.ok(await timed(checks, () => auths[name].api.getSession({ headers })))
    }
  rows.push(
    ...times.map(({ name, logins, first, later }) => [
      String(count),
      name,
      ...[logins, first, later].map(median)
    ])
  )
  if (made === 0) {
    const keys = async () => Object.values(await accountKeys(mesh.peer)).reduce((a, b) => a + b)
    const before = await keys()
    await inBulk(0, Number(values.ended), async at =>
      auths.dynamesh.api.signOut({ headers: await logIn('dynamesh', at % count) })
    )
    console.log(`${values.ended} ended logins have left ${(await keys()) - before} keys`)
  }
  made = count
}
printTable(
  ['accounts', 'database', 'a login', 'the first check of its session', 'each later check'],
  rows
)
const hashes: number[] = []
while (hashes.length < 9) await timed(hashes, () => hashPassword(password))
console.log(`The hash of a password adds ${median(hashes)} to each login.`)
sqlite.close()
await mesh.stop()
await rm(folder, { recursive: true })

/**
 * `npm run long -- lost-machine [minio | weed | garage] [--losses 30]`: the starter backs itself up
 * to a real S3 server, and loses its machine with the disk at random moments, while users work. The
 * link to the server stalls or resets one request in twenty.
 */
import assert from 'node:assert/strict'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import type { BackupStatus } from '../../../src/entry/server.ts'
import { bucketLink, type BucketLink } from '../../setup/buckets/bucket-link.ts'
import { BuiltStarter } from '../../setup/app/built-starter.ts'
import { Shell } from '../../setup/followed-page.ts'
import { replaced } from '../../setup/links/local-proxies.ts'
import { poll } from '../../setup/poll.ts'
import { projectFolder } from '../../setup/project.ts'
import { Users } from './users.ts'

const { values, positionals } = parseArgs({
  options: { losses: { type: 'string', default: '30' } },
  allowPositionals: true
})
const invoice = `invoice: defineAction({
  input: z.object({ team: z.string(), id: z.string() }),
  decide: async input => ({ ...input, number: await agree(peer, 'invoices', (last = 0) => last + 1) }),
  apply: ({ team, id, number }, { update }) =>
    update(collections.team(team).takers, id, old => (old ?? '') + number + ';')
}),`

for (const name of ['minio', 'weed', 'garage'] as const) {
  if (positionals.length > 0 && !positionals.includes(name)) continue
  const starter = await BuiltStarter.copy()
  const edit = (file: string, imported: string, before: string, added: string): void => {
    const path = join(starter.folder, file)
    writeFileSync(
      path,
      `${imported}\n${replaced(readFileSync(path, 'utf8'), [[before, added + before]])}`
    )
  }
  edit('model.ts', "import { counter } from 'dynamesh'", 'done: flag()', 'edits: counter(),')
  edit('server/rules.ts', "import { agree } from 'dynamesh/agree'", 'take: defineAction', invoice)
  await starter.build()
  const bucket = await bucketLink(name, starter.folder)
  bucket.faultShare = 1 / 20
  console.log(`${name}: ${await story(starter, bucket)}`)
  const { stalled, reset } = bucket.faults
  console.log(`  of ${bucket.requests.length} requests, ${stalled} were stalled and ${reset} reset`)
  await bucket.stop()
  rmSync(starter.folder, { recursive: true })
}

async function story(starter: BuiltStarter, bucket: BucketLink): Promise<string> {
  const data = join(starter.folder, 'data')
  // Only the wait for a lost machine is shorter than by default.
  const start = (): Promise<Shell> =>
    starter.start(data, {
      ...bucket.variables,
      DYNAMESH_BACKUP_TAKEOVER_MS: '4000',
      NODE_COMPILE_CACHE: join(starter.folder, 'compiled')
    })
  const health = async () =>
    (await (await fetch(`${starter.url}/mesh/health/backup`)).json()) as BackupStatus
  const [users, losses] = [new Users(starter), Number(values.losses)]
  const every = Math.max(Math.round(losses / 5), 2)
  let app = await start()
  process.on('exit', code => void (code === 0 || console.log(app.output)))
  await users.begin()
  for (let loss = 1; loss <= losses; loss++) {
    // Every fifth loss may come before the devices are back from the last one.
    const last = users.done.numbers
    if (loss % 5 !== 0) await poll('the users go on', () => users.done.numbers > last)
    await pause(Math.random() * 6000)
    const before = loss % every !== 0 ? '' : loss % (2 * every) === 0 ? 'an outage' : 'kill -9'
    if (before === 'kill -9') {
      await app.stop('SIGKILL')
      app = await start()
    } else if (before === 'an outage') {
      bucket.isCut = true
      await poll('the warning', async () => (await health()).state === 'failing')
      const { numbers } = users.done
      await poll('work without the bucket', () => users.done.numbers > numbers + 2)
      bucket.isCut = false
      await poll('the end of the warning', async () => (await health()).state === 'ok')
      const backMs = performance.now()
      await poll(
        'the work of the outage',
        async () => performance.now() - backMs > (await health()).behindMs
      )
    }
    if (before !== '') await pause(Math.random() * 1000)
    await app.stop('SIGKILL')
    rmSync(data, { recursive: true })
    app = await start()
    const [said] = /as of .*/.exec(app.output) ?? assert.fail('the app has not restored itself')
    console.log(
      `  loss ${loss}${before && ` after ${before}`}: ${said} ${users.done.numbers} numbers so far.`
    )
  }
  await users.end()
  await new Shell(projectFolder, `node dist/cli/main.js restore --check --data ${data}`).succeeds()
  await users.audit()
  await app.stop()
  const done = Object.entries(users.done).map(([what, count]) => `${count} ${what}`)
  return `${losses} losses, and nothing is lost, doubled or back of ${done.join(', ')}`
}

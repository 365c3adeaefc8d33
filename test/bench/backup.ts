/**
 * `npm run bench -- backup [busy] [restore] [--seconds 60] [--entries 100000]`: what the continuous
 * backup costs a server and a month, and a restore from it beside one from a file. It needs MinIO.
 */
import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { bucketLink } from '../setup/buckets/bucket-link.ts'
import { newFolder } from '../setup/folders.ts'
import { Shell } from '../setup/followed-page.ts'
import { projectFolder } from '../setup/project.ts'
import { contenders } from './busy/contenders.ts'
import { usageOf } from './busy/usage.ts'
import { Users } from './busy/users.ts'

const { values, positionals } = parseArgs({
  options: {
    seconds: { type: 'string', default: '60' },
    entries: { type: 'string', default: '100000' }
  },
  allowPositionals: true
})
/** S3 Standard in us-east-1. Deletes and incoming bytes are free. */
const dollars = { request: 0.005 / 1000, gigabyteMonth: 0.023 }
const [daySeconds, seconds] = [86_400, Number(values.seconds)]
const folder = newFolder('backup')
const bucket = await bucketLink('minio', folder)
try {
  await new Shell(projectFolder, 'npm run --silent build').succeeds()
  if (!positionals.includes('busy')) await restore()
  if (!positionals.includes('restore')) await busy()
} finally {
  await bucket.stop()
  rmSync(folder, { recursive: true })
}

/** Both servers run at once, so that they meet the same machine. */
async function busy(): Promise<void> {
  const sides = []
  for (const variables of [{}, bucket.variables]) {
    Object.assign(process.env, variables)
    const server =
      (await contenders['one']?.(mkdtempSync(join(folder, 'busy-')), 20)) ?? assert.fail()
    const users = new Users()
    await users.connect(server, 100)
    sides.push({ server, users })
  }
  await Promise.all(sides.map(({ users }) => users.edit(30)))
  const busyCosts = costsFromNow()
  const [without = 0, withBackup = 0] = await Promise.all(
    sides.map(async ({ server, users }) => {
      const { cpuMs } = usageOf(server)
      const { length } = await users.edit(seconds)
      return (usageOf(server).cpuMs - cpuMs) / length
    })
  )
  console.log(
    `CPU ms for an edit: ${without.toFixed(2)} without, ${withBackup.toFixed(2)} with the backup, ratio ${(withBackup / without).toFixed(3)}`
  )
  console.log(`100 edits a second: ${busyCosts()}`)
  await pause(5000)
  const idleCosts = costsFromNow()
  await pause(seconds * 1000)
  console.log(`idle: ${idleCosts()}`)
  for (const { server, users } of sides) await users.close().then(() => server.stop())
}

/** The bucket holds eight days of pieces. The bases come on top. */
function costsFromNow(): () => string {
  const [from, startMs] = [bucket.requests.length, performance.now()]
  return () => {
    const [requests, tookSeconds] = [
      bucket.requests.slice(from),
      (performance.now() - startMs) / 1000
    ]
    const pieces = requests.filter(({ line }) => /pieces-(\d+)-\1$/.test(line))
    const bytes = pieces.reduce((sum, piece) => sum + piece.bytes, 0) / tookSeconds
    const [rate, gigabytes] = [requests.length / tookSeconds, (bytes * 8 * daySeconds) / 1e9]
    const month = rate * 30 * daySeconds * dollars.request + gigabytes * dollars.gigabyteMonth
    return `${rate.toFixed(3)} requests a second, ${gigabytes.toFixed(2)} GB of pieces, $${month.toFixed(2)} a month`
  }
}

async function restore(): Promise<void> {
  const variables = { ...bucket.variables, DYNAMESH_BACKUP: 's3://files/restore' }
  const run = async (script: string, given = {}): Promise<string> =>
    (await new Shell(folder, script, given).succeeds())
      .replaceAll(/^(?![{]|unpacking).*\n/gm, '')
      .trim()
  // The heap of a host with 512 MB.
  const app = `node --max-semi-space-size=8 --max-old-space-size=256 ${projectFolder}/test/bench/backup/app-process.ts`
  await run(`${app} first ${values.entries} app.tar.gz`, variables)
  const unpack = `TIMEFORMAT='unpacking: %R s, CPU %U + %S s'; time node ${projectFolder}/dist/cli/main.js restore app.tar.gz --data of-file`
  console.log(`${values.entries} entries from a file: ${await run(`${unpack}; ${app} of-file`)}`)
  bucket.requests.length = 0
  const figures = await run(`${app} of-stream`, variables)
  const read = new Set(
    bucket.requests.map(({ line }) => line).filter(line => /^GET [^?]*$/.test(line))
  )
  const sentMb = bucket.requests.reduce((sum, { bytes }) => sum + bytes, 0) / 1e6
  console.log(
    `from the stream: ${figures}, ${read.size} objects read, a new base of ${sentMb.toFixed(0)} MB`
  )
}

/** Writes 300 MB to the storage in a folder, scans them, and prints by how much its memory grew. */
import { readFileSync } from 'node:fs'
import { filesystemStorage } from '../../../src/adapters/filesystem/filesystem-storage.ts'

const mbOf = (field: string) =>
  Number(new RegExp(`${field}:\\s*(\\d+)`).exec(readFileSync('/proc/self/status', 'utf8'))?.[1]) /
  1000

const storage = filesystemStorage(process.argv[2] ?? '')
await storage.open()
const [ownMb, mappedMb] = [mbOf('RssAnon'), mbOf('RssFile')]
const value = new Uint8Array(20_000)
for (let batch = 0; batch < 250; batch++)
  await storage.write(
    Array.from({ length: 60 }, (_, row) => ({ type: 'put', key: Uint8Array.of(batch, row), value }))
  )
let rows = 0
for await (const _row of storage.scan({ prefix: new Uint8Array() })) rows++
console.log(
  JSON.stringify({ rows, ownMb: mbOf('RssAnon') - ownMb, mappedMb: mbOf('RssFile') - mappedMb })
)
await storage.close()

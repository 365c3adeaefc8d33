/** `dynamesh salvage` on the real folder of a peer that lost a table. */
import { readdir, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { createPeer } from '../../../src/entry/nodejs.ts'
import type { Peer } from '../../../src/store/api/peer.ts'
import { newFolder } from '../../setup/folders.ts'
import { runCommand } from '../../setup/processes/test-terminal.ts'

let place: string
let data: string
let peerId: string
const keys = 80

beforeAll(async () => {
  place = newFolder('repair')
  data = join(place, 'data')
  const peer = await started()
  peerId = peer.peerId
  for (let index = 0; index < keys; index++)
    await peer.put(`key-${index}`, null, new Uint8Array(100_000).fill(index))
  await peer.stop()
})

afterAll(async () => rm(place, { recursive: true }))

function started(): Promise<Peer> {
  return createPeer({ cluster: 'shop', storage: data, listen: ['/ip4/127.0.0.1/tcp/0'] })
}

async function repair(...flags: readonly string[]): Promise<Record<string, unknown>> {
  const { code, text } = await runCommand(['salvage', '--data', data, '--json', ...flags])
  expect(code).toBe(0)
  return JSON.parse(text) as Record<string, unknown>
}

test('repair reports what it would save, applies that on request, and the peer keeps its identity and the saved rows', async () => {
  expect((await runCommand(['salvage', '--data', data])).text).toContain(
    `nothing is wrong: ${keys} keys`
  )
  const running = await started()
  expect(await runCommand(['salvage', '--data', data])).toMatchObject({
    code: 69,
    stderr: expect.stringContaining('is in use') as string
  })
  await running.stop()

  const tables = (await readdir(join(data, 'rows')))
    .filter(name => name.endsWith('.ldb'))
    .toSorted()
  // The first table holds the key pair. An interrupted compaction may have duplicated rows among
  // the others.
  for (const lost of tables.slice(1)) await rm(join(data, 'rows', lost))
  await expect(started()).rejects.toMatchObject({
    code: 'ERR_RECORD_CORRUPT',
    message: expect.stringContaining('run "npx dynamesh salvage') as string
  })

  const told = await repair()
  expect(told).toMatchObject({ applied: false, isWhole: false, peerId, cluster: 'shop' })
  expect(told['problems']).toContainEqual(expect.stringMatching(/ldb is missing/))
  expect(told['keys']).toBeGreaterThan(0)
  expect(told['keys']).toBeLessThan(keys)
  await expect(started()).rejects.toMatchObject({ code: 'ERR_RECORD_CORRUPT' })
  const { text } = await runCommand(['salvage', '--data', data])
  expect(text).toContain(`can save  ${String(told['keys'])} keys`)
  // The line uses the command that started this program, so that it can be pasted.
  expect(text).toMatch(/^to do it {2}node \S+ salvage --data \S+ --apply$/m)

  expect(await repair('--apply')).toMatchObject({
    ...told,
    applied: true,
    kept: join(data, 'damaged-1')
  })
  const again = await started()
  expect(again.peerId).toBe(peerId)
  expect(again.status().storage.recovered).toBe(1)
  let found = 0
  for (let index = 0; index < keys; index++)
    found += (await again.get(`key-${index}`)).values.length
  expect(found).toBe(told['keys'])
  await again.stop()
})

test('repair reports a missing folder', async () => {
  expect((await runCommand(['salvage', '--data', join(place, 'nope')])).stderr).toContain(
    'There is no folder'
  )
})

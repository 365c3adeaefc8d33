/** `dynamesh backup` and `restore` on real peers, folders and control sockets. */
import { randomBytes } from 'node:crypto'
import { readdir, readFile, stat, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { expect, onTestFinished, test } from 'vitest'
import { controlServer } from '../../../src/platforms/nodejs/control/server.ts'
import { ringTools } from '../../../src/platforms/nodejs/control/ring-tools.ts'
import { createPeer, createSecret, type Peer } from '../../../src/entry/nodejs.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { runCommand } from '../../setup/processes/test-terminal.ts'

test('a backup of a running peer restores into a new folder as a new replica, and a bad file changes nothing', async () => {
  const place = await temporaryFolder()
  const secret = createSecret()
  const started = async (name: string, cluster = 'shop'): Promise<Peer> => {
    const peer = await createPeer({
      cluster,
      secret,
      storage: join(place, name),
      listen: ['/ip4/127.0.0.1/tcp/0']
    })
    const control = await controlServer(Object.assign(peer, ringTools(peer)), join(place, name))
    onTestFinished(() => control.close(() => peer.stop()))
    return peer
  }
  const run = (
    command: string,
    file: string,
    data: string,
    ...flags: string[]
  ): ReturnType<typeof runCommand> =>
    runCommand([command, join(place, file), '--data', join(place, data), ...flags])
  const [old, fresh] = [
    await started('old'),
    await started('fresh'),
    await started('other', 'bank')
  ]
  const texts = [0, 1, 2].map(() => randomBytes(500_000).toString('base64'))
  for (const text of texts) await old.put('large', null, text)
  await old.put(['cart', '1'], null, 'milk')

  expect(JSON.parse((await run('backup', 'whole', 'old', '--json')).text)).toMatchObject({
    cluster: 'shop',
    copies: 2
  })
  const bytes = await readFile(join(place, 'whole'))
  expect([
    bytes.includes(secret),
    bytes.includes(old.peerId),
    (await stat(join(place, 'whole'))).mode & 0o077
  ]).toEqual([false, false, 0])
  await writeFile(join(place, 'cut'), bytes.subarray(0, -40))
  expect(await run('restore', 'cut', 'fresh')).toMatchObject({
    code: 74,
    stderr: expect.stringContaining('cut short') as string
  })
  expect((await run('restore', 'whole', 'other')).stderr).toContain('is of cluster "shop"')
  expect((await run('restore', 'whole', 'fresh', '--check')).text).toContain('intact')
  expect(fresh.status().keys).toBe(0)

  const piped = await runCommand(['backup', '-', '--data', 'old'], { folder: place })
  expect([piped.stderr.includes('saved'), (await readdir(place)).includes('-')]).toEqual([
    true,
    false
  ])
  expect(
    (await runCommand(['backup', '-', '--data', 'old'], { folder: place, isTerminal: true })).stderr
  ).toContain('not text')
  expect((await runCommand(['restore', '-'], { folder: place })).stderr).toContain(
    'not standard input'
  )
  const asText = piped.stdout.toString('latin1')
  const copies: readonly (readonly [Uint8Array, string])[] = [
    [piped.stdout, 'intact'],
    [gzipSync(piped.stdout, { level: 1 }), 'intact'],
    [gzipSync(piped.stdout, { level: 1 }).subarray(0, -100), 'unexpected end of file'],
    [gzipSync(gzipSync(piped.stdout, { level: 1 }), { level: 0 }), 'compressed with gzip'],
    [Buffer.from(asText.replaceAll('\n', '\r\n'), 'latin1'), 'CRLF'],
    [Buffer.from(`\uFEFF${asText}`, 'utf16le'), 'PowerShell'],
    [
      Buffer.from(asText.replace('backup 2', 'backup 9'), 'latin1'),
      'has format 9, which this version does not read'
    ],
    [Buffer.from('{"cluster": "shop", "keys": []}'), 'not a backup'],
    [Buffer.alloc(0), 'cut short']
  ]
  for (const [copy, told] of copies) {
    await writeFile(join(place, 'copy'), copy)
    const { text, stderr } = await run('restore', 'copy', 'fresh', '--check')
    expect(text + stderr).toContain(told)
  }

  await old.forget({ force: true, timeoutMs: 0 })
  const rows = join(place, 'old', 'rows')
  for (const name of await readdir(rows))
    expect((await readFile(join(rows, name))).includes(texts[0]?.slice(500, 540) ?? '')).toBe(false)
  expect((await run('backup', 'whole', 'old')).stderr).toContain('ERR_CLOSED')
  expect((await readdir(place)).filter(name => name.endsWith('.partial'))).toEqual([])

  expect(JSON.parse((await run('restore', 'whole', 'fresh', '--json')).text)).toMatchObject({
    copies: 2,
    skipped: 0
  })
  expect([(await fresh.get('large')).texts, (await fresh.get(['cart', '1'])).texts]).toEqual([
    texts,
    ['milk']
  ])
  expect([fresh.peerId === old.peerId, fresh.replicaId === old.replicaId]).toEqual([false, false])
})

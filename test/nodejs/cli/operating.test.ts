/**
 * The metrics port, `top` and `repair` of one real process. `simulated/store/engine/operating.test.ts` has rings
 * and faults.
 */
import { once } from 'node:events'
import { existsSync, rmSync } from 'node:fs'
import { get, type IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { newFolder } from '../../setup/folders.ts'
import { deployFile, samplesOf, scrape, urlOf } from '../../setup/scrape.ts'
import { readText } from '../../setup/project.ts'
import { RunningPeer } from '../../setup/processes/program-process.ts'
import { runCommand, type ProgramResult } from '../../setup/processes/test-terminal.ts'

const folder = newFolder('operating')
const cluster = 'a "shop"'
let peer: RunningPeer
const command = (...words: readonly string[]): Promise<ProgramResult> =>
  runCommand([...words, '--data', peer.data])

beforeAll(async () => {
  peer = new RunningPeer(join(folder, 'data'), ['--cluster', cluster, '--metrics-port', '0'])
  await peer.ready()
  for (const value of ['milk', 'eggs'])
    await command('put', '["cart","42"]', '--value', value, '--add-sibling')
}, 90_000)

afterAll(async () => {
  await peer.stop()
  rmSync(folder, { recursive: true })
})

test('the metrics count requests and errors, and name no key', async () => {
  await command('put', 'cart', '--value', 'tea', '--context', 'AAAA')
  const text = await scrape(peer)
  expect(samplesOf(text)).toMatchObject({
    'request_duration_seconds_bucket{operation="put",le="+Inf"}': 3,
    'request_errors_total{code="ERR_CONTEXT_MALFORMED"}': 1,
    partitions_with_all_owners: 1024,
    keys: 1
  })
  expect(samplesOf(text)['disk_free_bytes']).toBeGreaterThan(0)
  expect(text).toContain(String.raw`cluster="a \"shop\""`)
  expect(text).not.toContain('cart')
})

test('the dashboard and the alerts use only metrics that are served, and each alert has a runbook and a test', async () => {
  const text = await scrape(peer)
  const used = (deployFile('alerts.yml') + deployFile('dashboard.json')).match(/dynamesh_\w+/g)
  expect(used?.filter(name => !new RegExp(`${name}[ {]`).test(text))).toEqual([])
  const alerts = deployFile('alerts.yml').match(/(?<=alert: )\w+/g) ?? []
  expect(readText('docs/operating/monitoring.md').match(/(?<=^### )Dynamesh\w+/gm)).toEqual(alerts)
  const runbooks = deployFile('alerts.yml').match(/(?<=runbook: ).*/g)
  expect(runbooks).toEqual(
    alerts.map(name => `dynamesh/docs/operating/monitoring.md#${name.toLowerCase()}`)
  )
  expect(readText('test/long/operating/alert-tests.yml').match(/Dynamesh\w+/g)).toEqual(alerts)
})

test('the port is on loopback, has two checks, and refuses other paths, methods and host names', async () => {
  const url = await urlOf(peer)
  const statusOf = async (path: string, method = 'GET'): Promise<number> =>
    (await fetch(new URL(path, url), { method })).status
  expect(url.hostname).toBe('127.0.0.1')
  expect(
    await Promise.all([
      statusOf('/health'),
      statusOf('/ready'),
      statusOf('/'),
      statusOf('/metrics', 'POST')
    ])
  ).toEqual([200, 200, 404, 405])
  const [rebound] = (await once(get(url, { headers: { host: 'evil.example' } }), 'response')) as [
    IncomingMessage
  ]
  expect(rebound.resume().statusCode).toBe(403)
})

test('a metrics port that is taken ends the start before a peer is made', async () => {
  const data = join(folder, 'second')
  const result = await runCommand([
    'start',
    '--cluster',
    'shop',
    '--data',
    data,
    '--metrics-port',
    (await urlOf(peer)).port
  ])
  expect(result).toMatchObject({
    code: 69,
    stderr: expect.stringContaining('--metrics-port') as string
  })
  expect(existsSync(data)).toBe(false)
})

test('top prints its tables, also over the network', async () => {
  expect((await command('top')).text).toMatch(
    /^hottest\n[^]*largest\n[^]*most conflicting\n.*\n +2 +1 {2}\["cart","42"\]\n\n1024 of 1024/
  )
  const { text } = await runCommand([
    'top',
    '--json',
    '--cluster',
    cluster,
    '--join',
    (await peer.addresses())[0] ?? ''
  ])
  expect(JSON.parse(text)).toMatchObject({
    largest: [{ key: '["cart","42"]', bytes: 8 }],
    unfinished: []
  })
})

test('repair takes a range or a key, and shows its progress', async () => {
  expect(
    (await command('repair', '--range', '0..63', '--json')).text.match(/(?<="compared":)\d+/g)
  ).toEqual(['0', '32', '64'])
  expect(await command('repair', '--key', '["cart",""]')).toMatchObject({
    code: 0,
    text: '1 of 1 partition compared, 0 copies sent\n'
  })
  for (const range of ['7..3', '0..1024', 'all'])
    expect((await command('repair', '--range', range)).code).toBe(64)
})

/** What a relay admits, forwards and refuses. */
import { once } from 'node:events'
import { readdir } from 'node:fs/promises'
import { createServer, get, type IncomingMessage } from 'node:http'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { WebSocket, WebSocketServer } from 'ws'
import { chunkBytesMax, windowBytes } from '../../../src/relay-formats/rendezvous.ts'
import { relayCircuitsOfPairMax, relayQueuedBytesMax } from '../../../src/dynamo/core/limits.ts'
import { startRelay, type RelayOptions } from '../../../src/entry/relay.ts'
import { relayLimitDefaults, relayPortDefault } from '../../../src/relay/nodejs/options.ts'
import { ByteQuota } from '../../../src/relay/limits/byte-quota.ts'
import { testClock } from '../../setup/network-peers.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { RunningProgram } from '../../setup/processes/program-process.ts'
import {
  barePeer,
  clusterKey,
  meshed,
  networkAt,
  newKey,
  portOf,
  sampleOf,
  testRelay,
  answerTo,
  fillWindow,
  from,
  refusal,
  registered
} from '../../setup/relay/relay-fixtures.ts'
import { until } from '../../setup/until.ts'

describe('limits', () => {
  test.each([
    ['connectionsMax', 1],
    ['addressConnectionsMax', 1],
    ['topicsMax', 1],
    ['addressTopicsMax', 1],
    ['topicPeersMax', 1],
    ['hourlyBytesMax', 100_000],
    ['addressHourlyBytesMax', 100_000]
  ])('%s is named in its refusal, and counted', async (limit, value) => {
    const relay = await testRelay({ limits: { [limit]: value } })
    const key = limit === 'topicPeersMax' ? clusterKey : newKey()
    expect(await answerTo(relay, from('2001:db8::1'))).toEqual(registered)
    expect(await answerTo(relay, { key, ...from('2001:db8::2') })).toEqual(refusal(limit))
    expect(sampleOf(relay, `refusals_total{reason="${limit}"}`)).toBe(1)
    expect(await answerTo(relay, { key, ...from('192.0.2.1') })).toEqual(
      limit.startsWith('address') ? registered : refusal(limit)
    )
  })

  test('only a trusted proxy names the address', async () => {
    const relay = await testRelay({ proxies: [], limits: { addressConnectionsMax: 1 } })
    await barePeer(relay, from('192.0.2.1'))
    expect(await answerTo(relay, from('192.0.2.2'))).toEqual(refusal('from one address'))
  })

  test('the pings of WebSocket count against the quota too', async () => {
    const ada = await barePeer(await testRelay({ limits: { hourlyBytesMax: 70_000 } }))
    for (let ping = 0; ping < 100; ping++) ada.socket.ping(new Uint8Array(125))
    expect(await ada.first('refused')).toEqual(refusal('70000 bytes an hour'))
  })

  test('a quota refills evenly, up to the bytes of one hour', () => {
    let nowMs = 0
    const quota = new ByteQuota(
      { ...relayLimitDefaults, addressHourlyBytesMax: 3600 },
      { ...testClock, monotonicMs: () => nowMs }
    )
    for (const [atMs, bytes] of [
      [0, 3600],
      [10_000, 10],
      [1e9, 3600]
    ] as const) {
      nowMs = atMs
      expect([quota.take('a', bytes), quota.take('a', 1)]).toEqual([
        undefined,
        'addressHourlyBytesMax'
      ])
    }
  })

  test('a pair has few circuits, and none takes more than its window', async () => {
    const relay = await testRelay()
    const [ada, ben] = [await barePeer(relay), await barePeer(relay)]
    for (let index = 0; index <= relayCircuitsOfPairMax; index++)
      fillWindow(ada, ben, 2 * index + 1)
    expect(await ada.first('close', 'refused')).toEqual({
      type: 'close',
      circuit: 2 * relayCircuitsOfPairMax + 1
    })
    ada.sendOn(1, 1)
    expect(await ada.first('refused')).toEqual(refusal('protocol'))
    expect(sampleOf(relay, 'circuits')).toBe(0)
  })

  test('a peer that does not read is dropped, and its queue is freed', async () => {
    const relay = await testRelay()
    const [ada, ben] = [await barePeer(relay), await barePeer(relay)]
    ben.socket.pause()
    for (let bytes = 0; bytes < 1.5 * relayQueuedBytesMax; bytes += windowBytes) {
      fillWindow(ada, ben, 1)
      ada.send({ type: 'close', circuit: 1 })
    }
    expect(await ada.first('left', 'refused')).toEqual({ type: 'left', peer: ben.id })
    expect(sampleOf(relay, 'refusals_total{reason="slow"}')).toBe(1)
    await until(() => sampleOf(relay, 'queued_bytes') === 0)
  })

  test.each([
    '',
    'null',
    '{"type":"constructor"}',
    '{"type":"close","circuit":-1}',
    '{"type":"registered"}',
    Buffer.of(1),
    Buffer.alloc(2 * chunkBytesMax)
  ])('malformed message %# ends its connection, and leaves nothing behind', async message => {
    const relay = await testRelay()
    const { socket } = await barePeer(relay)
    socket.send(message)
    await until(() => sampleOf(relay, 'connections') === 0)
    expect(sampleOf(relay, 'topics')).toBe(0)
  })
})

describe('a wrong setup', () => {
  const via = (hops: string) => (home: string) => ({ 'x-forwarded-for': home + hops })
  test.each<[string[], RelayOptions, (home: string) => Record<string, string>]>([
    [[], {}, via('')],
    [['names 203.0.113.9 after'], {}, via(', 203.0.113.9')],
    [[], { proxies: ['127.0.0.1', '203.0.113.9'] }, via(', 203.0.113.9')],
    [['127.0.0.1 is not trusted'], { proxies: ['10.0.0.1'] }, via('')],
    [['no X-Forwarded-For'], {}, () => ({ origin: 'https://lists.example' })],
    [
      ['--origin'],
      { origins: ['https://lists.example'] },
      () => ({ origin: 'http://other.example' })
    ],
    [['raise topicPeersMax'], { limits: { topicPeersMax: 1 } }, via('')]
  ])('gets the warnings %j with the options %j', async (expected, options, headersOf) => {
    const warnings: string[] = []
    const relay = await testRelay({ ...options, onWarning: message => warnings.push(message) })
    for (const home of [1, 2, 3])
      await barePeer(relay, { headers: headersOf(`198.51.100.${home}`) })
    expect(warnings).toEqual(expected.map((words): unknown => expect.stringContaining(words)))
  })

  test('without onWarning, the process gets the warning', async () => {
    const warned = vi.spyOn(process, 'emitWarning').mockReturnValue()
    onTestFinished(() => warned.mockRestore())
    const relay = await testRelay({ origins: ['https://lists.example'] })
    await barePeer(relay, { headers: { origin: 'http://other.example' } })
    expect(warned).toHaveBeenCalledWith(expect.stringContaining('--origin'))
  })

  // On Linux all of 127.0.0.0/8 is loopback, so 127.0.0.2 stands for another address of the machine.
  test.runIf(process.platform === 'linux').each([
    [[], true],
    [['--host', '127.0.0.1'], false]
  ])('with %j, the command listens at the PORT of its host', async (flags, isOnAllAddresses) => {
    const words = ['relay', '--no-mailboxes', ...flags]
    const program = new RunningProgram(words, undefined, { env: { PORT: '0' } })
    onTestFinished(async () => void (await program.stop()))
    const { port } = new URL(String((await program.event(({ event }) => event === 'ready'))['url']))
    const answersAt = (host: string) =>
      fetch(`http://${host}:${port}/health`).then(
        ({ ok }) => ok,
        () => false
      )
    expect(Number(port)).not.toBe(relayPortDefault)
    expect([await answersAt('127.0.0.1'), await answersAt('127.0.0.2')]).toEqual([
      true,
      isOnAllAddresses
    ])
  })

  test('on a host, the command names the missing flag, and can keep its metrics private', async () => {
    const words = ['relay', '--port', '0', '--metrics-port', '0', '--no-mailboxes']
    const program = new RunningProgram(words, undefined, { env: { PORT: '10000' } })
    onTestFinished(async () => void (await program.stop()))
    const url = String((await program.event(({ event }) => event === 'ready'))['url'])
    await until(() => program.notes.some(note => note.includes('add --host 0.0.0.0.')))
    expect((await fetch(`${url}/metrics`)).status).toBe(404)
    const metrics = await program.event(({ event }) => event === 'metrics')
    expect(await (await fetch(String(metrics['url']))).text()).toContain('relay_topics')
    expect(await program.stop()).toBe(0)
  })
})

test.each<[RelayOptions, Record<string, string>, number]>([
  [{}, {}, 200],
  [{}, { 'x-forwarded-for': '198.51.100.1' }, 404],
  [{}, { host: 'tasks.example' }, 404],
  [{ metrics: true }, { 'x-forwarded-for': '198.51.100.1' }, 200],
  [{ metrics: false }, {}, 404]
])('with %j, /metrics answers the headers %j with %i', async (options, headers, status) => {
  const { url } = await testRelay(options)
  const response = await new Promise<IncomingMessage>(resolve =>
    get(`${url}/metrics`, { headers }, resolve)
  )
  expect(response.resume().statusCode).toBe(status)
})

describe('starting', () => {
  test('the command serves peers, its health and its metrics, and ends at SIGTERM', async () => {
    const cwd = await temporaryFolder()
    const words = ['relay', '--port', '0', '--topic-peers-max', '2']
    const program = new RunningProgram(words, undefined, { cwd })
    onTestFinished(async () => void (await program.stop()))
    const url = String((await program.event(({ event }) => event === 'ready'))['url'])
    await meshed(await networkAt({ url }), await networkAt({ url }))
    expect(await (await fetch(`${url}/health`)).json()).toMatchObject({
      healthy: true,
      mailboxes: true
    })
    expect(await readdir(cwd)).toEqual(['mailboxes'])
    expect(await (await fetch(`${url}/metrics`)).text()).toContain(
      '\ndynamesh_relay_connections 2\n'
    )
    const third = await networkAt({ url })
    expect((await until(() => third.obstacle(url))).reason).toBe('refused')
    expect(await program.stop()).toBe(0)
  })

  test("on an app's server, it leaves other requests and WebSockets to the app", async () => {
    const server = createServer((_, response) => response.end('app'))
    await once(server.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => server.close().closeAllConnections())
    const relay = await testRelay({ port: undefined, server })
    server.on('upgrade', (request, socket, head) => {
      if (request.url === '/chat')
        new WebSocketServer({ noServer: true }).handleUpgrade(request, socket, head, chat =>
          chat.close(4000)
        )
    })
    await meshed(await networkAt(relay), await networkAt(relay))
    expect(await once(new WebSocket(new URL('/chat', relay.url)), 'close')).toContain(4000)
    await relay.stop()
    expect(await (await fetch(relay.url)).text()).toBe('app')
  })

  test('a port in use is an error that says so', async () => {
    await expect(startRelay({ port: portOf(await testRelay()) })).rejects.toMatchObject({
      code: 'ERR_LISTEN',
      message: expect.stringContaining('already listens')
    })
  })

  test.each([
    { port: -1 },
    { onWarning: 'log' },
    { origins: ['lists.example'] },
    { origins: ['https://lists.example/app'] },
    { proxies: ['caddy'] },
    { limits: { peersMax: 1 } },
    { limits: { topicsMax: 0 } },
    { path: '/relay' },
    { server: createServer() }
  ])('bad options %# are refused', async options => {
    await expect(startRelay(options as RelayOptions)).rejects.toMatchObject({ code: 'ERR_OPTIONS' })
  })
})

/** Attacks below libp2p: sockets that say nothing, too little, too slowly, or nonsense. */
import { connect, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { encodeUtf8 } from '../../../src/dynamo/core/bytes/codec.ts'
import { pick, randomBytes, strangerMark, type World } from './world.ts'

const connectMs = 5000

/** A socket to a port of some peer, or `undefined` when none is to be had. */
async function open(world: World, port: number): Promise<Socket | undefined> {
  const socket = connect({ host: '127.0.0.1', port })
  socket.on('error', () => {})
  socket.on('data', (bytes: Buffer) => world.heard(`port ${port}`, bytes))
  return new Promise(resolve => {
    const timer = setTimeout(() => socket.destroy(), connectMs)
    socket.once('connect', () => (clearTimeout(timer), resolve(socket)))
    socket.once('close', () => (clearTimeout(timer), resolve(undefined)))
  })
}

function somePort(world: World): number {
  const { tcpPort, webSocketPort } = pick(world.random, world.targets)
  return world.random.below(2) === 0 ? tcpPort : webSocketPort
}

/** A message of multistream-select: its length, the text, a line's end. */
function line(text: string): Uint8Array {
  return encodeUtf8(`${String.fromCharCode(text.length + 1)}${text}\n`)
}

const greeting = Buffer.concat([line('/multistream/1.0.0'), line('/noise')])

/** Hundreds of sockets, each sent `words`, held for a while. */
async function hold(world: World, words: Uint8Array): Promise<void> {
  const port = somePort(world)
  const opened = await Promise.all(
    Array.from({ length: 50 + world.random.below(300) }, () => open(world, port))
  )
  for (const socket of opened) socket?.write(words)
  await sleep(2000 + world.random.below(15_000))
  for (const socket of opened) socket?.destroy()
}

/** Sends `words` to a port and listens for a while. */
async function say(world: World, port: number, words: Uint8Array, waitMs = 1000): Promise<void> {
  const socket = await open(world, port)
  socket?.write(words)
  await sleep(waitMs)
  socket?.destroy()
}

async function saySlowly(world: World, port: number, words: Uint8Array): Promise<void> {
  const socket = await open(world, port)
  for (const byte of words.subarray(0, 30)) {
    if (socket?.writable !== true) return
    socket.write(Uint8Array.of(byte))
    await sleep(1000)
  }
  socket?.destroy()
}

const upgrade = [
  'GET / HTTP/1.1',
  'Host: 127.0.0.1',
  'Connection: Upgrade',
  'Upgrade: websocket',
  'Sec-WebSocket-Version: 13',
  'Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==',
  '',
  ''
].join('\r\n')

/** Head of a masked binary frame that claims `length` bytes. */
function webSocketFrame(length: bigint, firstByte = 0x82): Buffer {
  const head = Buffer.alloc(14)
  head[0] = firstByte
  head[1] = 0xff
  head.writeBigUInt64BE(length, 2)
  return head
}

async function webSocketNonsense(world: World): Promise<void> {
  const socket = await open(world, pick(world.random, world.targets).webSocketPort)
  if (socket === undefined) return
  socket.write(upgrade)
  await sleep(200)
  const kind = world.random.below(4)
  if (kind === 0) socket.write(webSocketFrame(2n ** 62n))
  else if (kind === 1) socket.write(Buffer.from(randomBytes(world.random, 500)))
  // Pings, and pieces of a message that never ends.
  else if (kind === 2)
    for (let i = 0; i < 2000; i++) socket.write(Buffer.from([0x89, 0x80, 0, 0, 0, 0]))
  else await pour(socket, webSocketFrame(90n * 1024n * 1024n), 89)
  await sleep(1000)
  socket.destroy()
}

/** Sends `head` and then `mebibytes` MiB, as fast as the other end takes them. */
async function pour(socket: Socket, head: Uint8Array, mebibytes: number): Promise<void> {
  socket.write(head)
  const part = Buffer.alloc(1024 * 1024, strangerMark)
  for (let sent = 0; sent < mebibytes && socket.writable; sent++) {
    if (!socket.write(part))
      await Promise.race([new Promise(resolve => socket.once('drain', resolve)), sleep(1000)])
  }
}

/** Many small requests: each costs the other end more than this one. */
async function askWithoutEnd(world: World): Promise<void> {
  const { tcpPort, webSocketPort } = pick(world.random, world.targets)
  const [port, start, question] = pick<readonly [number, Uint8Array, Uint8Array]>(world.random, [
    [tcpPort, line('/multistream/1.0.0'), line('ls')],
    [tcpPort, line('/multistream/1.0.0'), line('a')],
    [webSocketPort, encodeUtf8(upgrade), Uint8Array.of(0x89, 0x80, 0, 0, 0, 0)],
    [webSocketPort, encodeUtf8(upgrade), Uint8Array.of(0x82, 0x81, 0, 0, 0, 0, 1)],
    [webSocketPort, new Uint8Array(), encodeUtf8('GET / HTTP/1.1\r\nHost: peer\r\n\r\n')]
  ])
  const socket = await open(world, port)
  socket?.write(start)
  await sleep(200)
  socket?.write(Buffer.concat(Array.from({ length: 50_000 }, () => question)))
  await sleep(2000)
  socket?.destroy()
}

function requests(world: World): readonly string[] {
  const { canaries, targets } = world
  const host = `127.0.0.1:${targets[0]?.webSocketPort ?? 0}`
  return [
    `GET / HTTP/1.1\r\nHost: ${host}\r\n\r\n`,
    `GET /v1/status HTTP/1.1\r\nHost: ${host}\r\n\r\n`,
    `POST /v1/get HTTP/1.1\r\nHost: ${host}\r\nTransfer-Encoding: chunked\r\n\r\nfffffff\r\n${strangerMark}`,
    `POST / HTTP/1.1\r\nHost: ${host}\r\nContent-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\nGET /dynamesh.json HTTP/1.1\r\n\r\n`,
    `GET / HTTP/1.1\r\n${'X-Long: 0123456789\r\n'.repeat(5000)}`,
    upgrade.replace('Host: 127.0.0.1', 'Host: evil.example\r\nOrigin: https://evil.example'),
    `GET /${'%2e%2e/'.repeat(20)}etc/passwd HTTP/1.1\r\nHost: ${host}\r\n\r\n`.repeat(100),
    `CONNECT ${host} HTTP/1.1\r\nHost: ${host}\r\n\r\n`,
    `GET /${canaries.length} HTTP/0.9\r\n\r\n`
  ]
}

/**
 * Sends requests to the demo's page server on behalf of other origins. None of them may read the
 * secret.
 */
async function askPage(world: World): Promise<void> {
  const { pagePort: port } = world
  const heads = [
    `Host: evil.example:${port}`,
    `Host: localhost:${port}\r\nOrigin: https://evil.example`,
    `Host: localhost:${port}\r\nOrigin: null`,
    `Host: localhost:${port}\r\nSec-Fetch-Site: cross-site\r\nSec-Fetch-Mode: no-cors`,
    `Host: localhost:${port}.evil.example`,
    `Host: localhost`,
    `Host: evil.example\r\nX-Forwarded-Host: localhost:${port}`
  ]
  const paths = [
    '/dynamesh.json',
    '/dynamesh.json?',
    '//dynamesh.json',
    'http://localhost/dynamesh.json',
    '/%2e%2e/package.json'
  ]
  await say(
    world,
    port,
    encodeUtf8(`GET ${pick(world.random, paths)} HTTP/1.1\r\n${pick(world.random, heads)}\r\n\r\n`)
  )
}

/** A WebSocket port and a TCP port see the same address and port of a stranger. */
async function samePort(world: World): Promise<void> {
  const { tcpPort, webSocketPort } = pick(world.random, world.targets)
  const host = '127.0.0.1'
  const localAddress = `127.77.${world.random.below(250)}.${1 + world.random.below(250)}`
  const sockets: Socket[] = []
  for (let localPort = 20_000; localPort < 20_300; localPort++) {
    for (const port of [webSocketPort, tcpPort]) {
      const socket = connect({ host, port, localAddress, localPort })
      socket.on('error', () => {})
      sockets.push(socket)
      await sleep(2)
      if (port === tcpPort) socket.destroy()
    }
  }
  await sleep(5000)
  const held = sockets.filter(socket => socket.readyState === 'open').length
  if (held > 200) world.found(`one address holds ${held} silent sockets`)
  for (const socket of sockets) socket.destroy()
}

export const socketAttacks: Readonly<Record<string, (world: World) => Promise<void>>> = {
  'silent sockets': world => hold(world, new Uint8Array()),
  'half-finished handshakes': world =>
    hold(world, Buffer.concat([greeting, randomBytes(world.random, 2 + world.random.below(40))])),
  'half an HTTP request': world => hold(world, encodeUtf8('GET / HTTP/1.1\r\nHost: ')),
  'a byte a second': world =>
    saySlowly(world, somePort(world), world.random.below(2) === 0 ? greeting : encodeUtf8(upgrade)),
  'random bytes': world =>
    say(world, somePort(world), randomBytes(world.random, 1 + world.random.below(5000))),
  'a name of a gigabyte': world =>
    say(
      world,
      somePort(world),
      Buffer.concat([Uint8Array.of(0xff, 0xff, 0xff, 0xff, 4), Buffer.alloc(200_000, 97)])
    ),
  'HTTP requests': world =>
    say(world, somePort(world), encodeUtf8(pick(world.random, requests(world)))),
  'WebSocket nonsense': webSocketNonsense,
  'questions without end': askWithoutEnd,
  'forged pages': askPage,
  'two sockets of one port': samePort
}

/** What keeps a deploy and an import from overrunning an app. */
import { createServer } from 'node:http'
import { connect } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { PendingConnections } from '../../../../src/adapters/libp2p/admission/pending-connections.ts'
import { nodejsListener } from '../../../../src/entry/http.ts'
import { ReturningTabs } from '../../../../src/platforms/nodejs/app/returning-tabs.ts'
import { getMany, putMany } from '../../../../src/platforms/nodejs/control/many-keys.ts'
import { utf8 } from '../../../../src/store/support/text.ts'
import { eventually } from '../../../setup/until.ts'
import { virtualClock } from '../../../setup/virtual-clock.ts'
import { addOne, backEnd, browserAt, countOf, delivered, listening } from './app.ts'

test('in its first minutes, a server gives a crowd of tabs one turn after the other', async () => {
  const clock = virtualClock()
  let handshakes = 0
  const tabs = new ReturningTabs(clock, () => ({ handshakes, idleMs: 0 }))
  const waitsMs = (length: number): number[] => Array.from({ length }, () => tabs.nextWaitMs())
  expect(waitsMs(8).slice(4)).toEqual([0, 1000, 1030, 1060])
  expect(Math.max(...waitsMs(5000))).toBe(30_000)
  await clock.advance(30_000)
  expect(waitsMs(1)).toEqual([0])
  handshakes = 8
  expect(waitsMs(1)).toEqual([1000])
  await clock.advance(300_000)
  expect(Math.max(...waitsMs(200))).toBe(0)
})

test('while tabs queue, a server rests between two, and one that never rests takes four a second', async () => {
  const clock = virtualClock()
  let idleMs = 0
  const tabs = new ReturningTabs(clock, () => ({ handshakes: 0, idleMs }))
  for (let tab = 0; tab < 1000; tab++) tabs.nextWaitMs()
  await clock.advance(1000)
  async function takenInASecond(restMs: number): Promise<number> {
    let taken = 0
    for (let tab = 0; tab < 20; tab++) {
      await clock.advance(50)
      idleMs += restMs
      if (tabs.nextWaitMs() === 0) taken += 1
    }
    return taken
  }
  expect([await takenInASecond(10), await takenInASecond(0)]).toEqual([20, 4])
})

test('a new tab connects to a busy server, and one that comes back waits for work or a click', async () => {
  const { mesh } = await backEnd()
  let lists = 0
  const alwaysBusy = async (request: Request): Promise<Response> => {
    const response = await mesh.handle(request, null)
    if (!request.url.endsWith('dynamesh.json')) return response
    lists += 1
    return Response.json({
      ...((await response.json()) as object),
      waitMs: lists < 3 ? 1 : 1_000_000
    })
  }
  const { server, url } = await listening(createServer(nodejsListener(alwaysBusy)))
  const ends: (() => void)[] = []
  server.on('connection', socket => ends.push(() => socket.destroy()))
  const session = await (await browserAt(url))()
  await addOne(session.peer)
  await delivered(session)

  lists = 0
  for (const end of ends) end()
  await eventually(() => expect(lists).toBe(3))
  expect(session.peer.status().connections).toEqual([])

  await addOne(session.peer)
  await delivered(session)
  expect(await countOf(mesh.peer)).toBe(2)

  lists = 0
  for (const end of ends) end()
  await eventually(() => expect(lists).toBe(3))
  Object.assign(navigator, { userActivation: { isActive: true } })
  onTestFinished(() => void Reflect.deleteProperty(navigator, 'userActivation'))
  await eventually(() => expect(session.peer.status().connections).toHaveLength(1))
})

test('silent sockets do not make a server count as busy', async () => {
  const clock = virtualClock()
  const strangers = new PendingConnections(clock)
  const [first] = [1, 2, 3].map(port => strangers.accept('192.0.2.1', port, () => {}))
  await clock.advance(3000)
  first?.sent(32)
  expect(strangers.activeCount).toBe(1)
})

test('a frame that comes together with its upgrade is read', async () => {
  const { mesh } = await backEnd()
  const { server, url } = await listening(createServer())
  mesh.attach(server)
  const socket = connect(Number(new URL(url).port), '127.0.0.1').setEncoding('latin1')
  onTestFinished(() => void socket.destroy())
  let answer = ''
  socket.on('data', (text: string) => (answer += text))
  const upgrade =
    'GET /mesh/ HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n' +
    `Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: ${'A'.repeat(22)}==\r\n\r\n`
  const [ping, pong] = ['\x89\x82\0\0\0\0hi', '\x8a\x02hi']
  socket.write(upgrade + ping, 'latin1')
  await eventually(() => expect(answer).toContain(pong))
})

test('an import that has found a key absent replaces no value that has come since', async () => {
  const { peer } = (await backEnd()).mesh
  const key = utf8('task')
  for await (const { items } of getMany(peer, [key], {})) {
    await peer.put(key, null, 'typed')
    await putMany(
      peer,
      items.map(({ context }) => ({ key, context, value: utf8('imported') })),
      {}
    )
  }
  expect(new Set((await peer.get(key)).texts)).toEqual(new Set(['imported', 'typed']))
})

test.each([
  ['waits until a long backlog is short', [9000, 5000, 100]],
  ['does not wait for a backlog that stands still', [9000, 9000]]
])('an import %s', async (_, backlogs) => {
  const { peer } = (await backEnd()).mesh
  let looks = 0
  await putMany(Object.assign(peer, { backlog: () => backlogs[looks++] ?? 9000 }), [], {})
  expect(looks).toBe(backlogs.length)
})

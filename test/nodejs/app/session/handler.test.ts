/** The handler of a session, with a real server and real devices. */
import { expect, onTestFinished, test } from 'vitest'
import {
  authorityOf,
  createKey,
  createPeer,
  issueTicket,
  type Peer,
  type TicketGrant
} from '../../../../src/entry/nodejs.ts'
import { sessionHandler, type SessionHandlerOptions } from '../../../../src/entry/session-server.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { runOf } from '../../../../src/store/peer/service/direct-link.ts'
import { grantsOfSender, senderOf } from '../../../../src/app/keys/action-keys.ts'
import { until } from '../../../setup/until.ts'
import { errorOf, nextEvent } from '../../../setup/peers.ts'
import { patienceMs } from '../../../setup/patience.ts'

const board: TicketGrant[] = [{ prefix: 'board', read: true, write: true }]
const post = (user: string) => ({ method: 'POST', headers: { 'dynamesh-user': user } })

async function site(ofServer: object = {}) {
  const key = createKey()
  const common = { cluster: 'shop', authority: authorityOf(key), storage: 'memory', partitions: 64 }
  const start = async (options: object): Promise<Peer> => {
    const peer = await createPeer({ ...common, timeoutMs: patienceMs, ...options })
    onTestFinished(() => peer.stop({ discard: true }))
    return peer
  }
  const peer = await start({
    ...ofServer,
    durable: true,
    listen: ['/ip4/127.0.0.1/tcp/0'],
    ticket: ({ peerId }: Peer) => issueTicket(key, { cluster: 'shop', peerId, role: 'operator' })
  })
  const handlerWith = (
    login: SessionHandlerOptions['login'],
    onError = (_error: unknown) => {},
    options: Partial<SessionHandlerOptions> = {}
  ) => {
    const handle = sessionHandler({ peer, key, path: '/api/mesh', login, onError, ...options })
    const ask = (route: string, init?: RequestInit) =>
      handle(new Request(`http://app.test/api/mesh${route}`, init))
    const device = (user: string | (() => string)) =>
      start({
        durable: false,
        join: peer.status().addresses,
        ticket: async ({ peerId }: Peer) =>
          (
            (await (
              await ask(`/tickets/${peerId}`, post(typeof user === 'string' ? user : user()))
            ).json()) as { ticket: string }
          ).ticket
      })
    return { handle, ask, device }
  }
  return { key, peer, start, handlerWith }
}

test("another app server renews the tickets of all of a user's devices", async () => {
  const { handlerWith } = await site()
  let grants = board
  const login = async () => ({ user: 'ben', grants })
  const [one, other] = [handlerWith(login), handlerWith(login)]
  const devices = [await one.device('ben'), await one.device('ben')]
  for (const device of devices) await device.put('board', null, 'card')
  grants = []
  const renewed = devices.map(device => nextEvent(device, 'ticket:renewed'))
  await other.handle.renew('ben')
  await Promise.all(renewed)
  for (const device of devices)
    expect(await errorOf(() => device.get('board'))).toMatchObject({ code: 'ERR_FORBIDDEN' })
})

test('a ticket does not have grants that were taken away while it was signed', async () => {
  const { handlerWith } = await site()
  let calls = 0
  const device = await handlerWith(() => ({
    user: 'ben',
    grants: calls++ === 0 ? board : []
  })).device('ben')
  expect(await errorOf(() => device.get('board'))).toMatchObject({ code: 'ERR_FORBIDDEN' })
})

test('it names the user, and refuses nobody, another user and another site', async () => {
  const { key, peer, handlerWith } = await site()
  const { handle, ask } = handlerWith(() => ({ user: 'zoë', grants: board }))
  const account = await ask('')
  expect([await account.json(), account.headers.get('cache-control')]).toEqual([
    { user: 'zoë', authority: authorityOf(key) },
    'no-store'
  ])
  const [route, own] = [`/tickets/${peer.peerId}`, post('zo%C3%AB')]
  const answers = await Promise.all([
    ask(route, own),
    handlerWith(() => undefined).ask(route, own),
    ask(route, post('ada')),
    ask(route, { ...own, headers: { ...own.headers, origin: 'https://other.example' } }),
    ask(route, { method: 'POST' }),
    ask('/tickets/any', own),
    ask(route),
    ask('/other')
  ])
  expect(answers.map(({ status }) => status)).toEqual([200, 401, 401, 403, 400, 400, 405, 404])
  const ofFiles = (init: RequestInit) => handle.login(new Request('http://app.test/files', init))
  expect([await ofFiles(post('ada')), (await ofFiles(own))?.user]).toEqual([undefined, 'zoë'])
})

test('a login that throws is told to the server, and is no end of the login', async () => {
  const { handlerWith } = await site()
  const told = Promise.withResolvers<unknown>()
  const { ask } = handlerWith(() => Promise.reject(new Error('password=secret')), told.resolve)
  const answer = await ask('')
  expect([answer.status, (await answer.text()).includes('secret')]).toEqual([500, false])
  expect(await told.promise).toMatchObject({ cause: { message: 'password=secret' } })
})

test('a name of 512 bytes gets tickets, and a longer one is refused at the first request', async () => {
  const { handlerWith } = await site()
  const user = 'ü'.repeat(256)
  const { handle, device } = handlerWith(() => ({ user, grants: board }))
  const peer = await device(encodeURIComponent(user))
  await Promise.all([nextEvent(peer, 'ticket:renewed'), handle.renew(user)])
  const answer = await handlerWith(() => ({ user: `${user}!`, grants: board })).ask('')
  expect(await answer.text()).toContain('1..512 bytes. This one has 513.')
})

const byHeader = ({ headers }: Request) => ({
  user: headers.get('dynamesh-user') ?? '',
  grants: board
})

test('a connected device changes its user, and a ticket for its id takes nothing from it', async () => {
  const { ask, device } = (await site()).handlerWith(request => {
    const { user } = byHeader(request)
    return { user, grants: [{ prefix: user, read: true, write: true }] }
  })
  let cashier = 'ada'
  const till = await device(() => cashier)
  await till.put('ada', null, 'tea')
  expect((await ask(`/tickets/${till.peerId}`, post('ben'))).status).toBe(200)
  await till.put('ada', null, 'jam')
  cashier = 'ben'
  await till.renewTicket()
  await till.put('ben', null, 'milk')
  expect(await errorOf(() => till.get('ada'))).toMatchObject({ code: 'ERR_FORBIDDEN' })
})

test('a shared login gets tickets for more devices than the 100 that may be connected', async () => {
  const { peer, handlerWith } = await site()
  const { ask } = handlerWith(byHeader)
  for (let count = 0; count < 101; count++)
    expect((await ask(`/tickets/${authorityOf(createKey())}`, post('visitor'))).status).toBe(200)
  expect(runOf(peer).options.hooks.connectionsMax).toBe(100)
})

test('a server admits a bounded number of devices of one user, whatever tickets she has', async () => {
  const { key, peer, start, handlerWith } = await site()
  handlerWith(byHeader, () => {}, { devicesMax: 2 })
  const device = (user: () => string) =>
    start({
      durable: false,
      join: peer.status().addresses,
      ticket: ({ peerId }: Peer) => {
        const grants = [...board, ...grantsOfSender(senderOf(user(), peerId))]
        return issueTicket(key, { cluster: 'shop', peerId, grants })
      }
    })
  const isIn = ({ peerId }: Peer): boolean =>
    runOf(peer).ringPeer.gate.clients.has(peerId as PeerId)
  const bens = await Promise.all([1, 2, 3].map(() => device(() => 'ben')))
  let cashier = 'ada'
  const till = await device(() => cashier)
  await until(() => isIn(till) && bens.filter(isIn).length >= 2)
  expect(bens.filter(isIn)).toHaveLength(2)

  cashier = 'ben'
  till.renewTicket().catch(() => undefined)
  await until(() => !isIn(till))
  await till.stop()

  const late = bens.find(each => !isIn(each)) ?? expect.unreachable()
  await bens.find(isIn)?.stop()
  await until(() => isIn(late))
})

test.each([
  ['with room', {}],
  ['that is full', { keysMax: 1 }]
])('one account gets tickets for a bounded number of devices of a server %s', async (_, limit) => {
  const { handlerWith } = await site(limit)
  const { ask } = handlerWith(byHeader, () => {}, { devicesMax: 3 })
  const statusOf = async (peerId: string, user = 'ben') =>
    (await ask(`/tickets/${peerId}`, post(user))).status
  const [first = '', last = '', ...ids] = Array.from({ length: 12 }, () => authorityOf(createKey()))
  expect(await statusOf(first)).toBe(200)
  const atOnce = await Promise.all(ids.map(id => statusOf(id)))
  expect(atOnce.filter(status => status === 200)).toHaveLength(2)
  expect([await statusOf(last), await statusOf(first), await statusOf(last, 'ada')]).toEqual([
    429, 200, 200
  ])
})

test('bad options and a bad user are refused', async () => {
  const { key, peer, handlerWith } = await site()
  const login = () => undefined
  expect(() => sessionHandler({ key, login } as never)).toThrow(/peer must be/)
  expect(() => sessionHandler({ peer, key: 'no key', login })).toThrow(/not the key/)
  await expect(handlerWith(login).handle.renew('')).rejects.toMatchObject({ code: 'ERR_OPTIONS' })
})

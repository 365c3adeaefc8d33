import { get } from 'node:http'
import { expect, test } from 'vitest'
import { grantsKey } from '../../../../src/dynamo/core/members/grants.ts'
import { signMember } from '../../../../src/dynamo/core/members/member-record.ts'
import { termsOf } from '../../../../src/dynamo/core/members/ticket.ts'
import {
  ed25519Identity,
  ed25519Verifier
} from '../../../../src/adapters/identity/ed25519-identity.ts'
import type { PeerId, ReplicaId } from '../../../../src/dynamo/core/identifiers.ts'
import {
  authorityOf,
  createKey,
  issueTicket,
  memoryStorage,
  type KeyInput,
  type TicketGrant,
  type TicketOptions
} from '../../../../src/entry/nodejs.ts'
import { encodeHello, validateHello } from '../../../../src/dynamo/protocol/membership/hello.ts'
import { parseTicketText } from '../../../../src/store/engine/access/ticket-text.ts'
import { keyBytes } from '../../../../src/store/support/key-input.ts'
import {
  addressOf,
  errorOf,
  nextEvent,
  startPeer,
  temporaryFolder,
  until
} from '../../../setup/peers.ts'

const key = createKey()
const authority = authorityOf(key)
const holder = ed25519Identity(new Uint8Array(32))

function ticketOf(terms: Partial<TicketOptions>, by = key): string {
  return issueTicket(by, { cluster: 'test', peerId: holder.peerId, ...terms })
}

test.each<[TicketGrant['prefix'], KeyInput[], KeyInput[]]>([
  [
    'user:4',
    ['user:4', 'user:4/a', 'user:4:a', ['user:4', 'a'], ['user:4:b', 'a']],
    ['user:42', 'user:', ['user:42', 'a'], ['user:4\\:x', 'a'], ['user', '4']]
  ],
  [['user:4/'], ['user:4/a', ['user:4', 'a']], ['user:4', 'user:42/a']],
  [['user:4'], [['user:4', 'a']], [['user:42', 'a']]],
  [
    ['cart', '4'],
    [
      ['cart', '4'],
      ['cart', '4:a']
    ],
    [['cart', '42'], 'cart']
  ],
  [[], ['a', Uint8Array.of(0xff)], []]
])('the prefix %j covers %j, and not %j', (prefix, covered, others) => {
  const grants =
    termsOf(parseTicketText(ticketOf({ grants: [{ prefix, read: true }] })).ticket)?.grants ?? []
  expect([...covered, ...others].filter(each => grantsKey(grants, 'read', keyBytes(each)))).toEqual(
    covered
  )
  expect(covered.filter(each => grantsKey(grants, 'write', keyBytes(each)))).toEqual([])
})

test.each<object>([
  ...['', 'user:', undefined, ['cart', ''], ['cart', undefined]].map(prefix => ({
    grants: [{ prefix, read: true }]
  })),
  { grants: [{ prefix: 'a' }] },
  { grants: [{ prefix: [], exact: true, read: true }] },
  { role: 'replica', grants: [] },
  { role: 'admin' },
  { role: 'replica', user: 'ada' },
  { user: '' },
  { user: {} },
  { peerId: 'somebody' },
  { lifetimeMs: 31 * 86_400_000 }
])('no ticket is issued for %j', async terms => {
  expect((await errorOf(() => ticketOf(terms))).code).toBe('ERR_OPTIONS')
})

test('a hello is refused with the reason, if its ticket is stolen, foreign, expired or postdated', () => {
  const configuration = {
    cluster: 'test',
    partitions: 8,
    replicas: 3,
    keys: [authority as PeerId],
    hasAuthority: true
  }
  const said = {
    incarnation: 1,
    sequence: 0,
    status: 'up',
    weight: 0,
    durable: false,
    zone: undefined,
    addresses: [],
    ending: 0
  } as const
  const record = signMember(
    { ...said, peerId: holder.peerId, replica: 'a'.repeat(16) as ReplicaId },
    'test',
    holder
  )
  const judge = (text: string, laterMs = 0): string => {
    const { ticket } = parseTicketText(text)
    const hello = encodeHello(configuration, { member: { ...record, ticket }, timeMs: 1 })
    const judged = validateHello(
      configuration,
      holder.peerId,
      () => hello,
      ed25519Verifier,
      (termsOf(ticket)?.issuedMs ?? 0) + laterMs
    )
    return 'refusal' in judged ? judged.refusal.message : 'admitted'
  }
  for (const text of [
    ticketOf({ peerId: authority }),
    ticketOf({ cluster: 'other' }),
    ticketOf({}, createKey())
  ])
    expect(judge(text)).toMatch(/another peer or cluster, or of another authority/)
  expect(judge(ticketOf({}), 3_600_001)).toMatch(/expired/)
  expect(judge(ticketOf({}), -60_001)).toMatch(/future: the clock/)
  expect(judge(ticketOf({}), -60_000)).toBe('admitted')
  // A clock at 1970 cannot tell whether a ticket has expired, and need not if it has no end.
  const to1970Ms = 30_000 - Date.now()
  expect(judge(ticketOf({ role: 'replica' }), to1970Ms)).toBe('admitted')
  expect(judge(ticketOf({ role: 'replica', lifetimeMs: 1000 }), to1970Ms)).toMatch(/future/)
  expect(judge(ticketOf({}), to1970Ms)).toMatch(/future/)
})

test('a wrong ticket text fails the start with the id to issue one for, and a key in the wrong place is not quoted', async () => {
  const storage = memoryStorage()
  const { code, message, details } = await errorOf(() =>
    startPeer({ storage, authority, ticket: key })
  )
  expect(code).toBe('ERR_NOT_ADMITTED')
  expect(
    message + (await errorOf(() => startPeer({ authority: key, ticket: 'x' }))).message
  ).not.toContain(key)
  const peer = await startPeer({
    storage,
    authority,
    ticket: ticketOf({ peerId: String(details['peerId']), role: 'replica' })
  })
  expect(peer.status().ticket).toEqual({ role: 'replica', expiresAt: undefined })
})

test('a device that was refused without a ticket gets in after its login, under either of two authorities', async () => {
  const next = createKey()
  const both = [authorityOf(next), authority]
  const edge = await startPeer({
    authority: both,
    ticket: ({ peerId }) => ticketOf({ peerId, role: 'replica' })
  })
  const refused = nextEvent(edge, 'peer:refused')
  let isSignedIn = false
  const device = await startPeer({
    authority: both,
    durable: false,
    join: [addressOf(edge)],
    ticket: ({ peerId }) =>
      isSignedIn
        ? ticketOf({ peerId, grants: [{ prefix: 'k', write: true }] }, next)
        : 'Unauthorized'
  })
  expect((await refused).message).toMatch(/no ticket/)
  await device.put('k', null, 'early')
  expect((await errorOf(() => device.renewTicket())).message).toMatch(/not a ticket/)
  isSignedIn = true
  await device.renewTicket()
  await until(edge, () => edge.status().keys === 1)
  expect((await edge.get('k')).texts).toEqual(['early'])
})

test('a page of another site cannot open a WebSocket to a local cluster', async () => {
  const port =
    addressOf(await startPeer({ listen: ['/ip4/127.0.0.1/tcp/0/ws'] })).split('/')[4] ?? ''
  const headers = {
    connection: 'upgrade',
    upgrade: 'websocket',
    'sec-websocket-version': '13',
    'sec-websocket-key': `${'A'.repeat(22)}==`
  }
  const opens = (origin: string): Promise<boolean> =>
    new Promise(resolve => {
      get({ host: '127.0.0.1', port, headers: { ...headers, origin } }, () => resolve(false))
        .on('error', () => resolve(false))
        .on('upgrade', (_response, socket) => resolve(socket.destroy().destroyed))
    })
  expect([await opens('http://localhost:5173'), await opens('https://evil.example')]).toEqual([
    true,
    false
  ])
})

/** A server, and a ticket function whose first ticket is ended before its device can present it. */
async function serverThatEndsFirstTicket() {
  const server = await startPeer({
    authority,
    ticket: ({ peerId }) => ticketOf({ peerId, role: 'operator' })
  })
  await server.put('a', null, 'tea')
  let calls = 0
  const ticket = async ({ peerId }: { peerId: string }) => {
    const text = ticketOf({ peerId, grants: [{ prefix: 'a', read: true }] })
    if (++calls === 1) await server.expireTickets(peerId)
    return text
  }
  return { authority, join: [addressOf(server)], ticket }
}

test('a new device starts although its rights change between its first ticket and its hello', async () => {
  const device = await startPeer({ ...(await serverThatEndsFirstTicket()), timeoutMs: 30_000 })
  expect((await device.get('a')).texts).toEqual(['tea'])
})

test('a new device that gets no other than its ended ticket does not start', async () => {
  const options = await serverThatEndsFirstTicket()
  let first: Promise<string> | undefined
  const starting = startPeer({ ...options, ticket: asked => (first ??= options.ticket(asked)) })
  await expect(starting).rejects.toMatchObject({ code: 'ERR_NOT_ADMITTED' })
})

test('a revoked peer without data fails to start with ERR_REVOKED', async () => {
  const server = await startPeer({
    authority,
    ticket: ({ peerId }) => ticketOf({ peerId, role: 'operator' })
  })
  const starting = (): Promise<unknown> =>
    startPeer({
      authority,
      listen: [],
      join: [addressOf(server)],
      ticket: async ({ peerId }) => {
        await server.revoke(peerId)
        return ticketOf({ peerId })
      }
    })
  expect(await errorOf(starting)).toMatchObject({
    code: 'ERR_REVOKED',
    details: { peer: server.peerId }
  })
})

/** All users have the same grants, so only `user` tells them apart. */
const ticketFor =
  (user: () => TicketOptions['user']) =>
  ({ peerId }: { peerId: string }): string =>
    ticketOf({ peerId, user: user(), grants: [{ prefix: 'list', read: true, write: true }] })
const ofAnotherUser = {
  code: 'ERR_NOT_ADMITTED',
  message: expect.stringContaining('another user') as string
}

test("Ada's unsent write waits for her, whoever logs in on her storage meanwhile", async () => {
  const server = await startPeer({
    authority,
    ticket: ({ peerId }) => ticketOf({ peerId, role: 'operator' })
  })
  const storage = await temporaryFolder()
  const visit = (user: TicketOptions['user'], join: string[] = []) =>
    startPeer({ authority, storage, durable: false, join, ticket: ticketFor(() => user) })
  const ada = await visit(4)
  await ada.put('list/tea', null, 'of Ada')
  await ada.stop()
  await (await visit(undefined)).stop()

  await expect(visit('ben', [addressOf(server)])).rejects.toMatchObject(ofAnotherUser)
  expect(server.status().keys).toBe(0)
  await (await visit('4', [addressOf(server)])).sent()
  expect((await server.get('list/tea')).texts).toEqual(['of Ada'])
})

test('a storage in which 0.11.0 has noted Ada as its user serves only her', async () => {
  const storage = memoryStorage()
  const visit = (user?: string) =>
    startPeer({ authority, storage, durable: false, ticket: ticketFor(() => user) })
  await (await visit()).stop()
  await storage.open()
  const value = Uint8Array.from(
    Buffer.from('fdee430d40bd57deeac186cd9790033d0f06f909a8806e7ce6e717ab7c7d5029', 'hex')
  )
  await storage.write([{ type: 'put', key: keyBytes('mticket-user/1'), value }])
  await storage.close()
  await expect(visit('ben')).rejects.toMatchObject(ofAnotherUser)
  expect((await visit('ada')).stopped().snapshot()).toBeUndefined()
})

test("a visitor may log in as Ada, and Ben's login then stops her peer", async () => {
  let user: string | undefined
  const peer = await startPeer({ authority, durable: false, ticket: ticketFor(() => user) })
  user = 'ada'
  await peer.renewTicket()
  user = 'ben'
  await expect(peer.renewTicket()).rejects.toMatchObject(ofAnotherUser)
  expect(peer.stopped().snapshot()).toMatchObject(ofAnotherUser)
})

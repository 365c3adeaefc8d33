/** Whose `ticket` function a shared peer goes by, when its tabs have different logins. */
import { expect, test } from 'vitest'
import {
  authorityOf,
  createKey,
  counter,
  issueTicket,
  moveEntry,
  record,
  type Peer,
  type PeerOptions
} from '../../../../src/entry/nodejs.ts'
import { patienceMs } from '../../../setup/patience.ts'
import { addressOf, errorOf, nextEvent, startPeer, until } from '../../../setup/peers.ts'
import { origin } from '../origin.ts'

const patient = { timeout: patienceMs }
const key = createKey()
const common = { cluster: 'tabs', partitions: 64, authority: authorityOf(key) }
const prefixes = {
  visitor: ['news'],
  ada: ['news', 'ada', 'board'],
  removed: ['news', 'ada'],
  ben: ['news', 'ben']
}

/** What the ticket route does for a tab: it issues a ticket with these prefixes, or none. */
type Login = keyof typeof prefixes | 'refused' | 'silent'

interface LoginTab {
  readonly peer: Peer
  login: Login
  /** The signal of each call of the tab's function. */
  readonly calls: AbortSignal[]
  /** The route answers when this resolves. */
  answered: Promise<void>
}

function site(more: Partial<PeerOptions> = {}): (login: Login) => Promise<LoginTab> {
  const open = origin()
  return async first => {
    const tab = { login: first, calls: [] as AbortSignal[], answered: Promise.resolve() }
    const ticket: PeerOptions['ticket'] = async ({ peerId, signal }) => {
      const { login } = tab
      tab.calls.push(signal)
      await tab.answered
      if (login === 'refused') throw new Error('the route answered 401')
      if (login === 'silent') return new Promise(() => undefined)
      const grants = prefixes[login].map(prefix => ({ prefix, read: true, write: true }))
      return issueTicket(key, { cluster: 'tabs', peerId, grants })
    }
    const peer = await open({ ...common, ...more, ticket })
    await expect.poll(() => tab.calls.length, patient).toBeGreaterThan(0)
    return Object.assign(tab, { peer })
  }
}

async function siteWithServer(): Promise<{
  readonly server: Peer
  readonly open: (login: Login) => Promise<LoginTab>
}> {
  const server = await startPeer({
    ...common,
    ticket: ({ peerId }) => issueTicket(key, { cluster: 'tabs', peerId, role: 'operator' })
  })
  return { server, open: site({ join: addressOf(server) }) }
}

/** The prefixes that the shared ticket grants. */
async function granted({ peer }: LoginTab): Promise<readonly string[]> {
  const all = ['news', 'ada', 'board', 'ben']
  const reads = await Promise.allSettled(all.map(prefix => peer.get(prefix)))
  const isForbidden = (read: PromiseSettledResult<unknown> | undefined): boolean =>
    read?.status === 'rejected' && (read.reason as { code: string }).code === 'ERR_FORBIDDEN'
  return all.filter((_, index) => !isForbidden(reads[index]))
}

test('renewTicket takes the ticket of the tab that calls it, also a smaller one or that of another user', async () => {
  const open = site()
  const [leader, follower] = [await open('ada'), await open('ada')]
  for (const login of ['visitor', 'ben'] as const) {
    follower.login = login
    await follower.peer.renewTicket()
    expect(await granted(leader)).toEqual(prefixes[login])
  }
  await leader.peer.renewTicket()
  expect(await granted(follower)).toEqual(prefixes.ada)
})

test('renewTicket of a tab without a login is helped by another, and names its own failure if none helps', async () => {
  const open = site()
  const [leader, follower] = [await open('visitor'), await open('refused')]
  leader.login = 'ada'
  await follower.peer.renewTicket()
  expect(await granted(follower)).toEqual(prefixes.ada)
  leader.login = 'refused'
  const failed = nextEvent(leader.peer, 'ticket:failed')
  const { code, message } = await errorOf(() => follower.peer.renewTicket())
  expect([code, message, await failed]).toEqual([
    'ERR_NOT_ADMITTED',
    expect.stringContaining('answered 401'),
    { message }
  ])
})

test('renewTicket does not wait for the silent function of another tab', async () => {
  const open = site()
  const [leader, follower] = [await open('visitor'), await open('visitor')]
  leader.login = 'silent'
  void leader.peer.renewTicket().catch(() => undefined)
  follower.login = 'ada'
  await follower.peer.renewTicket()
  expect([await granted(leader), leader.calls.at(-1)?.aborted]).toEqual([prefixes.ada, false])
})

test.each(['refused', 'silent', 'visitor'] as const)(
  'a renewal by itself asks the other tabs if the leader is %s',
  async login => {
    const { server, open } = await siteWithServer()
    const [leader, follower] = [await open('ada'), await open('refused')]
    leader.login = login
    follower.login = 'removed'
    await server.expireTickets(leader.peer.peerId)
    await expect.poll(() => granted(leader), patient).toEqual(prefixes.removed)
    await leader.peer.put('ada', null, 'sent')
    await until(server, () => server.status().keys === 1)
  }
)

test('a tab that starts while the leader is refused lets the waiting writes through', async () => {
  const { server, open } = await siteWithServer()
  const refused = nextEvent(server, 'peer:refused')
  const leader = await open('refused')
  await refused
  await leader.peer.put('ada', null, 'waiting')
  await open('ada')
  await until(server, () => server.status().keys === 1)
  expect((await server.get('ada')).texts).toEqual(['waiting'])
})

test('a new tab adds its grants, and a visitor or another user takes none away, not even as the next leader', async () => {
  const open = site()
  const [first, visitor, ben] = [
    await open('visitor'),
    await open('visitor'),
    await open('refused')
  ]
  const ada = await open('ada')
  await expect.poll(() => granted(first), patient).toEqual(prefixes.ada)
  ben.login = 'ben'
  await open('visitor')
  // Ada's tab answers no more, so a ticket that is lost would not come back.
  ada.login = 'refused'
  for (const [leader, next] of [
    [first, visitor],
    [visitor, ben]
  ] as const) {
    await leader.peer.stop()
    expect([await granted(next), next.peer.status().tab]).toEqual([prefixes.ada, 'leader'])
  }
})

test('the tab of another user is not taken for help', async () => {
  const { server, open } = await siteWithServer()
  const [ada, ben] = [await open('ada'), await open('ben')]
  ada.login = 'refused'
  const failed = nextEvent(ada.peer, 'ticket:failed')
  await server.expireTickets(ada.peer.peerId)
  await failed
  expect(ben.calls.length).toBeGreaterThan(1)
  expect(await errorOf(() => ada.peer.get('ben'))).toMatchObject({ code: 'ERR_FORBIDDEN' })
})

test("a visitor's tab does not end a valid ticket when the route fails once", async () => {
  const open = site()
  const [ada, visitor] = [await open('ada'), await open('visitor')]
  ada.login = 'refused'
  expect(await errorOf(() => ada.peer.renewTicket())).toMatchObject({ code: 'ERR_NOT_ADMITTED' })
  expect(await granted(visitor)).toEqual(prefixes.ada)
})

test('a late answer does not undo what a later renewTicket has taken', async () => {
  const open = site()
  const [leader, follower] = [await open('ada'), await open('ada')]
  const late = Promise.withResolvers<void>()
  leader.answered = late.promise
  const earlier = leader.peer.renewTicket()
  follower.login = 'visitor'
  await follower.peer.renewTicket()
  late.resolve()
  await earlier
  expect(await granted(leader)).toEqual(prefixes.visitor)
})

test('the call of a tab that stops is aborted, and that tab is asked no more', async () => {
  const open = site()
  const [leader, follower] = [await open('ada'), await open('silent')]
  await follower.peer.stop()
  leader.login = 'refused'
  await errorOf(() => leader.peer.renewTicket())
  expect(follower.calls.map(({ aborted }) => aborted)).toEqual([true])
})

test('an edit follows its moved entry, although only a following tab knows the collection', async () => {
  const { server, open } = await siteWithServer()
  const [leader, follower] = [await open('ada'), await open('ada')]
  const of = record({ euros: counter() })
  const bills = (peer: Peer, list: string) => peer.collection('board', { of }).in('firm').in(list)
  const source = ['board:firm:new', '7'] as const
  await bills(server, 'new').put('7', { euros: 80 })
  const before = await server.get(source)
  await bills(server, 'new').update('7', () => ({ euros: 85 }))
  const [tipped = ''] = (await server.get(source)).values
  await server.update(source, () => before.values[0])
  const { context } = await follower.peer.get(source)
  await moveEntry(bills(server, 'new'), '7', { to: bills(server, 'paid') })
  const refusals: unknown[] = []
  leader.peer.addEventListener('write:refused', event => refusals.push(event))
  const paid = bills(follower.peer, 'paid')
  await follower.peer.put(source, context, tipped)
  await follower.peer.sent()
  expect((await paid.get('7')).value).toEqual({ euros: 85 })
  expect((await bills(server, 'new').get('7')).value).toBeUndefined()
  expect(refusals).toEqual([])
})

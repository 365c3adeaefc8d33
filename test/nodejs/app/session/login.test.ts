/** A page's login, against the real handler. Answers come late, or not at all. */
import { join } from 'node:path'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { earlyRows } from '../../../../src/app/rendered/early-rows.ts'
import { PageSession } from '../../../../src/app/session/page-session.ts'
import { openSessionOn, type Openers } from '../../../../src/app/session/session.ts'
import type { Session, SessionOptions } from '../../../../src/app/session/types.ts'
import { openFiles } from '../../../../src/entry/nodejs-files.ts'
import { authorityOf, createKey, createPeer, issueTicket } from '../../../../src/entry/nodejs.ts'
import { sessionHandler } from '../../../../src/entry/session-server.ts'
import type { Live } from '../../../../src/store/support/live.ts'
import { patienceMs } from '../../../setup/patience.ts'
import { temporaryFolder } from '../../../setup/peers.ts'

afterEach(() => void vi.unstubAllGlobals())

type Network = (request: Request, answer: () => Promise<Response>) => Promise<Response>

const direct: Network = (_request, answer) => answer()
const offline: Network = () => Promise.reject(new TypeError('Failed to fetch'))
const isTicket = ({ method }: Request): boolean => method === 'POST'

const photoOfBen = { path: `ben/photos/${'0'.repeat(32)}`, size: 1, type: '', hash: '0'.repeat(64) }

let browsers = 0

/** A browser in which Ada is logged in, and her site. */
async function browser() {
  const [key, cluster, folder] = [createKey(), `shop-${++browsers}`, await temporaryFolder()]
  const common = { partitions: 64, timeoutMs: patienceMs }
  const peer = await createPeer({
    ...common,
    cluster,
    authority: authorityOf(key),
    storage: 'memory',
    durable: true,
    listen: ['/ip4/127.0.0.1/tcp/0'],
    ticket: ({ peerId }) => issueTicket(key, { cluster, peerId, role: 'operator' })
  })
  onTestFinished(() => peer.stop({ discard: true }))
  const state = { user: 'ada', network: direct, isStorageFull: false }
  const login = () => state.user !== '' && { user: state.user, grants: [] }
  const handle = sessionHandler({ peer, key, login })
  const stored = new Map<string, string>()
  vi.stubGlobal('addEventListener', () => {})
  vi.stubGlobal('localStorage', {
    getItem: (name: string) => stored.get(name) ?? null,
    removeItem: (name: string) => stored.delete(name),
    setItem: (name: string, text: string) => {
      if (state.isStorageFull) throw new DOMException('', 'QuotaExceededError')
      stored.set(name, text)
    }
  })
  vi.stubGlobal('fetch', (url: string, init: RequestInit) => {
    const request = new Request(url, init)
    return state.network(request, () => handle(request))
  })
  const openers: Openers = {
    createPeer: options => createPeer({ ...options, storage: 'memory', durable: false }),
    openFiles: options => openFiles({ ...options, storage: join(folder, options.storage) })
  }
  const open = async (logOut?: SessionOptions['logOut']): Promise<Session | undefined> => {
    const url = 'http://app.test'
    const places = { url, files: `${url}/files`, join: peer.status().addresses }
    const session = await openSessionOn(openers, { ...places, cluster, peer: common, logOut })
    onTestFinished(() => session?.close())
    return session
  }
  /** The next answer is made at once, and arrives when the returned function is called. */
  const delayNextAnswer = (): { made: Promise<void>; deliver: () => void } => {
    const [made, delivered] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    state.network = async (_request, answer) => {
      state.network = direct
      const response = await answer()
      made.resolve()
      await delivered.promise
      return response
    }
    return { made: made.promise, deliver: delivered.resolve }
  }
  const logOut = (): void => void (state.user = '')
  return { cluster, state, open, logOut, delayNextAnswer }
}

function when<Value>(live: Live<Value>, holds: (value: Value) => boolean): Promise<Value> {
  return new Promise(resolve => void live.subscribe(value => holds(value) && resolve(value)))
}

test('a sign-out without logOut rejects, and deletes nothing', async () => {
  const session = await (await browser()).open()
  await expect(session?.signOut()).rejects.toMatchObject({ code: 'ERR_OPTIONS' })
  expect(session?.login().snapshot()).toBe('active')
  expect(session?.peer.stopped().snapshot()).toBeUndefined()
})

test('a sign-out rejects if logOut resolves and the login goes on', async () => {
  const session = await (await browser()).open(() => {})
  await expect(session?.signOut()).rejects.toMatchObject({ code: 'ERR_NETWORK' })
})

test('a ticket lasts ten minutes, so a ban needs no renew', async () => {
  const session = await (await browser()).open()
  await session?.peer.renewTicket()
  expect(session?.peer.status().ticket?.expiresAt).toBeLessThanOrEqual(Date.now() + 600_000)
})

test('after a logOut that leaves the page, the user can log in again', async () => {
  const { state, open } = await browser()
  // The browser ends the requests of a page that it leaves.
  const leavePage = (): void => void Object.assign(state, { user: '', network: offline })
  await (await open(leavePage))?.signOut()
  Object.assign(state, { user: 'ada', network: direct })
  expect((await open(leavePage))?.user).toBe('ada')
})

test('a logOut that hides that it was offline is called again at the next visit', async () => {
  const { state, open, logOut } = await browser()
  const session = await open(() => {})
  state.network = offline
  await session?.signOut()
  expect(session?.login().snapshot()).toBe('signing out')
  await session?.close()
  state.network = direct
  expect([await open(logOut), state.user]).toEqual([undefined, ''])
})

test('an answer from before a sign-out does not open the session again', async () => {
  const { open, logOut, delayNextAnswer } = await browser()
  const session = await open(logOut)
  const { made, deliver } = delayNextAnswer()
  const otherTab = open(logOut)
  await made
  await session?.signOut()
  deliver()
  expect((await otherTab)?.user).toBeUndefined()
})

test('an answer that brings a rolling cookie back is followed by another logOut', async () => {
  const { state, open, logOut, delayNextAnswer } = await browser()
  const [called, ended] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const session = await open(() => {
    called.resolve()
    return ended.promise.then(logOut)
  })
  const signingOut = session?.signOut()
  await called.promise
  const { made, deliver } = delayNextAnswer()
  const otherTab = open(logOut)
  await made
  ended.resolve()
  await signingOut
  state.user = 'ada'
  deliver()
  expect([(await otherTab)?.user, state.user]).toEqual([undefined, ''])
})

test.each(['the sign-out', 'another tab'])(
  "a late answer to %s does not end the next user's login",
  async late => {
    const { state, open, logOut, delayNextAnswer } = await browser()
    const session = await open(logOut)
    const ofSignOut = delayNextAnswer()
    const signingOut = { ...ofSignOut, done: session?.signOut() }
    await signingOut.made
    const otherTab = { ...delayNextAnswer(), done: open(logOut) }
    await otherTab.made
    const [first, second] = late === 'another tab' ? [signingOut, otherTab] : [otherTab, signingOut]
    first.deliver()
    await first.done
    expect(state.user).toBe('')
    state.user = 'ben'
    second.deliver()
    await second.done
    expect(state.user).toBe('ben')
  }
)

test('a 401 from before a login does not end that login', async () => {
  const { state, open, delayNextAnswer } = await browser()
  state.user = ''
  const { made, deliver } = delayNextAnswer()
  const otherTab = open()
  await made
  state.user = 'ada'
  const session = await open()
  deliver()
  expect([(await otherTab)?.user, session?.login().snapshot()]).toEqual(['ada', 'active'])
})

test('a single 401, as while a token is replaced, does not end the login', async () => {
  const { state, open } = await browser()
  const session = await open()
  state.network = async () => {
    state.network = direct
    return new Response(null, { status: 401 })
  }
  await expect(session?.peer.renewTicket()).rejects.toMatchObject({ code: 'ERR_NOT_ADMITTED' })
  expect(session?.login().snapshot()).toBe('active')
  state.user = ''
  await expect(session?.peer.renewTicket()).rejects.toMatchObject({ code: 'ERR_NOT_ADMITTED' })
  expect(session?.login().snapshot()).toBe('ended')
})

test('a 401 ends the login if the server cannot be asked again', async () => {
  const { state, open } = await browser()
  const session = await open()
  state.user = ''
  state.network = (request, answer) => (isTicket(request) ? direct : offline)(request, answer)
  await expect(session?.peer.renewTicket()).rejects.toMatchObject({ code: 'ERR_NOT_ADMITTED' })
  expect(session?.login().snapshot()).toBe('ended')
})

/** A guard before the handlers, which answers 403 once the login has ended. */
const guarding: Network = async () => new Response('Forbidden', { status: 403 })

test.each<[string, (session: Session) => Promise<unknown>]>([
  ['a ticket', session => session.peer.renewTicket()],
  ['an upload', session => session.files.add('photos', new Blob(['receipt']))],
  ['a download', session => session.files.get(photoOfBen)]
])('a guard that turns %s away has ended the login', async (_request, ask) => {
  const { state, open } = await browser()
  const session = (await open()) as Session
  state.network = guarding
  ask(session).catch(() => undefined)
  await when(session.login(), login => login === 'ended')
  await session.close()
  state.network = offline
  await expect(open()).rejects.toMatchObject({ code: 'ERR_NETWORK' })
})

test('a file is not refused by a guard whose 403 only says that the login has ended', async () => {
  const { state, open } = await browser()
  const session = (await open()) as Session
  state.network = guarding
  await expect(session.files.get(photoOfBen)).rejects.toMatchObject({ code: 'ERR_NOT_ADMITTED' })
})

test('a filter that refuses each POST has not ended the login', async () => {
  const { state, open } = await browser()
  const session = await open()
  state.network = (request, answer) => (isTicket(request) ? guarding : direct)(request, answer)
  await expect(session?.peer.renewTicket()).rejects.toThrow(/answered 403/)
  expect(session?.login().snapshot()).toBe('active')
})

test('a sign-out behind a guard is complete, although the login had ended before it', async () => {
  const { state, open, logOut } = await browser()
  const session = await open(logOut)
  state.network = guarding
  await session?.signOut()
  expect(session?.login().snapshot()).toBe('signed out')
})

test('a page that has opened as the last user goes over to the user who is logged in', async () => {
  const { cluster, state, open } = await browser()
  await (await open())?.close()
  state.user = 'ben'
  state.network = (request, answer) => {
    if (!isTicket(request)) return offline(request, answer)
    state.network = direct
    return answer()
  }
  const { view } = new PageSession({ cluster, url: 'http://app.test' }, open)
  const shown = await when(view, ({ login }) => login !== undefined)
  expect([shown.login, shown.session?.user]).toEqual(['active', 'ben'])
})

test('with a full localStorage, a page stays shut until logOut has succeeded', async () => {
  const { cluster, state, open, logOut } = await browser()
  state.isStorageFull = true
  let isFailing = true
  const failing = (): void => {
    if (isFailing) throw new Error('/logout answered 502.')
    logOut()
  }
  const { view } = new PageSession({ cluster, url: 'http://app.test' }, () => open(failing))
  const { session, refresh } = await when(view, ({ login }) => login === 'active')
  await session?.signOut()
  await refresh()
  expect(view.snapshot().login).toBe('signing out')
  isFailing = false
  await refresh()
  expect([view.snapshot().login, state.user]).toEqual(['signed out', ''])
})

test('a closed session does not say that its unsent file is on the server', async () => {
  const { state, open } = await browser()
  const session = (await open()) as Session
  await when(session.sync(), sync => sync === 'on the server')
  state.network = offline
  await session.files.add('photos', new Blob(['receipt']))
  await when(session.sync(), sync => sync === 'waiting for the network')
  await session.close()
  expect(session.sync().snapshot()).toBe('waiting for the network')
})

test('on a slow link, a page that was rendered for Ben does not open as the remembered Ada', async () => {
  const { cluster, state, open } = await browser()
  await (await open())?.close()
  const timeouts = vi.spyOn(AbortSignal, 'timeout')
  const answerAfterMs = 5000
  state.network = (request, answer) =>
    isTicket(request) || (timeouts.mock.lastCall?.[0] ?? 0) > answerAfterMs
      ? answer()
      : offline(request, answer)
  const remembered = await open()
  expect(remembered?.user).toBe('ada')
  await remembered?.close()
  state.user = 'ben'
  earlyRows({ cluster, user: 'ben', list: 'notes', id: 'a', readAt: 0, entries: [], writes: [] })
  expect((await open())?.user).toBe('ben')
})

/** A tab without a database shows the rows of a real relay's mailbox while its engine is held back. */
import { expect, onTestFinished, test, vi } from 'vitest'
import {
  counter,
  createInvite,
  createPeer,
  memoryStorage,
  readOnlyInvite,
  record,
  text,
  type Invite,
  type Peer
} from '../../../../src/entry/nodejs.ts'
import { nodejsPlatform } from '../../../../src/platforms/nodejs/platform.ts'
import { startRelay } from '../../../../src/entry/relay.ts'
import { segmentName, segmentNumberOf } from '../../../../src/relay-formats/listing.ts'
import { temporaryFolder } from '../../../setup/peers.ts'
import { eventually } from '../../../setup/until.ts'
import { origin } from '../origin.ts'

const itemsOf = (peer: Peer) =>
  peer.collection('items', { of: record({ title: text(), count: counter() }) })
const synced = (peer: Peer) =>
  eventually(() =>
    expect(peer.group().snapshot()).toMatchObject({ mailbox: 'synced', isInMailbox: true })
  )
const isSegment = (url: string) => /mailboxes\/\w+\/\w{8}-/.test(url)

/** The first segment has an older value of "tea", and an entry that is deleted since. */
async function group() {
  const relay = await startRelay({ port: 0, mailboxes: await temporaryFolder() })
  onTestFinished(() => relay.stop())
  const invite = createInvite({ relays: relay.url })
  const ada = await createPeer({
    ...invite,
    partitions: 64,
    storage: 'memory',
    listen: [],
    mailbox: true
  })
  onTestFinished(() => ada.stop())
  const items = itemsOf(ada)
  await Promise.all(['jam', 'milk', 'tea'].map(title => items.put(title, { title, count: 1 })))
  await synced(ada)
  await items.put('tea', { title: 'green tea', count: 2 })
  await items.delete('jam')
  await ada.put('note', null, 'call Ben')
  await synced(ada)
  return { relay, invite, ada }
}

async function firstVisit(invite: Invite, parts = {}) {
  const storage = memoryStorage()
  await storage.open()
  const [asked, loaded] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const open = origin(storage, () => {
    asked.resolve()
    return loaded.promise
  })
  const options = { ...invite, mailbox: true }
  return {
    opening: open(options, undefined, parts),
    openAnother: () => open(options),
    engineAsked: asked.promise,
    loadEngine: () => storage.close().then(loaded.resolve)
  }
}

/** Each state that the screen has had. */
function screenOf(peer: Peer): string[] {
  const states: string[] = []
  itemsOf(peer)
    .live()
    .subscribe(({ entries, isKnown, isWhole }) => {
      const rows = entries.map(({ value }) => `${value.count} ${value.title}`).join(', ')
      const state = isWhole ? rows : `a part: ${rows}`
      if ((isKnown || states.length > 0) && state !== states.at(-1)) states.push(state)
    })
  return states
}

function interceptFetch(answer: (url: string, ask: typeof fetch) => Promise<Response> | undefined) {
  const real = fetch
  const spy = vi
    .spyOn(globalThis, 'fetch')
    .mockImplementation((url, init) => answer(url as string, real) ?? real(url, init))
  onTestFinished(() => spy.mockRestore())
}

/** A late request is hedged, and only one of its answers is read. */
const downloadsAmong = (answers: readonly Response[]) =>
  answers.filter(({ bodyUsed }) => bodyUsed).map(({ url }) => url)

async function keepIn(answers: Response[], asking: Promise<Response>): Promise<Response> {
  answers.push(await asking)
  return asking
}

test('rows and edits are shown before the engine, and none goes back when it runs', async () => {
  const { invite, ada } = await group()
  const { opening, loadEngine } = await firstVisit(invite)
  const ben = await opening
  const { peerId, replicaId, state } = ben.status()
  expect(state).toBe('starting')
  const screen = screenOf(ben)
  await eventually(() => expect(screen).toEqual(['1 milk, 2 green tea']))

  const items = itemsOf(ben)
  const edits = [
    items.update('tea', old => ({ title: '', ...old, count: (old?.count ?? 0) + 1 })),
    items.delete('milk'),
    items.put('rice', { title: 'rice', count: 1 }),
    ben.put('note', (await ben.get('note')).context, 'called')
  ]
  expect(screen.at(-1)).toBe('1 rice, 3 green tea')
  expect(ben.sync().snapshot()).toBe('saving')
  const before = [...screen]
  await loadEngine()
  await Promise.all(edits)
  await synced(ben)
  await eventually(async () => {
    expect(await itemsOf(ada).keys()).toEqual(['rice', 'tea'])
    expect((await itemsOf(ada).get('tea')).value?.count).toBe(3)
    expect((await ada.get('note')).texts).toEqual(['called'])
  })
  expect(screen).toEqual(before)
  expect(ben.status()).toMatchObject({ peerId, replicaId, startedEmpty: 'new' })
})

test.each([
  ['stays', 60_000],
  ['goes back to her home screen', 10_000]
])('an edit outlasts a slow download of the engine if the user %s', async (story, loadMs) => {
  const { invite, ada } = await group()
  const real = nodejsPlatform().clock
  let [speed, aheadMs] = [1, 0]
  const clock = {
    ...real,
    monotonicMs: () => real.monotonicMs() + aheadMs,
    schedule: (delayMs: number, wake: () => void) => real.schedule(delayMs / speed, wake)
  }
  const { opening, loadEngine, openAnother } = await firstVisit(invite, { clock })
  const ben = await opening
  speed = 20
  const put = itemsOf(ben).put('rice', { title: 'rice', count: 1 })
  const ended = Promise.all([put, story === 'stays' || ben.stop()])
  for (; aheadMs < loadMs; aheadMs += 1000)
    await new Promise<void>(wake => clock.schedule(1000, wake))
  speed = 1
  await loadEngine()
  await ended
  await openAnother()
  await eventually(async () => expect(await itemsOf(ada).keys()).toContain('rice'))
})

test('the rows cross the network once, also while a friend is online', async () => {
  const { invite, ada } = await group()
  const answers: Response[] = []
  interceptFetch((url, ask) => (isSegment(url) ? keepIn(answers, ask(url)) : undefined))
  const { opening, loadEngine } = await firstVisit(invite)
  const ben = await opening
  const early = downloadsAmong(answers)
  await loadEngine()
  await eventually(() => expect(ada.group().snapshot().firstSync).toBe('complete'))
  await synced(ben)
  expect(early.length).toBeGreaterThan(1)
  expect(downloadsAmong(answers)).toEqual([...new Set(early)])
  expect(ada.metrics()['comparison.repaired'] ?? 0).toBe(0)
})

test('the replica gets the shown rows although the relay is gone by then', async () => {
  const { invite, relay, ada } = await group()
  await ada.stop()
  const { opening, loadEngine, openAnother } = await firstVisit(invite)
  const ben = await opening
  await relay.stop()
  await loadEngine()
  const secondTab = await openAnother()
  expect(await itemsOf(secondTab).keys()).toEqual(['milk', 'tea'])
  expect(secondTab.peerId).toBe(ben.peerId)
})

test('a viewer has early rows too, and then what was written while her engine loaded', async () => {
  const { invite, ada } = await group()
  const { opening, loadEngine } = await firstVisit(readOnlyInvite(invite))
  const screen = screenOf(await opening)
  await itemsOf(ada).delete('milk')
  await synced(ada)
  await loadEngine()
  await eventually(() => expect(screen).toEqual(['1 milk, 2 green tea', '2 green tea']))
})

test('a download that is slower than the engine is taken over, and not begun again', async () => {
  const { invite, ada } = await group()
  await ada.stop()
  const segments: string[] = []
  const answers: Response[] = []
  const peerListed = Promise.withResolvers<void>()
  interceptFetch((url, ask) => {
    if (!isSegment(url)) return void (segments.length > 0 && peerListed.resolve())
    segments.push(url)
    return peerListed.promise.then(() => keepIn(answers, ask(url)))
  })
  const { opening, loadEngine } = await firstVisit(invite)
  await eventually(() => expect(segments).not.toEqual([]))
  await loadEngine()
  const ben = await opening
  await synced(ben)
  expect(await itemsOf(ben).keys()).toEqual(['milk', 'tea'])
  expect(downloadsAmong(answers).toSorted()).toEqual([...new Set(segments)].toSorted())
})

test.each(['leaves out a segment', 'has a head with a wrong signature'])(
  'a relay that %s gets no row on the screen',
  async lie => {
    const { invite, ada } = await group()
    await ada.stop()
    const forged = new Map<string, Uint8Array<ArrayBuffer>>()
    const listing = async (url: string, ask: typeof fetch): Promise<Response> => {
      const answer = await ask(url)
      const { names } = (await answer.json()) as { names: string[] }
      if (lie === 'leaves out a segment') names.shift()
      else {
        const [mailbox, head] = [url.split('?')[0], names.pop() as string]
        const bytes = await (await ask(`${mailbox}/${head}?from=0`)).bytes()
        bytes.fill(0, -8)
        names.push(segmentName(segmentNumberOf(head), bytes))
        forged.set(`${mailbox}/${names.at(-1)}?from=0`, bytes)
      }
      return Response.json({ names }, { headers })
    }
    const headers = { 'dynamesh-mailbox': '2' }
    interceptFetch((url, ask) => {
      if (url.includes('?known=')) return listing(url, ask)
      return forged.has(url)
        ? Promise.resolve(new Response(forged.get(url), { headers }))
        : undefined
    })
    const { opening, engineAsked, loadEngine } = await firstVisit(invite)
    await engineAsked
    await loadEngine()
    const ben = await opening
    expect(ben.status().mailboxes?.[0]?.problem).toContain('no member has signed')
    expect(await itemsOf(ben).keys()).toEqual([])
  }
)

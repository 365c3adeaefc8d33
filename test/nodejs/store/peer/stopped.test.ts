/** What live values say once their peer has stopped, over every link. */
import { describe, expect, test } from 'vitest'
import { Doc } from 'yjs'
import { text, type Live, type Peer } from '../../../../src/entry/nodejs.ts'
import { syncDoc } from '../../../../src/entry/yjs.ts'
import { startPeer } from '../../../setup/peers.ts'
import { links, origin, twoTabs } from '../origin.ts'

function when<Value>(live: Live<Value>, holds: (value: Value) => boolean): Promise<Value> {
  const { promise, resolve } = Promise.withResolvers<Value>()
  const unsubscribe = live.subscribe(value => (holds(value) ? resolve(value) : undefined))
  return promise.finally(unsubscribe)
}

function valuesOf(peer: Peer) {
  const diary = peer.collection('diary', { of: text() })
  return {
    list: diary.live(),
    entry: diary.liveEntry('monday'),
    room: peer.presence('hall'),
    refused: peer.refused(),
    sync: diary.sync()
  }
}

/** Subscribes to one live value of each kind. `told` has what each listener got last. */
async function screenOf(peer: Peer) {
  await peer.collection('diary', { of: text() }).put('monday', 'private')
  const [values, unsubscribed, errors] = [valuesOf(peer), valuesOf(peer).list, [] as string[]]
  const note = syncDoc(peer, 'note', new Doc(), { onError: ({ code }) => errors.push(code) })
  const told: Record<string, unknown> = {}
  for (const [name, live] of Object.entries({ ...values, note: note.status }))
    live.subscribe((value: unknown) => (told[name] = value))
  values.room.set({ name: 'Ada' })
  const watch = peer.watchRange('diary')[Symbol.asyncIterator]()
  const isCurrent = ({ from }: { readonly from: string }): boolean => from === 'owners'
  await Promise.all([
    when(values.list, isCurrent),
    when(values.entry, isCurrent),
    when(unsubscribed, isCurrent),
    note.loaded,
    watch.next()
  ])
  return { told, unsubscribed, errors, watch }
}

function expectStopped(peer: Peer, told: Record<string, unknown>, isForgotten: boolean): void {
  const error = peer.stopped().snapshot()
  expect([error?.code, error?.details['isForgotten'] === true, peer.status().state]).toEqual([
    'ERR_CLOSED',
    isForgotten,
    'stopped'
  ])
  expect(told).toMatchObject({
    list: { entries: isForgotten ? [] : [{ value: 'private' }], from: 'kept', error },
    entry: { value: isForgotten ? undefined : 'private', from: 'kept', error },
    note: { sync: 'refused', error }
  })
  expect(told['sync'] === 'refused').toBe(isForgotten)
  for (const name of ['room', 'refused'])
    expect([told[name], (told[name] as { error?: unknown }).error]).toEqual([[], error])
}

describe.each(links)('$link', ({ open }) => {
  test.each(['stop', 'forget'] as const)(
    'after %s every live value says so, also one without a subscriber',
    async end => {
      const peer = await open()
      const { told, unsubscribed, errors, watch } = await screenOf(peer)
      await (end === 'stop' ? peer.stop() : peer.forget({ force: true, timeoutMs: 0 }))
      expectStopped(peer, told, end === 'forget')
      expect(unsubscribed.snapshot()).toEqual(told['list'])
      expect([errors, (await watch.next()).done]).toEqual([
        end === 'stop' ? [] : ['ERR_CLOSED'],
        true
      ])

      const { list, entry, room, refused, sync } = valuesOf(peer)
      for (const late of [list, entry, room, refused])
        expect(late.snapshot().error).toBe(peer.stopped().snapshot())
      expect([sync.snapshot() === 'refused', await when(list, () => true)]).toEqual([
        end === 'forget',
        list.snapshot()
      ])
    }
  )
})

test.each(['leader', 'follower'] as const)(
  "the live values of the %s follow another tab's sign-out",
  async role => {
    const [leader, follower] = await twoTabs()
    const [shown, other] = role === 'leader' ? [leader, follower] : [follower, leader]
    const { told } = await screenOf(shown)
    await other.forget({ force: true, timeoutMs: 0 })
    await when(shown.stopped(), reason => reason !== undefined)
    expectStopped(shown, told, true)
  }
)

test('a tab that a newer version stops says that, and one whose leader only stops goes on', async () => {
  const open = origin()
  const [leader, follower] = [await open(), await open()]
  const { told, errors } = await screenOf(follower)
  await leader.stop()
  await follower.put('after', null, 'the takeover')
  expect(follower.stopped().snapshot()).toBeUndefined()
  await open({}, '99.0.0')
  const error = { code: 'ERR_STORE_VERSION' }
  expect([told, errors]).toMatchObject([
    { list: { from: 'kept', error }, note: { error }, sync: 'refused' },
    [error.code]
  ])
})

test('a sign-out that is refused stops no live value', async () => {
  const [leader, follower] = await twoTabs()
  const { told } = await screenOf(follower)
  await expect(leader.forget({ timeoutMs: 0 })).rejects.toMatchObject({ code: 'ERR_UNSENT_WRITES' })
  await leader.collection('diary', { of: text() }).put('monday', 'later')
  await expect.poll(() => told['entry']).toMatchObject({ value: 'later', error: undefined })
})

test('a listener may stop the peer again, and sees it stopped', async () => {
  const peer = await startPeer({ listen: [] })
  const seen: unknown[] = []
  peer.stopped().subscribe(reason => reason && seen.push(peer.status().state, peer.stop()))
  const stopping = peer.stop()
  expect([seen[0], seen[1] === stopping, seen.length]).toEqual(['stopped', true, 2])
})

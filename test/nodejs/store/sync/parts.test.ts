/** A sign-out asks the parts of all tabs, whichever tab calls it. */
import { expect, test } from 'vitest'
import { actionsOf } from '../../../../src/entry/actions.ts'
import type { DevicePart, PartWork } from '../../../../src/entry/nodejs.ts'
import { cell } from '../../../../src/store/support/live.ts'
import { errorOf } from '../../../setup/peers.ts'
import { twoTabs } from '../origin.ts'

function partWith(kind: string, name: string | undefined, unsent: number) {
  const work = cell<PartWork>({
    state: 'waiting for the network',
    unsent,
    refused: 0,
    problems: []
  })
  const erased: boolean[] = []
  const part: DevicePart = { kind, name, work, erase: async isForced => void erased.push(isForced) }
  return { part, erased }
}

test.each([0, 1])(
  'tab %i counts shared work once, and deletes after all have counted',
  async at => {
    const tabs = await twoTabs()
    const parts = tabs.flatMap(tab =>
      [partWith('scan', 'scans', 3), partWith('draft', undefined, 1)].map(made => {
        tab.addPart(made.part)
        return made
      })
    )
    // A tab's calls arrive in order, so the leader knows of the parts then.
    await Promise.all(tabs.map(tab => tab.outbox()))
    expect(await errorOf(async () => tabs[at]?.forget({ timeoutMs: 0 }))).toMatchObject({
      code: 'ERR_UNSENT_WRITES',
      details: { total: 5, scans: 3, drafts: 2 }
    })
    expect(parts.flatMap(({ erased }) => erased)).toEqual([])
    expect(await tabs[at]?.forget({ force: true, timeoutMs: 0 })).toEqual({ givenUp: 5 })
    expect(parts.flatMap(({ erased }) => erased)).toEqual([true, true, true, true])
  }
)

test('work that comes while the peer ends stops the sign-out', async () => {
  const [leader] = await twoTabs()
  const { part, erased } = partWith('scan', 'scans', 1)
  const snapshot = (): PartWork => ({
    ...part.work.snapshot(),
    unsent: Number(leader.status().state === 'storage-lost')
  })
  leader.addPart({ ...part, work: { subscribe: part.work.subscribe, snapshot } })
  await leader.outbox()
  expect(await errorOf(() => leader.forget())).toMatchObject({ details: { scans: 1 } })
  expect([erased, leader.stopped().snapshot()]).toEqual([[], undefined])
})

test('the next leader knows the parts of a tab, but not one that was taken away', async () => {
  const [leader, follower] = await twoTabs()
  follower.addPart(partWith('scan', 'scans', 3).part)
  follower.addPart(partWith('draft', undefined, 1).part)()
  await leader.stop()
  const { details } = await errorOf(() => follower.forget({ timeoutMs: 0, checkOnly: true }))
  expect(details).toEqual({ total: 3, keys: 3, refused: 0, writes: 0, scans: 3 })
  expect(follower.stopped().snapshot()).toBeUndefined()
})

test.each([0, 1])(
  'an action of tab %i waits for a part, and any tab can answer for it',
  async at => {
    const tabs = await twoTabs()
    const [sender, other] = at === 0 ? tabs : ([tabs[1], tabs[0]] as const)
    const { part } = partWith('scan', 'scans', 1)
    const [asked, scanned] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    // This tab never answers, like one that is frozen.
    sender.addPart({ ...part, sent: () => new Promise(() => undefined) })
    await actionsOf(sender, 'ada').send('submit', null)
    other.addPart({ ...part, sent: () => (asked.resolve(), scanned.promise) })
    await asked.promise
    expect(await other.outbox()).toMatchObject([{ state: 'waiting' }])
    expect(tabs.map(tab => tab.sync().snapshot())).not.toContain('on the server')
    scanned.resolve()
    await sender.sent()
    expect(await other.outbox()).toEqual([])
  }
)

test.each([0, 1])(
  'an action of tab %i is stored while work that only this tab has waits, and is sent after it',
  async at => {
    const tabs = await twoTabs()
    const [sender, other] = at === 0 ? tabs : ([tabs[1], tabs[0]] as const)
    const uploaded = Promise.withResolvers<void>()
    sender.addPart({ ...partWith('note', undefined, 1).part, sent: () => uploaded.promise })
    other.addPart({ ...partWith('note', undefined, 0).part, sent: async () => undefined })
    await actionsOf(sender, 'ada').send('submit', null)
    await other.put('later', null, 'write')
    expect(await other.outbox()).toMatchObject([{ state: 'waiting' }])
    uploaded.resolve()
    await sender.sent()
    expect(await other.outbox()).toEqual([])
  }
)

test('what is no part is refused', async () => {
  const [leader] = await twoTabs()
  expect(() => leader.addPart({} as DevicePart)).toThrow(/needs a kind/)
})

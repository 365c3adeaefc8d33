/** A group keeps a conflict through all that rewrites, moves or restores its entry. */
import { expect, test } from 'vitest'
import { encrypted, resolveConflicts, type Collection } from '../../../../src/entry/public.ts'
import { editCalls } from '../../../../src/groups/people/edits/edit-calls.ts'
import type { Peer } from '../../../../src/store/api/peer.ts'
import type { PersonDevice } from '../../../stories/people/person-device.ts'
import { family, item, milk } from './family.ts'

type Items = Pick<Collection<typeof milk>, 'get' | 'update'>
type Page = Awaited<ReturnType<Awaited<ReturnType<typeof family>>['online']>>
const savedHere = { until: 'saved here' } as const

/** Ada has added "Milk". `rename` renames it on a device that reaches nobody. */
async function story(itemsOf: (page: Page) => Items = page => page.items) {
  const all = await family()
  const { ada, ben, cy, run, online, offline, leave, gather, world } = all
  await run(itemsOf(await online(ada)).update('milk', () => milk))
  for (const device of [ada, ben, cy]) await leave(device)
  const rename = async (device: PersonDevice, title: string): Promise<string> => {
    const page = await offline(device)
    await run(itemsOf(page).update('milk', old => old && { ...old, title }, savedHere))
    await world.closeAll(1000)
    return page.peer.peerId
  }
  const titles = async (items: Items) => {
    const { value, conflicts } = await run(items.get('milk'))
    return [value?.title, ...(conflicts?.title ?? []).map(each => each.value)]
  }
  const renameApart = async (): Promise<void> => {
    await rename(ben, 'Soy milk')
    await rename(ada, 'Oat milk')
    await gather(ben, ada, ben)
  }
  return { ...all, rename, renameApart, titles }
}

test('a new link keeps a conflict, with its writer and its time', async () => {
  const { ada, ben, run, online, leave, renameApart } = await story()
  await renameApart()
  const { conflicts } = await run((await online(ada)).items.get('milk'))
  expect(conflicts?.title).toMatchObject([{ value: 'Soy milk', writer: expect.any(String) }])
  await run(ada.person.replaceLink(ada.group.id))
  for (const device of [ada, ben]) await leave(device)
  const { items } = await online(ben)
  expect(ben.group.invite.cluster).toBe(ada.group.invite.cluster)
  expect((await run(items.get('milk'))).conflicts).toEqual(conflicts)
})

test('the rotation of a key keeps a conflict', async () => {
  const [first, second] = [1, 2].map(at => ({ id: `k${at}`, key: new Uint8Array(32).fill(at) }))
  const under = (peer: Peer, ...keys: (typeof first)[]) =>
    peer.collection('secrets', {
      of: encrypted(
        item,
        keys.filter(key => key !== undefined)
      )
    })
  const { ada, run, online, renameApart, titles } = await story(({ peer }) => under(peer, first))
  await renameApart()
  const { peer } = await online(ada)
  // The first round merges the siblings, and the second finds a single one.
  await run(under(peer, second, first).update('milk', same => same))
  expect(await titles(under(peer, second))).toEqual(['Oat milk', 'Soy milk'])
  await run(under(peer, first, second).update('milk', same => same))
  expect(await titles(under(peer, first))).toEqual(['Oat milk', 'Soy milk'])
})

test('the unsent rename of a removed person is a conflict once the owner accepts it', async () => {
  const { ada, cy, run, online, leave, remove, rename, titles } = await story()
  const writer = await rename(cy, 'Rice milk')
  await rename(ada, 'Oat milk')
  await leave(ada)
  await remove(cy)
  await leave(cy)
  const text = await (await run(editCalls(cy.app.host).unsentEdits(cy.group.id))).file.text()
  // Virtual time would not wait for a blob to be read.
  const file = Object.assign(new Blob([text]), { text: async () => text })
  await online(ada)
  await run(editCalls(ada.app.host).acceptEdits(ada.group.id, file, {}))
  const { items, past } = await online(ada)
  expect(await titles(items)).toEqual(['Oat milk', 'Rice milk'])
  expect(await run(past.lines({ limit: 1 }))).toMatchObject([
    { isAccepted: true, before: { title: 'Oat milk' }, after: { title: 'Rice milk' } }
  ])
  expect((await run(items.get('milk'))).conflicts?.title).toMatchObject([{ writer }])
})

test('the bin, and the undo of an edit of another field, keep a conflict', async () => {
  const { ada, ben, run, online, leave, renameApart, titles } = await story()
  await renameApart()
  const own = await online(ada)
  const { conflicts } = await run(own.items.get('milk'))
  await run(own.items.update('milk', old => old && { ...old, isDone: true }))
  const [tick] = await run(own.past.lines())
  expect(await run(own.past.restore(tick ?? expect.unreachable()))).toBe(true)
  expect(await titles(own.items)).toEqual(['Oat milk', 'Soy milk'])
  await run(own.items.delete('milk'))
  await leave(ada)

  const { items, past } = await online(ben)
  const [deleted] = await run(past.bin())
  await run(past.restore(deleted ?? expect.unreachable()))
  expect((await run(items.get('milk'))).conflicts).toEqual(conflicts)
})

test.each([
  ['a choice', { value: 'Soy milk' }, 'Oat milk', 'Soy milk'],
  ['a dismissal', {}, 'Soy milk', 'Oat milk']
])('%s leaves a record, which brings the other title back', async (_, options, before, after) => {
  const { ada, run, online, told, renameApart, titles } = await story()
  await renameApart()
  const { items, past } = await online(ada)
  const { conflicts } = await run(items.get('milk'))
  await run(resolveConflicts(items, 'milk', conflicts?.title, options))
  expect(await titles(items)).toEqual([after])
  const lines = await run(past.lines({ limit: 1 }))
  expect(told(lines)).toEqual(['Ada edited milk'])
  expect(lines).toMatchObject([{ before: { title: before }, after: { title: after } }])
  expect(await run(past.unconfirmed('milk'))).toEqual([])
  await run(past.restore(lines[0] ?? expect.unreachable()))
  expect(await titles(items)).toEqual([before])
})

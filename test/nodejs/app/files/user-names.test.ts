/** The longest name of a user, in actions and files, and the longest name of a group. */
import { afterAll, expect, onTestFinished, test } from 'vitest'
import { z } from 'zod'
import { actionsOf, defineAction, serveActions } from '../../../../src/entry/actions.ts'
import { text } from '../../../../src/entry/public.ts'
import { testCluster } from '../../../../src/entry/testing.ts'
import { serveOn, stopBuckets, storages } from './buckets.ts'
import { blobOf, code, refusal, sent } from './file-server.ts'

afterAll(stopBuckets)

/** 512 bytes, nearly all of which need escaping. */
const longest = `https://idp.example/|${'ü:/'.repeat(122)}ada`
const grants = [{ prefix: 'board', read: true, write: true }]

test('an action of the longest name runs with its claim and its steps', async () => {
  const testing = await testCluster()
  onTestFinished(() => testing.stop())
  const takers = testing.server.collection('board', { of: text() })
  serveActions(testing.server, {
    take: defineAction({
      input: z.null(),
      decide: (_input, { claim }) => claim('the seat'),
      apply: async (_plan, { user, step, update }) => {
        const name = await step('name', () => user)
        await update(takers, 'seat', () => name)
      }
    })
  })
  const peer = await testing.device({ user: longest, grants })
  const actions = actionsOf(peer, longest)
  await actions.answer(await actions.send('take', null))
  expect((await takers.get('seat')).value).toBe(longest)
  expect(() => actionsOf(peer, `${longest}!`)).toThrow(/1\.\.512 bytes. This one has 513/)
})

test.each(storages)('the longest name owns its files in %s', async kind => {
  const other = longest.replace(/ada$/, 'ben')
  const login = ({ headers }: Request) => ({
    user: headers.get('x-user') === 'ada' ? longest : other,
    grants
  })
  const { open, handle } = await serveOn(kind, { login })
  const [ada, ben] = [await open('ada', { user: longest }), await open('ben', { user: other })]
  const [photo, note] = [await ada.add('board:1', blobOf(10)), await ada.add('board:1', blobOf(9))]
  await sent(ada)
  expect((await ben.get(photo)).size).toBe(10)
  await Promise.all([ben.delete(photo), ada.delete(note)])
  expect(await refusal(ben)).toMatchObject(code('ERR_FORBIDDEN'))
  await sent(ada)
  expect(await handle.deleteGroup('board:1')).toEqual({ files: 1, bytes: 10 })
  await expect(open('cyd', { user: `${longest}!` })).rejects.toThrow(/1\.\.512 bytes/)
})

test.each(storages)('a long list has files like any other in %s', async kind => {
  // The segment of the first group just fills one folder's name, and its subgroups need more.
  const full = `board:${'A'.repeat(77)}x`
  const bytesMax = kind === storages[0] ? 1024 : 300
  const [deep, other] = [`${full}:`.padEnd(bytesMax, 'Z'), `${full}y`]
  const login = ({ headers }: Request) => {
    const user = headers.get('x-user') ?? ''
    return { user, grants: user === 'cyd' ? [{ prefix: other, read: true }] : grants }
  }
  const { open, handle } = await serveOn(kind, { login })
  const [ada, ben, cyd] = [await open('ada'), await open('ben'), await open('cyd')]
  const add = (group: string) => ada.add(group, blobOf(10))
  const [short, photo, beside] = [await add(full), await add(deep), await add(other)]
  await sent(ada)
  expect([(await ben.get(photo)).size, (await cyd.get(beside)).size]).toEqual([10, 10])
  await expect(cyd.get(photo)).rejects.toMatchObject(code('ERR_FORBIDDEN'))
  const first = await handle.list(full, { subgroups: true, limit: 1 })
  const second = await handle.list(full, { subgroups: true, after: first.next })
  expect([...first.files, ...second.files].map(({ path }) => path)).toEqual([
    short.path,
    photo.path
  ])
  await ada.copy(photo, deep)
  await sent(ada)
  expect(await handle.deleteGroup(deep)).toEqual({ files: 2, bytes: 20 })
  expect(await handle.deleteGroup('board', { subgroups: true })).toEqual({ files: 2, bytes: 20 })
  await expect(add('x'.repeat(1025))).rejects.toThrow(/1\.\.1024 bytes/)
})

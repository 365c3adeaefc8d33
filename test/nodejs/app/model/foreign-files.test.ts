/** No write adds a reference to a file of another team or user. */
import { expect, onTestFinished, test } from 'vitest'
import { json, moveEntry, record, register, text } from '../../../../src/entry/public.ts'
import { collectionsOf, defineModel, teamsOf } from '../../../../src/entry/teams.ts'
import { testApp } from '../../../../src/entry/testing.ts'
import { segmentOf } from '../../../../src/files/reference.ts'
import { until } from '../../../setup/until.ts'
import { outcomeOf } from './plumbers.ts'

const card = record({ title: text(), photo: register<unknown>(null) })
const model = defineModel({
  collections: {
    cards: { of: card },
    notes: { codec: json<unknown>(), merge: (all: readonly unknown[]) => all[0] },
    drafts: { of: card },
    posts: { of: card }
  },
  roles: { admin: { cards: 'write', notes: 'write', members: 'manage' } },
  private: { drafts: 'write' },
  public: { posts: 'write' }
})
const fileIn = (group: string) => ({
  path: `ada/${segmentOf(group, 'group')}/${'0'.repeat(32)}`,
  size: 1,
  type: 'image/png',
  hash: '0'.repeat(64)
})
const cardWith = (photo: unknown) => ({ title: 'Boiler', photo })
const refused = expect.stringContaining('files.copy') as unknown

async function firm() {
  const app = await testApp({ model })
  onTestFinished(() => app.stop())
  for (const id of ['flat', 'home']) await app.teams.found('ben', id, { id })
  const ben = await app.logIn('ben')
  const teams = teamsOf(ben, model)
  await until(() => teams.live().snapshot().teams.length === 2)
  return { app, ben, page: collectionsOf(ben.peer, model) }
}

test('a page and the server take only files of the same owner, and public ones', async () => {
  const { ben, page } = await firm()
  const unchecked = ben.peer.collection('cards', { of: card }).in('flat')
  for (const cards of [page.team('flat').cards, unchecked]) {
    const put = (photo: unknown) => outcomeOf(cards.put(crypto.randomUUID(), cardWith(photo)))
    for (const group of ['cards:flat', 'notes:flat:2026', 'posts', 'news'])
      expect(await put(fileIn(group))).toBe('taken')
    for (const group of ['cards:home', 'cards:flat2', 'drafts:ben', 'drafts:flat'])
      expect(await put(fileIn(group))).toEqual(refused)
    expect(
      await put({ ...fileIn('cards:flat'), small: [{ path: fileIn('cards:home').path }] })
    ).toEqual(refused)
  }
  const photo = fileIn('cards:home')
  expect(await outcomeOf(page.user('ben').drafts.put('1', cardWith(photo)))).toEqual(refused)
  expect(await outcomeOf(page.everyone.posts.put('1', cardWith(photo)))).toEqual(refused)
  expect(await outcomeOf(page.team('flat').notes.put('1', null, photo))).toEqual(refused)
})

test('a move to another team fails at the call, until it brings a copy', async () => {
  const { app, ben, page } = await firm()
  for (const { team } of [page, collectionsOf(app.peer, model)]) {
    const [id, from, to] = [crypto.randomUUID(), team('flat').cards, team('home').cards]
    await from.put(id, cardWith(fileIn(from.list)))
    await expect(moveEntry(from, id, { to })).rejects.toMatchObject({ message: refused })
    await moveEntry(from, id, { to, change: () => cardWith(fileIn(to.list)) })
    expect((await to.get(id)).value).toEqual(cardWith(fileIn(to.list)))
  }
  expect(ben.peer.refused().snapshot()).toEqual([])
})

test('an entry that has such a reference can be edited, and a back end may publish one', async () => {
  const { app, page } = await firm()
  const old = cardWith(fileIn('cards:home'))
  await app.peer.collection('cards', { of: card }).in('flat').put('1', old)
  await page.team('flat').cards.update('1', () => ({ ...old, title: 'Tap' }))
  await collectionsOf(app.peer, model).everyone.posts.put('1', old)
  const { cards } = collectionsOf(app.peer, model).team('flat')
  expect((await cards.get('1')).value).toEqual({ ...old, title: 'Tap' })
})

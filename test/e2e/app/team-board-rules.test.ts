/** The team board's rules, for users who do what the page does not offer them, and its old data. */
import { flag, record, set, text, type Peer } from 'dynamesh'
import type { ActionDefinition } from 'dynamesh/actions'
import { authorOf, collectionsOf, ownId } from 'dynamesh/teams'
import { testApp } from 'dynamesh/testing'
import { syncDoc } from 'dynamesh/yjs'
import { expect, onTestFinished, test } from 'vitest'
import { Doc } from 'yjs'
import { attachment, model, newId } from '../../../web/examples/team-board/model.ts'
import { actionsFor } from '../../../web/examples/team-board/server/rules.ts'
import { upgradeBoards } from '../../../web/examples/team-board/server/upgrade.ts'

const listsOf = (peer: Peer, board: string) => collectionsOf(peer, model).team(board)
const saying = (text: string) => ({ text, writtenAt: '2026-01-01T00:00:00.000Z' })

test('an owner forges no comment, and a stranger removes none and numbers no card', async () => {
  const app = await testApp({ model, actions: actionsFor })
  onTestFinished(app.stop)
  const [board, card] = [await app.teams.found('ada', 'Plan'), newId()]
  const [ada, cyd] = [await app.logIn('ada'), await app.logIn('cyd')]
  const comments = listsOf(ada.peer, board).comments.in(card)
  await comments.put(ownId('ada'), saying('Mine'))
  await expect(comments.put(ownId('ben'), saying('Forged'))).rejects.toMatchObject({
    code: 'ERR_FORBIDDEN'
  })
  for (const name of ['removeComments', 'numberCard'] as const)
    await cyd.actions.answer(await cyd.actions.send(name, { board, card }))
  expect((await listsOf(app.peer, board).comments.in(card).keys()).map(authorOf)).toEqual(['ada'])
  expect(await listsOf(app.peer, board).records.keys()).toEqual([])
})

test('a late repetition of a removal removes no newer comment', async () => {
  // As a back end would, which had stalled before `apply`.
  let repeat: () => unknown = expect.unreachable
  const repeated = (definition: ActionDefinition): ActionDefinition => ({
    ...definition,
    apply: (plan, applying) => (repeat = () => definition.apply(plan, applying))()
  })
  const app = await testApp({
    model,
    actions: (peer, teams) => ({ removeComments: repeated(actionsFor(peer, teams).removeComments) })
  })
  onTestFinished(app.stop)
  const [board, card] = [await app.teams.found('ada', 'Plan'), newId()]
  const { peer, actions } = await app.logIn('ada')
  await listsOf(app.peer, board)
    .comments.in(card)
    .put(ownId('ben'), saying('Before the card was deleted'))
  await actions.answer(await actions.send('removeComments', { board, card }))
  await listsOf(peer, board).comments.in(card).put(ownId('ada'), saying('After it came back'))

  await repeat()
  const { entries } = await listsOf(app.peer, board).comments.in(card).entries()
  expect(entries.map(({ value }) => value.text)).toEqual(['After it came back'])
})

test('a deleted card loses its text and attachments, and one that is still there keeps them', async () => {
  const app = await testApp({ model, actions: actionsFor })
  onTestFinished(app.stop)
  const [board, card] = [await app.teams.found('ada', 'Plan'), newId()]
  const [ada, cyd] = [await app.logIn('ada'), await app.logIn('cyd')]
  const { board: cards, attachments, descriptions } = listsOf(app.peer, board)
  const place = { column: 'To do', position: 'a0' }
  await cards.put(card, { title: 'Old', label: '', assignee: '', place })
  await attachments.in(card).put('1', { name: 'plan.pdf', file: null })
  const doc = new Doc()
  const writing = syncDoc(app.peer, [descriptions.list, card], doc)
  doc.getText().insert(0, 'What is to be done')
  await writing.stop()
  const leftAfter = async ({ actions }: typeof ada) => {
    await actions.answer(await actions.send('removeContents', { board, card }))
    let hasText = false
    for await (const { key } of app.peer.keys())
      for (const value of (await app.peer.get(key)).values)
        hasText ||= Buffer.from(value).includes('What is to be done')
    return [hasText, await attachments.in(card).keys()]
  }

  expect(await leftAfter(ada)).toEqual([true, ['1']])
  await cards.delete(card)
  expect(await leftAfter(cyd)).toEqual([true, ['1']])
  expect(await leftAfter(ada)).toEqual([false, []])
})

test('a board of 0.4.0 becomes a team once, with its members, cards and comments', async () => {
  const app = await testApp({ model })
  onTestFinished(app.stop)
  const [board, card] = [newId(), newId()]
  const shares = ['000000000:ben:in', '000000000:cyd:in', '000000001:cyd:out']
  await app.peer
    .collection('boards', { of: record({ name: text(), owner: text(), shares: set() }) })
    .put(board, { name: 'Plan', owner: 'ada', shares })
  const place = { column: 'To do', position: 'a0' }
  await listsOf(app.peer, board).board.put(card, { title: 'Old', label: '', assignee: '', place })
  const comment = record({ author: text(), text: text(), writtenAt: text(), isRemoved: flag() })
  const old = app.peer.collection('records', { of: comment }).in(board).in(card)
  await old.put('mj000001-0000000a:cyd', { ...saying('First'), author: 'cyd', isRemoved: false })
  await old.put('mj000002-0000000b:ada', { ...saying(''), author: 'ada', isRemoved: true })

  await upgradeBoards(app.peer, app.teams)
  expect(await app.teams.members(board)).toMatchObject([
    { user: 'ada', role: 'owner' },
    { user: 'ben', role: 'member' }
  ])
  const { peer } = await app.logIn('ben')
  expect(await listsOf(peer, board).board.keys()).toEqual([card])
  await listsOf(peer, board).comments.in(card).put(ownId('ben'), saying('Second'))
  const { entries } = await listsOf(peer, board).comments.in(card).entries()
  expect(entries.map(({ id, value }) => `${authorOf(id)}: ${value.text}`)).toEqual([
    'cyd: First',
    'ben: Second'
  ])

  await app.teams.remove(board, 'ben')
  await upgradeBoards(app.peer, app.teams)
  expect(await app.teams.roleOf(board, 'ben')).toBeUndefined()
})

test('a card of 0.5.0 keeps its description and its attachments', async () => {
  const app = await testApp({ model })
  onTestFinished(app.stop)
  const [board, card] = [await app.teams.found('ada', 'Plan', { id: 'plan' }), newId()]
  const place = { column: 'To do', position: 'a0' }
  await listsOf(app.peer, board).board.put(card, { title: 'Old', label: '', assignee: '', place })
  const old = app.peer.collection('board', { of: attachment }).in(board).in(card).in('attachments')
  await old.put('1', { name: 'plan.pdf', file: null })
  const [written, read] = [new Doc(), new Doc()]
  const writing = syncDoc(app.peer, ['board:plan:descriptions', card], written)
  written.getText().insert(0, 'What is to be done')
  await writing.stop()
  await expect.poll(async () => (await app.teams.all.entries()).entries.length).toBe(1)

  await upgradeBoards(app.peer, app.teams)
  const { peer } = await app.logIn('ada')
  const { attachments, descriptions } = listsOf(peer, board)
  expect((await attachments.in(card).get('1')).value?.name).toBe('plan.pdf')
  await syncDoc(peer, [descriptions.list, card], read).caughtUp()
  expect(read.getText().toJSON()).toBe('What is to be done')
  expect(await old.keys()).toEqual([])
})

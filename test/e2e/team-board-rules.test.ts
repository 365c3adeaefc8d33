/** The team board's rules, for users who do what the page does not offer them, and its old data. */
import { flag, record, set, text } from 'dynamesh'
import type { ActionDefinition } from 'dynamesh/actions'
import { authorOf, ownId } from 'dynamesh/teams'
import { testApp } from 'dynamesh/testing'
import { expect, onTestFinished, test } from 'vitest'
import {
  allCards,
  commentsOf,
  newId,
  numbersOf,
  rules
} from '../../web/examples/team-board/model.ts'
import { actionsFor } from '../../web/examples/team-board/server/rules.ts'
import { upgradeBoards } from '../../web/examples/team-board/server/upgrade.ts'

const saying = (text: string) => ({ text, writtenAt: '2026-01-01T00:00:00.000Z' })

test('an owner forges no comment, and a stranger removes none and numbers no card', async () => {
  const app = await testApp({ teams: rules, actions: actionsFor })
  onTestFinished(app.stop)
  const [board, card] = [await app.teams.found('ada', 'Plan'), newId()]
  const [ada, cyd] = [await app.logIn('ada'), await app.logIn('cyd')]
  const comments = commentsOf(ada.peer, board, card)
  await comments.put(ownId('ada'), saying('Mine'))
  await expect(comments.put(ownId('ben'), saying('Forged'))).rejects.toMatchObject({
    code: 'ERR_FORBIDDEN'
  })
  for (const name of ['removeComments', 'numberCard'] as const)
    await cyd.actions.answer(await cyd.actions.send(name, { board, card }))
  expect((await commentsOf(app.peer, board, card).keys()).map(authorOf)).toEqual(['ada'])
  expect(await numbersOf(app.peer, board).keys()).toEqual([])
})

test('a late repetition of a removal removes no newer comment', async () => {
  // As a back end would, which had stalled before `apply`.
  let repeat: () => unknown = expect.unreachable
  const repeated = (definition: ActionDefinition): ActionDefinition => ({
    ...definition,
    apply: (plan, applying) => (repeat = () => definition.apply(plan, applying))()
  })
  const app = await testApp({
    teams: rules,
    actions: (peer, teams) => ({ removeComments: repeated(actionsFor(peer, teams).removeComments) })
  })
  onTestFinished(app.stop)
  const [board, card] = [await app.teams.found('ada', 'Plan'), newId()]
  const { peer, actions } = await app.logIn('ada')
  await commentsOf(app.peer, board, card).put(ownId('ben'), saying('Before the card was deleted'))
  await actions.answer(await actions.send('removeComments', { board, card }))
  await commentsOf(peer, board, card).put(ownId('ada'), saying('After it came back'))

  await repeat()
  const { entries } = await commentsOf(app.peer, board, card).entries()
  expect(entries.map(({ value }) => value.text)).toEqual(['After it came back'])
})

test('a board of 0.4.0 becomes a team once, with its members, cards and comments', async () => {
  const app = await testApp({ teams: rules })
  onTestFinished(app.stop)
  const [board, card] = [newId(), newId()]
  const shares = ['000000000:ben:in', '000000000:cyd:in', '000000001:cyd:out']
  await app.peer
    .collection('boards', { of: record({ name: text(), owner: text(), shares: set() }) })
    .put(board, { name: 'Plan', owner: 'ada', shares })
  const place = { column: 'To do', position: 'a0' }
  await allCards(app.peer).in(board).put(card, { title: 'Old', label: '', assignee: '', place })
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
  expect(await allCards(peer).in(board).keys()).toEqual([card])
  await commentsOf(peer, board, card).put(ownId('ben'), saying('Second'))
  const { entries } = await commentsOf(peer, board, card).entries()
  expect(entries.map(({ id, value }) => `${authorOf(id)}: ${value.text}`)).toEqual([
    'cyd: First',
    'ben: Second'
  ])

  await app.teams.remove(board, 'ben')
  await upgradeBoards(app.peer, app.teams)
  expect(await app.teams.roleOf(board, 'ben')).toBeUndefined()
})

/** The team board's rules, for users who send actions that the page does not offer them. */
import { actionsOf, serveActions, type ActionDefinition } from 'dynamesh/actions'
import { testCluster } from 'dynamesh/testing'
import { expect, onTestFinished, test } from 'vitest'
import { allBoards, commentsOf, membersOf, newId } from '../../web/examples/team-board/model.ts'
import {
  actionsFor,
  serveRules,
  type BoardActions
} from '../../web/examples/team-board/server/rules.ts'

test('only the owner of a board shares and unshares it', async () => {
  const testing = await testCluster()
  onTestFinished(() => testing.stop())
  const renewed: string[] = []
  serveRules(testing.server, async user => void renewed.push(user))
  const logIn = async (user: string) =>
    actionsOf<BoardActions>(await testing.device({ user, grants: [] }), user)
  const [ada, ben, cyd] = [await logIn('ada'), await logIn('ben'), await logIn('cyd')]
  const board = newId()
  const share = async (sender: typeof ada, member: string, isMember: boolean) =>
    (await sender.answer(await sender.send('share', { board, member, isMember }))).refusal?.reason
  const create = async (sender: typeof ada) =>
    (await sender.answer(await sender.send('createBoard', { id: board, name: 'Plan' }))).refusal
      ?.reason

  expect([await create(ada), await share(ada, 'ben', true)]).toEqual([undefined, undefined])
  expect([
    await share(ben, 'cyd', true),
    await share(ben, 'ada', false),
    await share(cyd, 'cyd', true),
    await share(cyd, 'ben', false)
  ]).toEqual(Array(4).fill('Only the owner of a board can share it.'))
  expect(await create(cyd)).toBe('This board exists already.')
  const { value } = await allBoards(testing.server).get(board)
  expect(value && [value.owner, membersOf(value)]).toEqual(['ada', ['ada', 'ben']])
  expect(renewed).toEqual(['ada', 'ben'])
})

test('late repetitions bring back no removed comment, and remove no newer one', async () => {
  const testing = await testCluster()
  onTestFinished(() => testing.stop())
  const { server } = testing
  const definitions = actionsFor(server, async () => {})
  // As a back end would, which had stalled before each `apply`.
  const repetitions: (() => unknown)[] = []
  const repeated = (definition: ActionDefinition): ActionDefinition => ({
    ...definition,
    apply(plan, applying) {
      repetitions.push(() => definition.apply(plan, applying))
      return definition.apply(plan, applying)
    }
  })
  serveActions(server, {
    ...definitions,
    comment: repeated(definitions.comment),
    removeComments: repeated(definitions.removeComments)
  })
  const ada = actionsOf<BoardActions>(await testing.device({ user: 'ada', grants: [] }), 'ada')
  const [board, card] = [newId(), newId()]
  const comment = (text: string) =>
    ada.send('comment', { board, card, id: newId(), text, writtenAt: new Date().toISOString() })
  await ada.send('createBoard', { id: board, name: 'Plan' })
  await comment('Before the card was deleted')
  await ada.send('removeComments', { board, card })
  await ada.answer(await comment('After it came back'))

  const [oldComment, removal] = repetitions
  for (const repeat of [removal, oldComment]) await (repeat ?? expect.unreachable())()
  const { entries } = await commentsOf(server, board, card).entries()
  expect(entries.flatMap(({ value }) => (value.isRemoved ? [] : value.text))).toEqual([
    'After it came back'
  ])
  expect(JSON.stringify(entries.map(({ value }) => value))).not.toContain('Before')
})

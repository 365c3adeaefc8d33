/** An app that has only private and public collections. */
import { expect, test } from 'vitest'
import { rulesIn } from '../../../../src/cli/data/model/declarations.ts'
import { text } from '../../../../src/entry/nodejs.ts'
import { defineTeams, userGroup } from '../../../../src/entry/teams.ts'
import { outcomeOf, rules, started } from './app.ts'

const ownRules = () => defineTeams({ private: { drafts: 'write' }, public: { news: 'read' } })

test('an app without roles keeps the entries of each user private', async () => {
  const app = await started(ownRules())
  const [ada, ben] = [await app.logIn('ada'), await app.logIn('ben')]
  const adasDrafts = ({ peer }: typeof ada) =>
    peer.collection('drafts', { of: text() }).in(userGroup('ada'))

  expect(await outcomeOf(adasDrafts(ada).put('1', 'mine'))).toBe('done')
  expect(await outcomeOf(adasDrafts(ben).get('1'))).toBe('ERR_FORBIDDEN')
  expect([ada.teams.can('add', 'drafts'), ada.teams.can('add', 'news')]).toEqual([true, false])
  expect(ada.teams.live().snapshot()).toMatchObject({ teams: [], isFull: false })
})

test('neither a page nor the back end founds a team without roles, and both say why', async () => {
  const app = await started(ownRules())
  const ada = await app.logIn('ada')
  ada.peer.cutNetwork(true)
  const refusal = {
    code: 'ERR_USAGE',
    message: expect.stringMatching(/defineTeams.*members: 'manage'/),
    details: { refusal: 'no roles declared' }
  }
  await expect(ada.teams.found('Flat')).rejects.toMatchObject(refusal)
  await expect(app.teams.found('ada', 'Flat')).rejects.toMatchObject(refusal)
  expect((await app.teams.all.entries()).entries).toEqual([])
})

test('the commands find rules without roles in a model, and prefer those with roles', () => {
  const privateIn = (exports: object) => [...(rulesIn(exports)?.private.keys() ?? [])]
  expect(privateIn({ other: { private: true }, rules: ownRules() })).toEqual(['drafts'])
  expect(privateIn({ other: { public: { a: 'read' } }, rules })).toEqual(['drafts', 'notices'])
})

/** Which invitations of a team end when a member goes. These tests need no cluster. */
import { expect, test } from 'vitest'
import { outcomeOf, type Change, type TeamState } from '../../../../src/app/members/team-state.ts'
import { hashOf } from '../../../../src/app/model/ids.ts'
import { checkedRules } from '../../../../src/app/model/rules.ts'
import { teamLimits } from '../../../../src/app/model/team-limits.ts'
import { rules } from './app.ts'

type Step = Change & { readonly by?: string }

let count = 0
const attempt = (state: TeamState | undefined, { by, ...change }: Step, rows = {}) =>
  outcomeOf(checkedRules(rules), state, {
    id: String(count++),
    change,
    by,
    fullUsers: new Set(),
    erasedUsers: new Set(),
    rowVersions: new Map(Object.entries<number>(rows)),
    nowMs: 1
  })
function after(state: TeamState | undefined, step: Step, rows = {}): TeamState {
  const outcome = attempt(state, step, rows)
  if (outcome.refusal !== undefined) throw new Error(outcome.refusal)
  return JSON.parse(JSON.stringify(outcome.state)) as TeamState
}
const afterAll = (state: TeamState, steps: readonly Step[]) =>
  steps.reduce((soFar, step) => after(soFar, step), state)
const invite = (id: string, role = 'editor'): Step => ({ type: 'invite', id, role, expiresAt: 2 })
const join = (id: string, user = 'ben'): Step => ({ type: 'join', id, user, by: user })
const setRole = (role: string): Step => ({ type: 'set-role', user: 'ben', role, by: 'ada' })
const leave: Step = { type: 'remove', user: 'ben', by: 'ben' }
const remove: Step = { type: 'remove', user: 'ben', by: 'ada' }
const openIn = ({ invitations }: TeamState) => invitations.map(({ id }) => id).join()

const founded = after(undefined, { type: 'found', name: 'Firm', user: 'ada' })
const invited = afterAll(founded, [invite('a'), invite('b'), invite('c')])

test.each<[string, Step[], string]>([
  ['is removed', [join('b'), remove], 'a,c'],
  ['is removed twice', [join('b'), remove, remove], 'a,c'],
  ['is erased', [join('b'), { type: 'erase', user: 'ben' }], 'a,c'],
  ['leaves', [join('b'), leave], 'a,b,c'],
  ['leaves just before his removal', [join('b'), leave, remove], 'a,c'],
  ['came twice', [join('a'), leave, join('b'), remove], 'c'],
  ['gets a lower role', [join('b'), setRole('viewer')], 'a,c'],
  ['gets a higher role', [join('b'), setRole('admin')], 'a,b,c'],
  ['has invited', [join('b'), setRole('admin'), { ...invite('d'), by: 'ben' }, remove], 'a,c'],
  ['was added', [{ type: 'add', users: ['ben'], role: 'editor' }, remove], 'a,b,c'],
  ['came by a withdrawn one', [join('b'), { type: 'withdraw', id: 'b' }, remove], 'a,c']
])('if Ben %s, the right invitations stay open', (_, steps, open) => {
  expect(openIn(afterAll(invited, steps))).toBe(open)
})

test('the removed member is told why, and whoever came by the same invitation stays', () => {
  const state = afterAll(invited, [join('b', 'cy'), join('b'), remove])
  expect(attempt(state, join('b')).refusal).toBe('removed')
  expect(attempt(state, join('b', 'ben at home')).refusal).toBe('no invitation')
  expect(state.members.map(([user]) => user)).toEqual(['ada', 'cy'])
})

const stored = (fields: string) =>
  JSON.parse(`{"format":1,"version":40,"name":"Firm","founder":"ada","barred":[],"requests":[],
    "members":[["ada","admin"],["ben","editor"]],"invitations":[
    {"id":"a","role":"editor","expiresAt":2,"version":10},
    {"id":"b","role":"editor","expiresAt":2,"version":20},
    {"id":"c","role":"editor","expiresAt":2,"version":40}]${fields}}`) as TeamState

test('for a member of 0.10.0, the invitations end that are older than his row', () => {
  expect(openIn(after(stored(''), remove, { [hashOf('ben')]: 30 }))).toBe('c')
  expect(openIn(afterAll(stored(''), [invite('d'), remove]))).toBe('d')
})

test('stored arrivals and ended invitations are read', () => {
  const ended = '"ended":[{"id":"z","expiresAt":2,"version":5}]'
  const state = after(stored(`,"arrivals":[["${hashOf('ben')}",20]],${ended}`), remove)
  expect(openIn(state)).toBe('a,c')
  expect(attempt(state, join('z')).refusal).toBe('removed')
})

test('past members give way to present ones', () => {
  const state = after(invited, join('b'))
  const version = invited.invitations[0]?.version ?? 0
  const past = Array.from({ length: 3000 }, (_, at) => [hashOf(`${at}`), version] as const)
  const crowded = after({ ...state, arrivals: [...(state.arrivals ?? []), ...past] }, invite('d'))
  expect(crowded.arrivals).toHaveLength(teamLimits.arrivals)
  expect(openIn(after(crowded, remove))).toBe('a,c,d')
})

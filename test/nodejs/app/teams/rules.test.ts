/**
 * The checks of an app's rules, of own entries and of the team state's bounds, which need no
 * cluster.
 */
import { describe, expect, expectTypeOf, test } from 'vitest'
import { teamsMaxOf } from '../../../../src/app/members/grants.ts'
import { outcomeOf, type Change, type TeamState } from '../../../../src/app/members/team-state.ts'
import { hashOf } from '../../../../src/app/model/ids.ts'
import { checkedRules } from '../../../../src/app/model/rules.ts'
import { logOf } from '../../../../src/dynamo/core/log-name.ts'
import { grantsKey } from '../../../../src/dynamo/core/members/grants.ts'
import { termsOf, type TicketTerms } from '../../../../src/dynamo/core/members/ticket.ts'
import { itemKey } from '../../../../src/dynamo/core/ring/two-part-key.ts'
import {
  authorityOf,
  createKey,
  issueTicket,
  type TicketGrant
} from '../../../../src/entry/server.ts'
import {
  authorOf,
  defineTeams,
  ownId,
  type Team,
  type TeamCollectionOf,
  type TeamRules
} from '../../../../src/entry/teams.ts'
import { rightsLost } from '../../../../src/store/engine/access/ticket-choice.ts'
import { parseTicketText } from '../../../../src/store/engine/access/ticket-text.ts'
import { grantOf } from '../../../../src/store/support/grant-input.ts'
import { keyBytes } from '../../../../src/store/support/key-input.ts'
import { utf8 } from '../../../../src/store/support/text.ts'
import { rules, type Rules } from './app.ts'

const admin = { notes: 'write', members: 'manage' } as const

describe('the rules', () => {
  test.each<[unknown, RegExp]>([
    [undefined, /give roles, private or public/],
    [{}, /give roles, private or public/],
    [{ roles: [], private: { drafts: 'write' } }, /roles must be an object/],
    [{ admin }, /"admin" is not an option/],
    [{ roles: { member: { notes: 'own' } } }, /needs members: 'manage'/],
    [{ roles: { admin: { ...admin, books: 'manage' } } }, /roles.admin.books must be one of/],
    [{ roles: { admin, member: { members: 'write' } } }, /members must be 'manage' or 'read'/],
    [{ roles: { admin }, public: { notes: 'read' } }, /notes must be in only one/],
    [{ roles: { admin }, private: { drafts: 'own' } }, /private.drafts must be one of/],
    ...['@team', 'a/b', 'a:b', '', 'x'.repeat(33)].map((name): [unknown, RegExp] => [
      { roles: { admin }, public: { [name]: 'read' } },
      /must have 1..32 bytes/
    ])
  ])('%j are refused', (given, message) => {
    expect(() => defineTeams(given as TeamRules)).toThrow(
      expect.objectContaining({ code: 'ERR_OPTIONS', message: expect.stringMatching(message) })
    )
  })

  test('leave room for as many teams as the guide says', () => {
    const teamsWith = (count: number) => {
      const names = Array.from({ length: count }, (_, at) => [`c${at}`, 'own'])
      return teamsMaxOf(
        checkedRules({ roles: { admin: { ...Object.fromEntries(names), members: 'manage' } } })
      )
    }
    expect([8, 3].map(teamsWith)).toEqual([105, 238])
  })

  test('give the compiler the names of roles and collections', () => {
    expectTypeOf<Team<Rules>['role']>().toEqualTypeOf<'admin' | 'editor' | 'member' | 'viewer'>()
    expectTypeOf<TeamCollectionOf<Rules>>().toEqualTypeOf<'notes' | 'books'>()
    const withoutRoles = defineTeams({ private: { drafts: 'write' } })
    expectTypeOf<Team<typeof withoutRoles>['role']>().toBeNever()
    expectTypeOf<TeamCollectionOf<typeof withoutRoles>>().toBeNever()
  })
})

describe('own entries', () => {
  const own = { prefix: 'notes', read: true, write: true, author: 'ada' }
  const termsWith = (...grants: TicketGrant[]) => {
    const key = createKey()
    const ticket = issueTicket(key, { cluster: 'test', peerId: authorityOf(key), grants })
    return termsOf(parseTicketText(ticket).ticket) as TicketTerms
  }

  test('ids sort by time, also within a millisecond, and name only their author', () => {
    const ids = Array.from({ length: 50 }, (_, at) => ownId(at % 2 === 0 ? 'zoe' : 'ada'))
    expect(ids.toSorted()).toEqual(ids)
    expect(['x', '~', 'x~a%64a', 'x~ada/', 'x~%', 'x~ben~ada'].map(authorOf)).toEqual([
      ...Array.from({ length: 5 }),
      'ada'
    ])
  })

  test('a ticket keeps the author of each grant', () => {
    const grants = [
      own,
      { prefix: 'a', write: true },
      { ...own, prefix: 'b' },
      { ...own, author: 'ben' },
      own
    ]
    expect(termsWith(...grants).grants).toEqual(grants.map(grant => grantOf(grant)))
  })

  test.each([
    { author: undefined },
    { author: '' },
    { write: false },
    { exact: true },
    { prefix: ':presence' }
  ])('a grant with %o is refused', other => {
    expect(() => grantOf({ ...own, ...other })).toThrow(/author/)
  })

  test('the log of a text whose path was cut is nobody’s own', () => {
    const log = logOf(keyBytes(['notes', `${'x'.repeat(930)}~ben`]))
    expect(grantsKey([grantOf(own)], 'write', itemKey(log, utf8('1~ada')))).toBe(false)
  })

  test('no list that looks like the log of an own text takes an entry of another author', () => {
    const [grants, log] = [[grantOf(own)], logOf(keyBytes(['notes:a', 'x~ada']))]
    const writes = (list: Uint8Array, id: string) =>
      grantsKey(grants, 'write', itemKey(list, utf8(id)))
    expect([writes(log, '0.abcdefgh.1'), writes(log, '1~ben')]).toEqual([true, false])
    for (const list of ['notes:a:x~ada:@yjs.7', 'notes:a/x~ada:@yjs.07', 'notes:a/x~ada:@yjs.2'])
      expect([writes(utf8(list), '1'), writes(utf8(list), '1~ben')]).toEqual([false, false])
  })

  test('a tab with own entries does not replace the ticket of one with all, or of another author', () => {
    const [all, ada, ben] = [
      termsWith({ prefix: 'notes', read: true, write: true }),
      termsWith(own),
      termsWith({ ...own, author: 'ben' })
    ]
    expect([
      rightsLost(all, ada),
      rightsLost(ada, ben),
      rightsLost(ada, all),
      rightsLost(ada, ada)
    ]).toEqual([1, 1, 0, 0])
  })
})

describe('a team state', () => {
  let count = 0
  const after = (state: TeamState | undefined, change: Change, id = String(count++)) =>
    outcomeOf(checkedRules(rules), state, {
      id,
      change,
      by: undefined,
      fullUsers: new Set(),
      erasedUsers: new Set(),
      rowVersions: new Map(),
      nowMs: 1
    })
  const changed = (...given: Parameters<typeof after>) => {
    const outcome = after(...given)
    if (outcome.refusal !== undefined) throw new Error(outcome.refusal)
    return outcome.state
  }
  const founded = changed(undefined, { type: 'found', name: 'Flat', user: 'ada' })
  const adding = (length: number, bytes = 8): Change => ({
    type: 'add',
    role: 'member',
    users: Array.from({ length }, (_, at) => String(at).padEnd(bytes, 'x'))
  })

  test('takes 2,000 members, or 1,000 with the longest names, and refuses a further one', () => {
    const full = changed(founded, adding(1999))
    expect(after(full, { type: 'add', role: 'member', users: ['zoe'] }).refusal).toBe(
      'too many members'
    )
    expect(
      after(full, { type: 'set-role', role: 'viewer', user: '1xxxxxxx' }).refusal
    ).toBeUndefined()
    expect(after(founded, adding(1000, 512)).refusal).toBeUndefined()
    expect(after(founded, adding(1999, 512)).refusal).toBe('too many members')
  })

  test('takes 100 invitations', () => {
    const inviting = (id: number): Change => ({
      type: 'invite',
      id: String(id),
      role: 'member',
      expiresAt: 2
    })
    let state = founded
    for (let id = 0; id < 100; id++) state = changed(state, inviting(id))
    expect(after(state, inviting(100)).refusal).toBe('too many invitations')
  })

  test('makes a repeated request once, also after later changes', () => {
    const [add, remove] = [
      { type: 'add', role: 'member', users: ['ben'] },
      { type: 'remove', user: 'ben' }
    ] as const
    const back = changed(changed(changed(founded, add), remove, 'removal'), add)
    expect(changed(back, remove, 'removal').members).toEqual(back.members)
  })

  test('keeps a user out by a ban as 0.5.0 stored it, which has no refusal', () => {
    const invited = changed(founded, { type: 'invite', id: 'link', role: 'member', expiresAt: 2 })
    const version = invited.version + 1
    const stored: TeamState = { ...invited, version, barred: [[hashOf('ben'), version]] }
    expect(after(stored, { type: 'join', id: 'link', user: 'ben' }).refusal).toBe('no invitation')
    expect(after(stored, { type: 'join', id: 'link', user: 'cyd' }).refusal).toBeUndefined()
  })
})

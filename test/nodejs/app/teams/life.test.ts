/** The life of a team, by the calls of pages and of the back end. */
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { text } from '../../../../src/entry/nodejs.ts'
import { authorOf, defineTeams, ownId, userGroup } from '../../../../src/entry/teams.ts'
import { erasingOf } from '../../../../src/app/members/stored.ts'
import { flat, notesOf, outcomeOf, started, teamOf, when, without } from './app.ts'

describe('founding', () => {
  test('a founder fills her team offline, and sees herself as its admin', async () => {
    const app = await started()
    const ada = await app.logIn('ada')
    ada.peer.cutNetwork(true)
    const id = await ada.teams.found('Trip')
    await notesOf(ada, id).put('1', 'ferry')
    const [team] = ada.teams.live().snapshot().teams
    expect(team).toMatchObject({ id, name: 'Trip', role: 'admin', isNew: true })
    expect(team?.members().snapshot().members).toEqual([
      { user: 'ada', role: 'admin', isLastAdmin: true }
    ])
    const counts = new Set<number>()
    ada.teams.live().subscribe(({ teams }) => void counts.add(teams.length))

    ada.peer.cutNetwork(false)
    await when(ada.actions.sync(), state => state === 'on the server')
    expect(await teamOf(ada, id)).toMatchObject({ isNew: false })
    expect([...counts]).toEqual([1])
    expect((await notesOf(app, id).get('1')).value).toBe('ferry')
  })

  test('a removed founder is out, and a team of her offline laptop still arrives', async () => {
    const { app, ada, ben, id } = await flat({ ben: 'admin' })
    const laptop = await app.logIn('ada')
    laptop.peer.cutNetwork(true)
    const trip = await laptop.teams.found('Trip')
    await notesOf(laptop, trip).put('1', 'ferry')
    const other = await ada.teams.found('Other')

    await (await teamOf(ben, id)).remove('ada')
    await without(ada, id)
    await ada.peer.renewTicket()
    expect(await outcomeOf(notesOf(ada, id).get('1'))).toBe('ERR_FORBIDDEN')
    await when(ada.actions.sync(), state => state === 'on the server')
    await ada.peer.renewTicket()
    expect(await outcomeOf(notesOf(ada, other).put('1', 'mine'))).toBe('done')

    laptop.peer.cutNetwork(false)
    await when(notesOf(app, trip).liveEntry('1'), ({ value }) => value === 'ferry')
    await when(laptop.peer.refused(), refused => refused.length === 0)
    await teamOf(ada, trip)
    ada.peer.cutNetwork(true)
    expect(await outcomeOf(notesOf(ada, await ada.teams.found('Next')).put('1', 'x'))).toBe('done')
  })

  test('names of users and teams are text', async () => {
    const app = await started()
    const users = ['ben', 'ben/2', 'ben:2', 'x~ben', '%7E\\', '__proto__', '名'.repeat(170)]
    const name = '<b>"a/b:c\\"</b> 🏠\n'
    const id = await app.teams.found('ada', name)
    await app.teams.add(id, users, 'member')
    for (const user of users) {
      const device = await app.logIn(user)
      expect((await teamOf(device, id)).name).toBe(name)
      const drafts = (of: string) =>
        device.peer.collection('drafts', { of: text() }).in(userGroup(of))
      for (const other of users) {
        const expected = other === user ? 'done' : 'ERR_FORBIDDEN'
        expect(await outcomeOf(notesOf(device, id).put(ownId(other), ''))).toBe(expected)
        expect(await outcomeOf(drafts(other).put('1', ''))).toBe(expected)
      }
      await device.peer.sent()
    }
    expect((await notesOf(app, id).keys()).map(authorOf)).toEqual(users)
  })
})

describe('invitations', () => {
  test('a guest can write as soon as join has resolved, and no server has the code', async () => {
    const { app, team, id } = await flat({})
    const { code, id: invitation } = await team.invite('member')
    const listed = await when(team.members(), ({ invitations }) => invitations.length > 0)
    expect(listed.invitations).toMatchObject([{ id: invitation, role: 'member', by: 'ada' }])
    const ben = await app.logIn('ben')
    expect(await ben.teams.join(`https://app.example/a-b?c=d#invitation=${code}`)).toBe(id)
    expect(ben.teams.live().snapshot().teams).toMatchObject([{ id, role: 'member' }])
    await notesOf(ben, id).put(ownId('ben'), 'hello')

    const stored = []
    for await (const { key } of app.peer.keys()) stored.push(...(await app.peer.get(key)).texts)
    expect(stored.join()).toContain(invitation)
    expect(stored.join()).not.toContain(code.slice(-32))
  })

  test('a link ends when it expires, is withdrawn, or its maker is no admin', async () => {
    const { app, ben, team, id } = await flat({ ben: 'admin' })
    const cara = await app.logIn('cara')
    const [short, withdrawn] = [
      await team.invite('member', { lifetimeMs: 1000 }),
      await team.invite('member')
    ]
    const ofBen = await (await teamOf(ben, id)).invite('admin')
    await team.withdraw(withdrawn.id)
    await team.setRole('ben', 'viewer')
    const now = Date.now.bind(Date)
    const clock = vi.spyOn(Date, 'now').mockImplementation(() => now() + 1000)
    onTestFinished(() => clock.mockRestore())
    const guessed = short.code.replace(/.{32}$/, '0'.repeat(32))
    for (const code of [short.code, withdrawn.code, ofBen.code, guessed])
      expect(await outcomeOf(cara.teams.join(code))).toBe('no invitation')
    expect(await outcomeOf(cara.teams.join(short.code.slice(0, -1)))).toBe('ERR_OPTIONS')
    expect(cara.actions.live().snapshot().refused).toEqual([])
  })

  test('a removed member needs a new link, and one who has left does not', async () => {
    const { app, team, id, members } = await flat({})
    const ben = await app.logIn('ben')
    const { code } = await team.invite('editor')
    await ben.teams.join(code)
    await (await teamOf(ben, id)).leave()
    expect(ben.teams.live().snapshot().teams).toEqual([])
    await ben.teams.join(code)
    await team.setRole('ben', 'viewer')
    await ben.teams.join(code)
    expect(await members()).toEqual(['ada:admin', 'ben:viewer'])
    await team.remove('ben')
    expect(await outcomeOf(ben.teams.join(code))).toBe('removed')
    await ben.teams.join((await app.teams.invite(id, 'member')).code)
    expect(await members()).toEqual(['ada:admin', 'ben:member'])
  })
})

describe('members', () => {
  test('a page shows a role only when its ticket has it', async () => {
    const app = await started()
    const ben = await app.logIn('ben')
    const id = await app.teams.found('ada', 'Flat')
    const tried: Promise<unknown>[] = []
    ben.teams.live().subscribe(({ teams: [team] }) => {
      if (team?.can('edit', 'notes')) tried.push(outcomeOf(notesOf(ben, id).put('1', 'x')))
    })
    await app.teams.add(id, 'ben', 'viewer')
    await teamOf(ben, id, 'viewer')
    await app.teams.add(id, 'ben', 'editor')
    await teamOf(ben, id, 'editor')
    expect(await Promise.all(tried)).toEqual(['done'])
  })

  test('of two admins who remove each other, one stays', async () => {
    const { ben, team, id, members } = await flat({ ben: 'admin' })
    const his = await teamOf(ben, id)
    const outcomes = await Promise.all([team.remove('ben'), his.remove('ada')].map(outcomeOf))
    expect(outcomes.toSorted()).toEqual(['done', 'not an admin'])
    expect(await members()).toEqual([outcomes[0] === 'done' ? 'ada:admin' : 'ben:admin'])
  })

  test('of two admins who leave at once, one stays', async () => {
    const { app, ben, team, id } = await flat({ ben: 'admin', cara: 'member' })
    const his = await teamOf(ben, id)
    const outcomes = await Promise.all([team.leave(), his.setRole('ben', 'viewer')].map(outcomeOf))
    expect(outcomes.toSorted()).toEqual(['done', 'last admin'])
    const last = (await app.teams.members(id)).find(({ isLastAdmin }) => isLastAdmin)
    expect(await outcomeOf(app.teams.remove(id, last?.user ?? ''))).toBe('last admin')
  })

  test("a removed member's offline edit is listed, and arrives if he is added again", async () => {
    const { app, ben, team, id } = await flat()
    const note = ownId('ben')
    ben.peer.cutNetwork(true)
    await notesOf(ben, id).put(note, 'late')
    await team.remove('ben')
    ben.peer.cutNetwork(false)
    const [refused] = await when(ben.peer.refused(), all => all.length > 0)
    expect(refused?.error.code).toBe('ERR_FORBIDDEN')
    await without(ben, id)
    expect(await notesOf(app, id).keys()).toEqual([])

    await app.teams.add(id, 'ben', 'member')
    await when(notesOf(app, id).liveEntry(note), ({ value }) => value === 'late')
  })

  test('a rename reaches each member, and the call resolves when the page shows it', async () => {
    const { ada, ben, team } = await flat()
    await team.rename('House')
    expect(ada.teams.live().snapshot().teams[0]?.name).toBe('House')
    await when(ben.teams.live(), ({ teams }) => teams[0]?.name === 'House')
  })
})

test('the list of all teams follows their names and members, and a deleted team has none', async () => {
  const { app, id, team } = await flat({ ben: 'member', cyd: 'viewer' })
  const all = async () => (await app.teams.all.entries()).entries
  await team.rename('Home')
  await team.remove('ben')
  const members = [
    { user: 'ada', role: 'admin' },
    { user: 'cyd', role: 'viewer' }
  ]
  expect(await all()).toMatchObject([{ id, value: { name: 'Home', members } }])
  await team.delete()
  expect(await all()).toMatchObject([{ id, value: { name: '', members: [] } }])
})

test('a deleted team is erased whole, and an offline device brings nothing back', async () => {
  const { app, ada, ben, team, id } = await flat({ ben: 'editor' })
  const [office, neighbour] = [await app.teams.found('ada', 'Office', { id: 'office' }), 'office-2']
  for (const each of [id, office, neighbour]) {
    const notes = notesOf(app, each)
    await Promise.all(
      [notes, notes.in('a'), notes.in('a').in('longer')].map(list => list.put('1', 'x'))
    )
    await app.peer.put(`${notes.list}/plain`, null, 'x')
  }
  // More lists than one page of names has.
  await Promise.all(
    Array.from({ length: 130 }, (_, at) => notesOf(app, id).in(`n${at}`).put('1', ''))
  )
  await notesOf(ben, id).get('1')
  ben.peer.cutNetwork(true)
  await notesOf(ben, id).update('1', () => 'edited')
  await team.delete()
  await app.teams.delete(office)
  expect(await app.teams.teamsOf('ada')).toEqual([])
  await when(erasingOf(app.peer).live(), ({ isKnown, entries }) => isKnown && entries.length === 0)

  ben.peer.cutNetwork(false)
  await when(ben.peer.refused(), refused => refused.length === 1)
  const left = []
  for await (const { key } of app.peer.keys()) {
    const name = new TextDecoder().decode(key)
    if (name.includes('notes:') && (await app.peer.get(key)).values.length > 0) left.push(name)
  }
  expect(left.map(name => name.includes(neighbour))).toEqual([true, true, true, true])
  expect(await outcomeOf(notesOf(ada, id).put('1', 'again'))).toBe('ERR_FORBIDDEN')
  expect(await outcomeOf(app.teams.found('ada', 'Office', { id: 'office' }))).toBe('no team')
})

describe('bounds', () => {
  const wide = (count: number) =>
    defineTeams({
      roles: {
        admin: {
          ...Object.fromEntries(
            Array.from({ length: count }, (_, at) => [`c${at}`.padEnd(32, 'x'), 'own'])
          ),
          members: 'manage'
        }
      },
      itemsMax: 1_000_000
    })

  test('a user with the longest name has 105 teams of eight collections, and is refused the next', async () => {
    const app = await started(wide(8))
    const user = '名'.repeat(170)
    const ids = Array.from({ length: 105 }, (_, at) => String(at).padEnd(36, 'x'))
    for (const id of ids) await app.teams.found(user, 'Team', { id })
    const device = await app.logIn(user)
    expect(device.teams.live().snapshot().isFull).toBe(true)
    const last = device.peer
      .collection('c7'.padEnd(32, 'x'), { of: text() })
      .in('104'.padEnd(36, 'x'))
    await last.put(ownId(user), 'x', { w: 1 })

    const other = await app.teams.found('ada', 'One more')
    const { code } = await app.teams.invite(other, 'admin')
    const calls = [
      device.teams.found('x'),
      device.teams.join(code),
      app.teams.add(other, user, 'admin')
    ]
    expect(await Promise.all(calls.map(outcomeOf))).toEqual(calls.map(() => 'too many teams'))
  })

  test('grants of the app that leave too little room close the latest teams, and lock nobody out', async () => {
    const app = await started(wide(99))
    const ids = []
    for (let count = 0; count < 8; count++) ids.push(await app.teams.found('ada', 'Team'))
    const own = Array.from({ length: 300 }, (_, at) => ({ prefix: `own${at}`, read: true }))
    const grants = await app.teams.grantsOf('ada', own)
    expect(grants.length).toBeLessThanOrEqual(1022)
    const open = ids.map(id => grants.some(({ prefix }) => prefix === `@team:${id}`))
    expect(open).toEqual([true, true, true, true, true, true, false, false])
  })
})

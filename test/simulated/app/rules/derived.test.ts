/** Checkpoints and scans of derived lists, under virtual time. */
import { expect, test } from 'vitest'
import { Deriver } from '../../../../src/app/derive/deriver.ts'
import type { DeriveOptions } from '../../../../src/app/derive/types.ts'
import { viewOf } from '../../../../src/app/derive/view.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { register, text } from '../../../../src/entry/public.ts'
import { pause } from '../../../../src/store/support/pause.ts'
import { Stage, type Process } from './stage.ts'

type Options = Partial<DeriveOptions<string, string, readonly string[]>>
type App = Awaited<ReturnType<typeof careApp>>

/** A visit is the name of its carer, and perhaps some notes. */
async function careApp({ peer, environment }: Process) {
  const teams = peer.collection('teams', { of: register<readonly string[]>([]) })
  const from = peer.collection('visits', { of: text() })
  const into = peer.collection('rota', { of: text() })
  const visits = from.in('firm')
  await teams.put('firm', ['ada', 'ben'])
  await Promise.all([visits.put('1', 'ada'), visits.put('2', 'ben'), visits.put('3', 'ben')])
  const computed: string[] = []
  const errors: unknown[] = []

  function start(options: Options = {}, label = 'old'): Deriver {
    computed.length = 0
    const view = viewOf({
      from,
      fromGroups: teams,
      into,
      intoGroups: ['ada', 'ben'],
      version: 1,
      rows: (visit, members, { id }) => {
        computed.push(id)
        const group = visit.slice(0, 3)
        return members.includes(group) ? [{ group, value: label }] : []
      },
      ...options
    })
    return new Deriver(environment, peer, view, error => errors.push(error))
  }

  async function rows(): Promise<readonly string[]> {
    const all: string[] = []
    for (const user of ['ada', 'ben'])
      for (const { id, value } of (await into.in(user).entries()).entries)
        all.push(`${user} ${id.replace('firm:', '')} ${value}`)
    return all
  }

  async function runOnce(options?: Options, label?: string): Promise<readonly string[]> {
    const derivation = start(options, label)
    await derivation.settled()
    await derivation.stop()
    return rows()
  }

  const passVirtualTime = (ms: number) => pause(environment, ms)
  return {
    peer,
    teams,
    from,
    into,
    visits,
    computed,
    errors,
    start,
    rows,
    runOnce,
    passVirtualTime
  }
}

async function play(
  story: (app: App, stage: Stage, server: PeerId) => Promise<void>,
  servers = 1
): Promise<void> {
  const stage = new Stage({ seed: 'derived', partitions: 8 })
  const [server = expect.unreachable()] = await stage.addServers(servers)
  const name = stage.addBackEnd(() => undefined)
  await stage.cluster.comeUp()
  let hasEnded = false
  const end = (): boolean => (hasEnded = true)
  const playing = careApp(stage.process(name) ?? expect.unreachable()).then(async app => {
    await story(app, stage, server)
    expect(app.errors).toEqual([])
  })
  playing.then(end, end)
  expect(await stage.cluster.runUntil(() => hasEnded, 600_000)).toBe(true)
  await playing
}

/** The list's log has lost the changes since any cursor. */
function withoutLog<List extends App['from']>(list: List): List {
  const changes: List['changes'] = options =>
    list.changes({ ...options, cursor: options?.cursor === 'now' ? 'now' : undefined })
  let isLost = true
  return {
    ...list,
    in: group => withoutLog(list.in(group)),
    changes: options => (isLost ? ((isLost = false), changes(options)) : list.changes(options))
  }
}

/** They fill several pages, and have no rows. */
async function addLongVisits({ visits }: App): Promise<void> {
  for (let at = 10; at < 50; at++) await visits.put(`0${at}`, 'eve'.padEnd(100_000))
}

test('a start with the same version reads only what has changed, and repairs it', () =>
  play(async ({ visits, into, computed, runOnce }) => {
    await runOnce()
    await runOnce()
    expect(computed).toEqual([])
    await visits.put('1', 'ben')
    await into.in('ben').delete('firm:2')
    await into.in('ada').put('firm:2', 'stray')
    expect(await runOnce()).toEqual(['ben 1 old', 'ben 2 old', 'ben 3 old'])
    expect(computed).not.toContain('3')
  }))

test.each([
  ['no version', undefined, undefined],
  ['a new version', 1, 2]
])('with %s, a changed constant reaches all rows while nobody waits', (_, before, after) =>
  play(async ({ start, rows, runOnce, passVirtualTime }) => {
    await runOnce({ version: before })
    start({ version: after }, 'new')
    await passVirtualTime(10_000)
    expect(await rows()).toEqual(['ada 1 new', 'ben 2 new', 'ben 3 new'])
  })
)

test('another text of rows counts as changed code, whatever the version says', () =>
  play(async ({ runOnce }) => {
    await runOnce()
    expect(await runOnce({ rows: () => [] })).toEqual([])
  }))

test('a member or a team that goes while no back end runs loses its rows', () =>
  play(async ({ teams, runOnce }) => {
    await runOnce()
    await teams.put('firm', ['ada'])
    expect(await runOnce()).toEqual(['ada 1 old'])
    await teams.delete('firm')
    expect(await runOnce()).toEqual([])
  }))

test('a reset of a feed, which tells of no deletes, leaves no row wrong', () =>
  play(async ({ from, into, visits, runOnce }) => {
    await runOnce()
    await visits.delete('1')
    expect(await runOnce({ from: withoutLog(from) })).toEqual(['ben 2 old', 'ben 3 old'])
    await into.in('ben').delete('firm:2')
    expect(await runOnce({ into: withoutLog(into) })).toEqual(['ben 2 old', 'ben 3 old'])
  }))

test('rows that were left out are written when their group is named, also after a restart', () =>
  play(async ({ peer, runOnce }) => {
    const intoGroups = peer.collection('users', { of: text() })
    expect(await runOnce({ intoGroups })).toEqual([])
    await intoGroups.put('ada', 'Ada')
    expect(await runOnce({ intoGroups })).toEqual(['ada 1 old'])
  }))

test('new changes overtake a rebuild, which goes on where it has stopped', () =>
  play(async app => {
    const { visits, computed, start, runOnce, passVirtualTime } = app
    await addLongVisits(app)
    let pages = 0
    const stalled = { ...visits }
    stalled.entries = options => (++pages > 1 ? new Promise(() => {}) : visits.entries(options))
    stalled.changes = async function* (options) {
      await visits.put('before the feed', 'ada')
      yield* visits.changes(options)
    }
    const derivation = start({ from: { ...app.from, in: () => stalled } })
    await passVirtualTime(10_000)
    await visits.put('later', 'ada')
    await passVirtualTime(10_000)
    expect(await app.rows()).toEqual(['ada before the feed old', 'ada later old'])
    expect(computed).toContain('010')
    await derivation.stop()
    expect(await runOnce()).toHaveLength(5)
    expect(computed).not.toContain('010')
  }))

test('a change that was read without one of its owners is read again with it', () =>
  play(async ({ visits, computed, start, rows, passVirtualTime }, { cluster }, away) => {
    await start().settled()
    cluster.crash(away)
    await visits.put('1', 'ben')
    await passVirtualTime(30_000)
    expect(await rows()).toEqual(['ben 1 old', 'ben 2 old', 'ben 3 old'])
    computed.length = 0
    cluster.start(away)
    await passVirtualTime(60_000)
    expect(computed).toContain('1')
  }, 3))

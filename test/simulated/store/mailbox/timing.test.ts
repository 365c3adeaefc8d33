/** How soon edits leave and arrive, in virtual time: after outages, on slow links and in a crowd. */
import { expect, test } from 'vitest'
import { toMapKey } from '../../../../src/dynamo/core/bytes/bytes.ts'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import type { Peer } from '../../../../src/entry/public.ts'
import { goodLine } from '../../../stories/relay/relay-line.ts'
import { mailboxGroup } from '../../../setup/groups/mailbox-group.ts'
import { long } from '../../../setup/sample.ts'
import { add, ids, items, numbered, state } from './calls.ts'

/** Ada's and Ben's pages are open, and have no link to each other. */
async function openPages() {
  const scene = mailboxGroup()
  const { cluster, lines, ada, ben } = scene
  const line = goodLine()
  lines.set(ada, line)
  for (const friend of [ada, ben]) cluster.start(friend)
  await cluster.run(15_000)
  const bensIdsAfter = async (ms: number) => {
    await cluster.run(ms)
    return cluster.ask(ben, ids)
  }
  return { ...scene, line, bensIdsAfter }
}

test('an open page gets an append within a second, without a request or a link to its writer', async () => {
  const { cluster, relay, ada, ben, bensIdsAfter } = await openPages()
  relay.requests.clear()
  await cluster.ask(ada, add(['tea']))
  expect(await bensIdsAfter(500)).toEqual(['tea'])
  expect(await cluster.ask(ben, state)).toMatchObject({ online: [], mailbox: 'synced' })
  expect([...relay.requests]).toEqual([['append', 1]])
})

test.each(['an edit', 'a stop', 'nothing'])(
  'an edit leaves after a tunnel that is followed by %s',
  async next => {
    const { cluster, line, ada, bensIdsAfter } = await openPages()
    line.outage = () => 'silent'
    await cluster.run(4000)
    expect(await cluster.ask(ada, state)).toMatchObject({ mailbox: 'away' })
    await cluster.ask(ada, add(['tea']))
    await cluster.run(60_000)
    line.outage = () => undefined
    if (next === 'an edit') await cluster.ask(ada, add(['milk']))
    if (next === 'a stop') await cluster.stop(ada)
    expect(await bensIdsAfter(next === 'nothing' ? 4500 : 600)).toContain('tea')
  }
)

test('a raised quota is noticed when the relay is back', async () => {
  const { cluster, relay, ada, bensIdsAfter } = await openPages()
  relay.limits = { mailboxBytesMax: 1000 }
  relay.restart()
  await cluster.ask(ada, add(['map'], 2000))
  expect(await bensIdsAfter(20_000)).toEqual([])
  relay.limits = {}
  relay.restart()
  expect(await bensIdsAfter(2000)).toEqual(['map'])
})

test('small edits overtake a photo, and do not keep it back for ever', async () => {
  const { cluster, line, ada, bensIdsAfter } = await openPages()
  line.bytesPerMs = 8
  await cluster.ask(ada, add(['photo'], 28_000))
  await cluster.run(500)
  await cluster.ask(ada, add(['tick']))
  expect(await bensIdsAfter(1500)).toEqual(['tick'])
  for (let second = 0; second < 30; second++) {
    await cluster.ask(ada, peer => items(peer).put('tick', `${second}`))
    await cluster.run(1000)
  }
  expect(await bensIdsAfter(0)).toEqual(['photo', 'tick'])
})

test.each(['intact', 'damaged'])(
  'a download goes on in the next visit, from rows that are %s',
  async rows => {
    const { group, cluster, lines, ada, ben } = mailboxGroup()
    await group.meet(ben)
    await group.visit([ada], add(['photo'], 100_000))
    lines.set(ben, { ...goodLine(), bytesPerMs: 8 })
    const { storage } = cluster.peer(ben)
    const partialKeys = () =>
      [...storage.snapshot().values()]
        .map(({ key }) => key)
        .filter(key => toMapKey(key).includes('partial-'))
    await group.visit([ben], add(['tick']), 3000)
    expect(partialKeys().length).toBeGreaterThan(3)
    if (rows === 'damaged') storage.flip(partialKeys()[3] as Uint8Array)
    for (let visit = 0; visit < 3; visit++) await group.visit([ben], ids, 3000)
    for (const friend of [ada, ben])
      expect(await group.visit([friend], ids, 1000)).toEqual(['photo', 'tick'])
    expect(partialKeys()).toEqual([])
  }
)

test.each([true, false])(
  'a slow reader follows a score that keeps changing (socket: %s)',
  async offersSocket => {
    const { cluster, relay, lines, ada, ben } = mailboxGroup()
    relay.offersSocket = offersSocket
    lines.set(ben, { ...goodLine(), delayMs: 400 })
    for (let score = 0; score < 15; score++) {
      if (score === 0) cluster.start(ada)
      if (score === 3) cluster.start(ben)
      await cluster.ask(ada, peer => items(peer).put('score', `${score}`))
      await cluster.run(333)
    }
    const { value } = await cluster.ask(ben, peer => items(peer).get('score'))
    expect(Number(value)).toBeGreaterThan(offersSocket ? 10 : 2)
  }
)

test('a member on a slow link gets her turn while a friend on a fast one types', async () => {
  const { cluster, line, ada, ben } = await openPages()
  line.delayMs = 400
  for (let letter = 0; letter < 20; letter++) {
    await cluster.ask(ben, peer => items(peer).put('note', `${letter}`))
    if (letter === 2) await cluster.ask(ada, add(['tea']))
    await cluster.run(200)
  }
  expect(await cluster.ask(ben, ids)).toEqual(['note', 'tea'])
})

test('members who edit at the same moment append twice each at most', async () => {
  const { cluster, relay, invite } = mailboxGroup()
  const all = numbered('item', 8)
  const members = all.map(id => ({ id, peer: invite() }))
  relay.delayMs = 150
  for (const { peer } of members) cluster.start(peer)
  await cluster.run(5000)
  for (const { id, peer } of members) await cluster.ask(peer, add([id]))
  await cluster.run(4000)
  for (const { peer } of members) expect(await cluster.ask(peer, ids)).toEqual(all)
  expect(relay.requests.get('append')).toBeLessThanOrEqual(2 * all.length)
})

test('no edit takes 15 seconds when 30 members make five each in a minute', long, async () => {
  const { cluster, relay, invite } = mailboxGroup()
  const { time } = cluster
  const members = Array.from({ length: 30 }, () => invite())
  const random = prng('a busy group')
  const waitsMs: number[] = []
  const edit = async (peer: Peer, id: string) => {
    const startMs = time.nowMs
    await add([id])(peer)
    while (peer.group().snapshot().isInMailbox !== true)
      await new Promise<void>(resolve => time.after(100, resolve))
    waitsMs.push(time.nowMs - startMs)
  }
  relay.delayMs = 150
  for (const member of members) cluster.start(member)
  cluster.network.introduce(members)
  await cluster.run(10_000)
  for (const member of members)
    await cluster.ask(member, async peer => {
      for (const id of numbered(member, 5))
        time.after(random.below(60_000), () => time.watch(edit(peer, id)))
    })
  await cluster.run(75_000)
  expect(waitsMs).toHaveLength(150)
  expect(Math.max(...waitsMs)).toBeLessThan(15_000)
  expect(relay.snapshot().size, 'compaction keeps up').toBeLessThan(30)
})

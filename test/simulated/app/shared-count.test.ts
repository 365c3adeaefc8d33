/**
 * A team's quota on several servers. This needs virtual time: a server idles for 49 times as long as
 * its last recount took, and on a busy machine that outlasts a test.
 */
import { expect, onTestFinished, test, vi } from 'vitest'
import { grantsFor } from '../../../src/app/members/grants.ts'
import { checkedRules } from '../../../src/app/model/rules.ts'
import type { Counts } from '../../../src/app/quota/counts.ts'
import { enforceRules } from '../../../src/app/validation/enforce.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { text } from '../../../src/entry/public.ts'
import { defineModel } from '../../../src/entry/teams.ts'
import { namesUnder } from '../../../src/store/peer/operations/stored-names.ts'
import { sample } from '../../setup/sample.ts'
import { inRealm, installRealms } from './day/realm.ts'
import { Scene } from './day/scene.ts'

const account = 'team:home'
const noteBytes = 9000
const restMs = 300_000
const rules = checkedRules(
  defineModel({
    collections: { notes: { of: text() } },
    roles: { admin: { notes: 'write', members: 'manage' } },
    space: { teamBytesMax: 100_000 }
  })
)
const grants = grantsFor(rules, 'ben', undefined, [['home', 'admin', 'admin']])

function sceneOf(seed: number): Scene {
  onTestFinished(installRealms())
  return new Scene(seed, false)
}

/** Four servers with a team whose only member is Ben. */
async function fourServers(scene: Scene) {
  const { cluster } = scene.stage
  const servers = await scene.stage.addServers(4)
  const member = '{"version":1,"user":"ben","role":"admin"}'
  await cluster.ask(scene.pick(servers), peer =>
    peer.put(['@team:home', 'ben'], null, member, { w: 3 })
  )
  const all: Counts[] = []
  for (const server of servers) {
    const { counts } = await cluster.ask(server, async peer =>
      enforceRules(namesUnder, peer, rules)
    )
    all.push(counts ?? expect.unreachable())
  }
  return {
    all,
    addDevice: () => cluster.client({ grants }),
    addNote: (device: PeerId, list: string) =>
      cluster.code(device, peer =>
        peer
          .collection('notes', { of: text() })
          .in('home')
          .in(list)
          .put(device, 'x'.repeat(noteBytes))
      ),
    notesCounted: () =>
      all.map(({ ledger }) => Math.floor((ledger.get(account)?.bytes ?? 0) / noteBytes))
  }
}

const seeds = Array.from({ length: sample(8) }, (_, index) => index + 1)

test.each(seeds)('four servers share one count: seed %i', async seed => {
  const scene = sceneOf(seed)
  await inRealm(scene.realm, async () => {
    const { all, addDevice, addNote, notesCounted } = await fourServers(scene)
    const additions = all.map(counts => vi.spyOn(counts, 'add'))
    let taken = 0
    for (let devices = 0; devices < 4; devices++) {
      const device = await addDevice()
      for (const list of ['a', 'b', 'c', 'd']) {
        if ((await addNote(device, list)) === 'ok') taken += 1
        await scene.pass(restMs, () => notesCounted().every(notes => notes === taken))
        expect(notesCounted()).toEqual([taken, taken, taken, taken])
      }
    }
    expect(taken).toBe(10)
    expect(additions.filter(({ mock }) => mock.calls.length > 0).length).toBeGreaterThan(1)
  })
})

test.each(seeds)(
  'a write counts once, though other servers recount before it is saved: seed %i',
  async seed => {
    const scene = sceneOf(seed)
    await inRealm(scene.realm, async () => {
      const { all, addDevice, addNote, notesCounted } = await fourServers(scene)
      const device = await addDevice()
      for (const list of ['a', 'b', 'c', 'd']) {
        await addNote(device, list)
        await scene.pass(restMs)
      }
      // An edit this small is saved only after 30 seconds, and the other replicas recount sooner.
      const { cluster } = scene.stage
      await cluster.ask(device, peer =>
        peer.collection('notes', { of: text() }).in('home').in('a').put('small', 'tea')
      )
      await scene.pass(restMs)
      const bytesCounted = () => all.map(({ ledger }) => ledger.get(account)?.bytes)
      const atRest = bytesCounted()
      await scene.until(Promise.all(all.map(counts => counts.recount(account))))
      await scene.pass(10_000)
      expect(atRest).toEqual(bytesCounted())
      expect(notesCounted()).toEqual([4, 4, 4, 4])
    })
  }
)

test.each(seeds)(
  'servers that save at the same time end with the same row: seed %i',
  async seed => {
    const scene = sceneOf(seed)
    await inRealm(scene.realm, async () => {
      const { all, addDevice, addNote } = await fourServers(scene)
      const device = await addDevice()
      for (const list of ['a', 'b', 'c']) {
        await addNote(device, list)
        await scene.pass(restMs)
        const rows = all.map(({ ledger }) => ledger.get(account)?.row['count'])
        expect(rows).toEqual(all.map(() => rows[0]))
      }
    })
  }
)

/** With a mailbox, edits reach friends who are never online at the same time. */
import { expect, test } from 'vitest'
import { Doc } from 'yjs'
import { isDeleted } from '../../../../src/dynamo/core/versions/record.ts'
import { prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { counter, type Peer } from '../../../../src/entry/public.ts'
import { mailboxGroup } from '../../../setup/groups/mailbox-group.ts'
import { dayMs } from '../../../setup/groups/visiting-group.ts'
import { syncSimulated } from '../../integrations/open-doc.ts'
import { add, ids, items, numbered, remove, state } from './calls.ts'

test('puts and deletes arrive, and a newcomer has them when her start resolves', async () => {
  const { group, ada, ben, cy } = mailboxGroup()
  expect(await group.visit([ada], state)).toMatchObject({ firstSync: 'none', mailbox: 'synced' })
  await group.visit([ada], add(['map', 'tent']))
  // She may be a newcomer whose group has yet to fill this mailbox.
  expect(await group.visit([ada], state)).toMatchObject({ firstSync: 'none', isInMailbox: true })
  await group.visit([ben], remove(['map']))
  expect(await group.visit([ada], ids)).toEqual(['tent'])
  expect(await group.visit([cy], ids, 0)).toEqual(['tent'])
  expect(await group.visit([cy], state)).toMatchObject({ firstSync: 'complete', online: [] })
})

test('edits that were made while the relay was away are siblings, and counts add up', async () => {
  const { group, relay, ada, ben, cy } = mailboxGroup()
  const votes = (peer: Peer) => peer.collection('votes', { of: counter() })
  relay.isAway = true
  for (const friend of [ada, ben])
    await group.visit([friend], async peer => {
      await peer.put('plan', null, friend)
      await votes(peer).update('beach', (count = 0) => count + 1)
    })
  const waiting = { mailbox: 'away', isInMailbox: false, isShared: false }
  expect(await group.visit([ada], state)).toMatchObject(waiting)
  relay.isAway = false
  for (const friend of [ada, ben]) await group.meet(friend)
  expect((await group.visit([cy], peer => peer.get('plan'))).texts.toSorted()).toEqual([ada, ben])
  expect((await group.visit([cy], peer => votes(peer).get('beach'))).value).toBe(2)
  relay.isAway = true
  expect(await group.visit([ada], state)).toMatchObject({ isInMailbox: true, isShared: true })
})

test('sent waits for a relay that is away also with the option shared', async () => {
  const { cluster, relay, ada } = mailboxGroup()
  relay.isAway = true
  cluster.start(ada)
  let isSent = false
  await cluster.ask(ada, async peer => {
    await peer.put('plan', null, 'beach')
    void peer.sent({ shared: true }).then(() => (isSent = true))
  })
  expect(await cluster.runUntil(() => isSent, 20_000)).toBe(false)
  relay.isAway = false
  expect(await cluster.runUntil(() => isSent)).toBe(true)
})

test('group refuses an option that it does not know', async () => {
  const { group, ada } = mailboxGroup()
  await group.visit([ada], async peer => {
    expect(() => peer.group({ progres: true } as never)).toThrow('progress')
  })
})

test('a newcomer never stores a value that was deleted before she came', async () => {
  const { group, cluster, ada, ben } = mailboxGroup()
  await group.visit([ada], peer => Promise.all(['map', 'tent'].map(id => items(peer).put(id, id))))
  await group.visit([ada], remove(['map']))
  let values = 0
  cluster.observer.reported = (_peer, event) => {
    if (event.type === 'key-changed' && !isDeleted(event.record)) values += 1
  }
  expect(await group.visit([ben], ids)).toEqual(['tent'])
  expect(values).toBe(1)
})

test('shared text arrives', async () => {
  const { group, ada, ben, cy } = mailboxGroup()
  const type = (letters: string) => async (peer: Peer) => {
    const doc = new Doc()
    const note = syncSimulated(group.cluster, peer, 'note', doc)
    await note.caughtUp()
    doc.getText().insert(doc.getText().length, letters)
    await note.stop()
    return doc.getText().toJSON()
  }
  for (let round = 0; round < 6; round++) {
    await group.visit([ada], type('a'))
    await group.visit([ben], type('b'))
  }
  expect(await group.visit([cy], type(''))).toBe('ab'.repeat(6))
})

test('a group opts in later, and the edits of a member without the option are posted', async () => {
  const { group, relay, options, invite, ada, cy } = mailboxGroup()
  options.mailbox = false
  const dee = invite({ ...options })
  await group.visit([ada], add(['before']))
  expect(relay.requests.size).toBe(0)
  options.mailbox = true
  await group.visit([dee, ada], add(['of Dee']), 10_000)
  expect(await group.visit([cy], ids)).toEqual(['before', 'of Dee'])
})

test('members who are online together upload an edit once', async () => {
  const { group, relay, ada, ben, cy } = mailboxGroup()
  await group.visit([ada, ben, cy], add(['tea']), 20_000)
  expect(relay.requests.get('append')).toBe(1)
})

test('a visit without news makes one request, and reads no manifest and no key', async () => {
  const { group, cluster, relay, options, ada } = mailboxGroup()
  await group.visit([ada], add(numbered('item', 20)))
  const scansOfVisit = async (): Promise<number> => {
    let scans = 0
    cluster.observer.asked = (_peer, { kind }) => void (scans += Number(kind === 'scan'))
    await group.meet(ada)
    return scans
  }
  await group.meet(ada)
  relay.requests.clear()
  const scans = await scansOfVisit()
  expect([...relay.requests]).toEqual([['list', 1]])
  options.mailbox = false
  expect(await scansOfVisit()).toBe(scans)
})

test('a delete that is reaped before its upload arrives, and reaping uploads nothing', async () => {
  const { group, cluster, relay, ada, ben } = mailboxGroup()
  await group.visit([ada], peer => peer.put('tea', null, 'green'))
  await group.meet(ben)
  relay.isAway = true
  await group.visit([ada], async peer => peer.delete('tea', (await peer.get('tea')).context))
  for (let visit = 0; visit < 7; visit++) await group.meet(ada)
  expect(cluster.copy(ada, 'tea')).toBeUndefined()
  relay.isAway = false
  await group.meet(ada)
  relay.requests.clear()
  expect((await group.visit([ben], peer => peer.get('tea'))).texts).toEqual([])
  for (let visit = 0; visit < 7; visit++) await group.meet(visit % 2 === 0 ? ben : ada)
  expect([cluster.copy(ben, 'tea'), relay.requests.get('append')]).toEqual([undefined, undefined])
})

test('an expired value is deleted only once the relay and another member agree', async () => {
  const { group, cluster, ada, ben, cy } = mailboxGroup()
  const expiresAt = cluster.peer(ada).clock.wallMs() + 10 * dayMs
  const read = async (peer: Peer) => (await peer.get('offer')).texts
  await group.visit([ada], peer => peer.put('offer', null, 'sofa', { expiresAt }))
  // Two browsers on one tablet.
  for (const friend of [ben, cy]) cluster.peer(friend).clock.wallSkewMs = 30 * dayMs
  for (const id of ['one', 'two', 'three']) await group.visit([ben], add([id]))
  await group.meet(cy)
  cluster.peer(ben).clock.wallSkewMs = 0
  expect(await group.visit([ada], read)).toEqual(['sofa'])
  await cluster.run(10 * dayMs)
  await group.visit([ben], add(['four']))
  expect(await group.visit([ada], read)).toEqual([])
  expect(cluster.copy(ada, 'offer')).toSatisfy(isDeleted)
})

test('stop() gives the last edit to the mailbox, and cutNetwork() holds it back', async () => {
  const { group, cluster, ada, ben } = mailboxGroup()
  cluster.start(ada)
  await cluster.ask(ada, async peer => peer.cutNetwork(true))
  await cluster.ask(ada, add(['offline']))
  await cluster.run(60_000)
  expect(await cluster.ask(ada, state)).toMatchObject({ mailbox: 'away', isInMailbox: false })
  await cluster.ask(ada, async peer => peer.cutNetwork(false))
  await cluster.ask(ada, add(['last']))
  await cluster.stop(ada)
  expect(await group.visit([ben], ids)).toEqual(['last', 'offline'])
})

test('many edits leave a mailbox small, and a newcomer few requests', async () => {
  const { group, cluster, relay, ada, ben } = mailboxGroup()
  const all = numbered('item', 60)
  cluster.start(ada)
  for (let edit = 0; edit < 150; edit++) {
    await cluster.ask(ada, peer => items(peer).put(all[edit % all.length] as string, `${edit}`))
    await cluster.run(1000)
  }
  cluster.crash(ada)
  expect(await group.visit([ben], ids)).toEqual(all)
  expect(relay.requests.get('read')).toBeLessThanOrEqual(17)
  expect(relay.storedBytes).toBeLessThan(cluster.peer(ben).storage.status().bytes ?? 0)
})

test('a record that the disk has damaged comes back from the mailbox', async () => {
  const { group, cluster, ada } = mailboxGroup()
  await group.visit([ada], add(['tea']))
  const { storage } = cluster.peer(ada)
  const rows = [...storage.snapshot().values()].filter(({ key }) => key[0] === prefixes.row[0])
  expect(rows.map(({ key }) => storage.flip(key))).toEqual([true])
  await group.visit([ada], peer => ids(peer).catch(() => []))
  expect(await group.visit([ada], ids)).toEqual(['tea'])
})

test('records that are damaged one after another all come back in that visit', async () => {
  const { group, cluster, ada } = mailboxGroup()
  // A replica with few rows would repair them from its cache.
  const all = numbered('item', 80)
  await group.visit([ada], add(all))
  const { storage } = cluster.peer(ada)
  const rows = [...storage.snapshot().values()].filter(({ key }) => key[0] === prefixes.row[0])
  cluster.start(ada)
  for (const damaged of [rows, rows.slice(-20)]) {
    for (const { key } of damaged) storage.flip(key)
    await cluster.ask(ada, peer => ids(peer).catch(() => []))
    await cluster.run(10_000)
    expect(await cluster.ask(ada, ids), `${damaged.length} damaged`).toEqual(all)
  }
})

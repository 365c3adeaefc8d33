/** A device that has joined by a link does not take its empty replica for an empty group. */
import { expect, test } from 'vitest'
import { Doc } from 'yjs'
import { DynameshLevel } from '../../../../src/entry/level.ts'
import { text, type Peer } from '../../../../src/entry/public.ts'
import { DocSync } from '../../../../src/integrations/yjs/doc-sync.ts'
import { realEnvironment } from '../../../../src/integrations/yjs/environment.ts'
import { collected } from '../../../setup/collected.ts'
import { mailboxGroup } from '../../../setup/groups/mailbox-group.ts'
import { add, items, state } from './calls.ts'

const notKnown = 'ERR_NOT_KNOWN_YET'
const codeOf = (error: unknown): unknown => (error as { code: unknown }).code
const read = (id: string) => (peer: Peer) =>
  items(peer)
    .get(id)
    .then(({ value }) => value ?? 'absent', codeOf)
const fillName = (peer: Peer) =>
  items(peer)
    .update('name', old => old ?? 'New list')
    .then(() => 'done', codeOf)

/** Ada has named the list. Ben has her link, and no signal. */
async function inTunnel(more: object = {}) {
  const friends = mailboxGroup()
  const { group, relay, options, invite, ada } = friends
  await group.visit([ada], peer => items(peer).put('name', 'Wedding'))
  relay.isAway = true
  const byLink = { ...options, fromLink: true, ...more }
  return { ...friends, ben: invite(byLink), cy: invite(byLink) }
}

test('a newcomer can put, and knows nothing else until her first sync, also after a reload', async () => {
  const { group, relay, ada, ben } = await inTunnel()
  expect(await group.visit([ben], fillName)).toBe(notKnown)
  await group.visit([ben], peer => items(peer).put('rings', 'open'))
  expect(await group.visit([ben], read('rings'))).toBe('open')
  expect(await group.visit([ben], read('name'))).toBe(notKnown)
  expect(await group.visit([ben], peer => items(peer).entries())).toMatchObject({ isWhole: false })
  expect(await group.visit([ben], state)).toMatchObject({ firstSync: 'none', isNewcomer: true })
  relay.isAway = false
  expect(await group.visit([ben], fillName)).toBe('done')
  expect(await group.visit([ada], read('name'))).toBe('Wedding')
  relay.isAway = true
  expect(await group.visit([ben], read('cake'))).toBe('absent')
})

test('a newcomer by a link without a founder gets no backup before her first sync', async () => {
  const { group, relay, ben } = await inTunnel()
  const backUp = (peer: Peer) => collected(peer.export()).then(() => 'done', codeOf)
  expect(await group.visit([ben], backUp)).toBe('ERR_BACKUP_INCOMPLETE')
  relay.isAway = false
  await group.visit([ben], fillName)
  expect(await group.visit([ben], backUp)).toBe('done')
})

test('her open page calls nothing absent or caught up, and goes on when the data arrives', async () => {
  const { cluster, relay, ben } = await inTunnel()
  cluster.start(ben)
  const schedule = (delayMs: number, act: () => void) => cluster.peer(ben).startTimer(delayMs, act)
  const { list, guests, cake, note } = await cluster.ask(ben, async peer => ({
    list: items(peer).live(),
    guests: peer.collection('guests', { of: text() }).live(),
    cake: items(peer).liveEntry('cake'),
    note: new DocSync(peer, 'notes', new Doc(), {}, { ...realEnvironment, schedule }).status
  }))
  for (const shown of [list, guests, cake, note]) shown.subscribe(() => undefined)
  await cluster.run(10_000)
  expect(list.snapshot()).toMatchObject({ isKnown: false, error: { code: notKnown } })
  expect(cake.snapshot()).toMatchObject({ isKnown: false, error: { code: notKnown } })
  expect(note.snapshot().isCaughtUp).toBe(false)
  expect(await cluster.ask(ben, fillName)).toBe(notKnown)
  relay.isAway = false
  await cluster.run(10_000)
  expect(list.snapshot()).toMatchObject({ isWhole: true, entries: [{ value: 'Wedding' }] })
  expect(guests.snapshot()).toMatchObject({ isKnown: true, isWhole: true, error: undefined })
  expect(cake.snapshot()).toMatchObject({ isKnown: true, value: undefined })
  expect(note.snapshot().isCaughtUp).toBe(true)
})

test('her open list shows what she puts meanwhile', async () => {
  const { cluster, ben } = await inTunnel()
  cluster.start(ben)
  const { list } = await cluster.ask(ben, async peer => ({ list: items(peer).live() }))
  list.subscribe(() => undefined)
  await cluster.ask(ben, peer => items(peer).put('rings', 'open'))
  await cluster.run(1000)
  const shown = { isKnown: true, isWhole: false, error: undefined, entries: [{ id: 'rings' }] }
  expect(list.snapshot()).toMatchObject(shown)
})

test('her Level database is not taken for an empty one', async () => {
  const { group, ben } = await inTunnel()
  const outcomes = await group.visit([ben], async peer => {
    const database = new DynameshLevel(peer, 'stock')
    return Promise.all([database.keys().all().catch(codeOf), database.clear().catch(codeOf)])
  })
  expect(outcomes).toEqual([notKnown, notKnown])
})

test('two newcomers who meet each other first still wait for the mailbox', async () => {
  const { group, relay, ben, cy } = await inTunnel()
  relay.isAway = false
  relay.delayMs = 3000
  expect(await group.visit([ben, cy], fillName, 2000)).toBe(notKnown)
})

test.each([
  { invited: false, found: 'absent' },
  { invited: true, found: notKnown }
])('an empty mailbox ends the wait unless a founder is known: %o', async ({ invited, found }) => {
  const { group, relay, ben } = await inTunnel({ invited })
  relay.restart(new Map())
  relay.isAway = false
  expect(await group.visit([ben], read('name'))).toBe(found)
})

test('neither a founder nor a storage that is older than its link is a newcomer', async () => {
  const { group, options, ada, ben } = await inTunnel({ founder: true })
  Object.assign(options, { fromLink: true, invited: true })
  for (const friend of [ada, ben]) expect(await group.visit([friend], read('cake'))).toBe('absent')
})

test('only the import of a whole backup counts as a first sync', async () => {
  const { group, ada, ben, cy } = await inTunnel()
  const backUp = async (peer: Peer) => {
    const chunks: Uint8Array[] = []
    for await (const chunk of peer.export({ allowIncomplete: true })) chunks.push(chunk)
    return Buffer.concat(chunks)
  }
  await group.visit([cy], add(['rings']))
  for (const [friend, found] of [
    [cy, notKnown],
    [ada, 'absent']
  ] as const) {
    const file = await group.visit([friend], backUp)
    await group.visit([ben], peer => peer.import(file))
    expect(await group.visit([ben], read('cake'))).toBe(found)
  }
})

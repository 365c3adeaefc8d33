/** A name that a user chooses cannot reach into another user's lists. */
import { expect, onTestFinished, test } from 'vitest'
import { httpHandler } from '../../../../src/app/http/handler.ts'
import { logOf } from '../../../../src/dynamo/core/log-name.ts'
import { grantsKey, grantsList, keepsReading } from '../../../../src/dynamo/core/members/grants.ts'
import { grantsRoom } from '../../../../src/dynamo/core/members/room-grants.ts'
import { itemKey, listPrefix } from '../../../../src/dynamo/core/ring/two-part-key.ts'
import { text, type Peer, type TicketGrant } from '../../../../src/entry/nodejs.ts'
import { testCluster } from '../../../../src/platforms/testing/test-cluster.ts'
import { grantOf } from '../../../../src/store/support/grant-input.ts'
import { keyBytes } from '../../../../src/store/support/key-input.ts'
import { utf8 } from '../../../../src/store/support/text.ts'

type Prefix = TicketGrant['prefix']

const grantsFor = (prefix: Prefix) => [grantOf({ prefix, read: true, write: true })]
const notes = (peer: Peer) => peer.collection('notes', { of: text() })

test('the user ada/drafts has his own list, and none of the entries of Ada', async () => {
  const cluster = await testCluster()
  onTestFinished(() => cluster.stop())
  const { server } = cluster
  await notes(server).in('ada').put('drafts/plan', 'secret')
  const grants = [{ prefix: notes(server).in('ada/drafts').list, read: true, write: true }]

  const ben = await cluster.device({ grants })
  const forbidden = { code: 'ERR_FORBIDDEN' }
  await expect(notes(ben).in('ada').get('drafts/plan')).rejects.toMatchObject(forbidden)
  await expect(notes(ben).in('ada').put('drafts/plan', 'x')).rejects.toMatchObject(forbidden)
  await notes(ben).in('ada/drafts').put('plan', 'his own')
  await ben.sent()

  const handle = httpHandler(server, {
    collections: { notes: { of: text() } },
    login: () => ({ user: 'ada/drafts', grants })
  })
  const get = (path: string) =>
    handle(new Request(`http://127.0.0.1/collections/notes/entries/${path}`))
  expect((await get('drafts%2Fplan?group=ada')).status).toBe(403)
  expect(await (await get('plan?group=ada%2Fdrafts')).json()).toMatchObject({ value: 'his own' })
})

test.each<[Prefix, string, string, boolean]>([
  ['notes:ada/drafts', 'notes:ada', 'drafts', false],
  ['notes:ada/drafts', 'notes:ada', 'drafts/plan', false],
  ['notes:ada/drafts', 'notes:ada', 'drafts:plan', false],
  ['notes:ada/drafts', 'notes:ada/drafts', 'plan', true],
  ['notes:ada/drafts', 'notes:ada/drafts:old', 'plan', true],
  ['notes:ada/drafts', 'notes:ada/drafts/old', 'plan', false],
  ['notes:ada', 'notes:ada/drafts', 'plan', false],
  ['notes:a/b/c', 'notes:a/b', 'c', false],
  ['notes:firm:ada/drafts', 'notes:firm:ada', 'drafts', false],
  [['notes:ada', 'drafts'], 'notes:ada', 'drafts/plan', true],
  [['notes:ada', 'drafts/'], 'notes:ada', 'drafts/plan', true],
  [['notes:ada', 'drafts'], 'notes:ada/drafts', 'plan', false],
  [['notes:ada/drafts', 'plan'], 'notes:ada', 'drafts/plan', false],
  [['notes:ada/'], 'notes:ada', 'plan', true],
  [['notes:ada/'], 'notes:ada/', 'plan', false],
  [['notes:ada/drafts/'], 'notes:ada', 'drafts/plan', false],
  ['notes/drafts', 'notes', 'drafts/plan', true],
  ['notes/', 'notes', 'plan', true]
])('%j covers in %s the entry %s, its document and its cursors: %s', (prefix, list, id, is) => {
  const grants = grantsFor(prefix)
  const key = keyBytes([list, id])
  expect([
    grantsKey(grants, 'write', key),
    grantsKey(grants, 'write', itemKey(logOf(key), utf8('1'))),
    grantsList(grants, listPrefix(logOf(key))),
    grantsRoom(grants, 'read', logOf(key))
  ]).toEqual([is, is, is, is])
})

test('a prefix with a slash after a colon still covers plain keys', () => {
  for (const key of ['user:4/cart', 'user:4/cart/milk'])
    expect(grantsKey(grantsFor('user:4/cart'), 'read', utf8(key))).toBe(true)
})

test('the list of the user ada/ is refused as a prefix, since it reads as all entries of Ada', () => {
  expect(() => grantsFor('notes:ada/')).toThrow('["notes:ada/"]')
})

test('a ticket reads less when the same path comes to mean another list', () => {
  const [list, items] = [grantsFor('notes:ada/drafts'), grantsFor(['notes:ada', 'drafts'])]
  const ada = grantsFor('notes:ada')
  for (const [before, after] of [
    [list, items],
    [items, list],
    [list, ada]
  ] as const)
    expect(keepsReading(before, after)).toBe(false)
  for (const [before, after] of [
    [list, list],
    [items, items],
    [items, ada]
  ] as const)
    expect(keepsReading(before, after)).toBe(true)
})

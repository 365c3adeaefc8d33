/** A group's backup file of any age, imported with `stale: 'merge'`. */
import { expect, test } from 'vitest'
import { prefixes } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import type { Peer } from '../../../../src/entry/public.ts'
import { mailboxGroup } from '../../../setup/groups/mailbox-group.ts'
import { dayMs } from '../../../setup/groups/visiting-group.ts'
import { add, ids, items, remove } from './calls.ts'

/** Ada saves a file and loses her phone. Ben then deletes the milk, and changes the tea. */
async function lostPhone() {
  const friends = mailboxGroup(undefined, { tombstoneGraceMs: 60_000 })
  const { group, cluster, ada, ben } = friends
  await group.visit([ada], add(['bread', 'milk', 'tea']))
  const file: Uint8Array[] = []
  await group.visit([ada], async peer => {
    for await (const chunk of peer.export()) file.push(chunk)
  })
  await group.visit([ben], remove(['milk']))
  await group.visit([ben], peer => items(peer).update('tea', () => 'decaf'))
  group.pauseMs = 100 * dayMs
  for (let visit = 0; visit < 4; visit++) await group.visit([ben], ids, 120_000)
  expect(cluster.peer(ben).storage.rows(prefixes.grave)).toHaveLength(1)
  return { ...friends, file, restore: (peer: Peer) => peer.import(file, { stale: 'merge' }) }
}

const teaOf = async (peer: Peer) => (await items(peer).get('tea')).value

test.each(['there', 'away', 'emptied'])(
  'an old file restores on an empty phone and undoes no later delete or edit, with a relay that is %s',
  async state => {
    const { group, relay, invite, ben, cy, restore } = await lostPhone()
    const newPhone = invite()
    relay.isAway = state === 'away'
    if (state === 'emptied') relay.restart(new Map())
    expect(await group.visit([newPhone], restore)).toEqual({ copies: 3, skipped: 0 })
    const restored = state === 'there' ? ['bread', 'tea'] : ['bread', 'milk', 'tea']
    expect(await group.visit([newPhone], ids)).toEqual(restored)
    relay.isAway = false
    await group.meet(newPhone)
    for (const friend of [ben, newPhone, cy]) {
      expect(await group.visit([friend], ids)).toEqual(['bread', 'tea'])
      expect(await group.visit([friend], teaOf)).toBe('decaf')
    }
  }
)

test("at the member who has deleted, only 'restore' brings a value back", async () => {
  const { group, ben, file, restore } = await lostPhone()
  await group.visit([ben], restore)
  expect(await group.visit([ben], ids)).toEqual(['bread', 'tea'])
  await group.visit([ben], peer => peer.import(file, { stale: 'restore' }))
  expect(await group.visit([ben], ids)).toEqual(['bread', 'milk', 'tea'])
})

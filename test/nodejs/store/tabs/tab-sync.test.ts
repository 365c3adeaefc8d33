/** What `sync()` and `refused()` say in a tab, also at the first look. */
import { describe, expect, test } from 'vitest'
import { keyBytesMax, requestsInFlightMax } from '../../../../src/dynamo/core/limits.ts'
import {
  authorityOf,
  createKey,
  issueTicket,
  json,
  text,
  type Peer,
  type PeerOptions,
  type SyncState
} from '../../../../src/entry/nodejs.ts'
import { addressOf, errorOf, startPeer } from '../../../setup/peers.ts'
import { eventually, until } from '../../../setup/until.ts'
import { origin } from '../origin.ts'

const notesOf = (peer: Peer) => peer.collection('notes', { of: text() })

/** Two tabs of a client whose writes are all on its server. */
async function synced() {
  const key = createKey()
  const common = { cluster: 'tabs', partitions: 64, authority: authorityOf(key) }
  const server = await startPeer({
    ...common,
    ticket: ({ peerId }) => issueTicket(key, { cluster: 'tabs', peerId, role: 'operator' })
  })
  const grant = { prefix: 'notes', read: true, write: true }
  const options: Partial<PeerOptions> = {
    ...common,
    join: addressOf(server),
    ticket: ({ peerId }) => issueTicket(key, { cluster: 'tabs', peerId, grants: [grant] })
  }
  const openTab = origin()
  const open = (): Promise<Peer> => openTab(options)
  const [leader, follower] = [await open(), await open()]
  const settled = async (): Promise<void> => {
    await notesOf(leader).put('first', 'x')
    await until(() => [leader, follower].every(tab => tab.sync().snapshot() === 'on the server'))
  }
  await settled()
  return { leader, follower, open, grant, settled }
}

/** The states of the whole peer, of the list and of one entry. */
function statesOf(peer: Peer, id: string): readonly SyncState[] {
  return [peer.sync(), notesOf(peer).sync(), notesOf(peer).sync(id)].map(state => state.snapshot())
}

describe.each(['leader', 'follower'] as const)('in the %s', role => {
  test('an offline write is not on the server, during its call or after it', async () => {
    const { [role]: tab, leader } = await synced()
    const told: SyncState[] = []
    notesOf(tab)
      .sync('a')
      .subscribe(state => told.push(state))
    leader.cutNetwork(true)
    const writing = notesOf(tab).put('a', 'x')
    expect([...statesOf(tab, 'a'), told.at(-1)]).toEqual(['saving', 'saving', 'saving', 'saving'])
    await writing
    expect(statesOf(tab, 'a')).not.toContain('on the server')
    await until(
      () =>
        statesOf(tab, 'a').every(state => state === 'waiting for the network') &&
        told.at(-1) === 'waiting for the network'
    )
    expect(told.lastIndexOf('on the server')).toBe(0)
    expect([
      notesOf(tab).sync('other').snapshot(),
      tab.sync({ list: 'others' }).snapshot()
    ]).toEqual(['on the server', 'on the server'])
    leader.cutNetwork(false)
    await until(() => statesOf(tab, 'a').every(state => state === 'on the server'))
  })

  test('the entries of a list that is being cleared are saving', async () => {
    const { [role]: tab } = await synced()
    const clearing = notesOf(tab).clear()
    expect(statesOf(tab, 'a')).toEqual(['saving', 'saving', 'saving'])
    await clearing
    await until(() => statesOf(tab, 'a').every(state => state === 'on the server'))
  })

  test('a write with bad input leaves the state at refused', async () => {
    const { [role]: tab, settled } = await synced()
    const [notes, coded] = [
      notesOf(tab),
      tab.collection('notes', { codec: json<string>(), merge: 'last-write-wins' })
    ]
    const [long, bad] = ['k'.repeat(keyBytesMax), 1 as never]
    const writes = [
      () => notes.put(long, 'x'),
      () => notes.put(bad, 'x'),
      () => notes.update(long, () => 'x'),
      () => notes.update('a', bad),
      () => notes.delete(long),
      () => coded.put(long, null, 'x'),
      () => coded.delete(long, null),
      () => tab.put(['notes', long], null, 'x'),
      () => tab.put(['notes', 'a'], bad, 'x'),
      () => tab.update(['notes', long], () => 'x'),
      () => tab.update(['notes', 'a'], bad),
      () => tab.delete(['notes', long], null),
      () => tab.delete(['notes', 'a'], bad)
    ]
    for (const write of writes) {
      await errorOf(write)
      expect(statesOf(tab, 'other'), String(write)).toEqual(['refused', 'refused', 'on the server'])
      await tab.outbox()
      await settled()
    }
    await errorOf(() => tab.put('', null, 'x'))
    expect(statesOf(tab, 'other')).toEqual(['refused', 'on the server', 'on the server'])
  })

  test('a write for which the tab has no room is refused', async () => {
    const { [role]: tab } = await synced()
    const reads = Array.from({ length: requestsInFlightMax }, () => tab.outbox())
    expect(await errorOf(() => notesOf(tab).put('a', 'x'))).toMatchObject({
      code: 'ERR_OVERLOADED'
    })
    expect(statesOf(tab, 'a')).toEqual(['refused', 'refused', 'refused'])
    await Promise.all(reads)
  })
})

test('a tab knows from its start which writes of other tabs are unsent', async () => {
  const { leader, follower, open } = await synced()
  leader.cutNetwork(true)
  await notesOf(leader).put('a', 'x')
  // This answer comes after all that the leader has told before.
  await follower.outbox()
  for (const tab of [follower, await open()]) {
    expect(statesOf(tab, 'a')).not.toContain('on the server')
    expect(notesOf(tab).sync('other').snapshot()).toBe('on the server')
  }
})

test('the first snapshot of a following tab has the refused writes', async () => {
  const { leader, follower, open, grant } = await synced()
  leader.cutNetwork(true)
  await notesOf(leader).put('a', 'x')
  grant.write = false
  await leader.renewTicket()
  leader.cutNetwork(false)
  await eventually(async () =>
    expect(await follower.outbox()).toMatchObject([{ state: 'refused' }])
  )
  for (const tab of [leader, follower, await open()])
    expect(tab.refused().snapshot()).toMatchObject([{ item: 'a' }])
  for (const write of follower.refused().snapshot()) await write.discard()
  expect(await leader.outbox()).toEqual([])
})

describe.each(['leader', 'follower'] as const)('a batch in the %s', role => {
  test('changes the live list of each tab once, and is saving until its call ends', async () => {
    const { [role]: tab, leader, follower } = await synced()
    const screens = [leader, follower].map(each => {
      const sizes = new Set<number>()
      notesOf(each)
        .live()
        .subscribe(({ entries, isKnown }) => isKnown && sizes.add(entries.length))
      return sizes
    })
    await until(() => screens.every(sizes => sizes.has(1)))
    const writing = tab.batch(
      batch => {
        for (let index = 0; index < 600; index++) batch.put(notesOf(tab), `${index}`, 'x')
        batch.delete(notesOf(tab), 'first')
      },
      { until: 'saved here' }
    )
    expect(statesOf(tab, '7')).toEqual(['saving', 'saving', 'saving'])
    await writing
    expect(screens[role === 'leader' ? 0 : 1]).toContain(600)
    await until(() => statesOf(tab, 'first').every(state => state === 'on the server'))
    await until(() => screens.every(sizes => sizes.has(600)))
    expect(screens.map(sizes => [...sizes].join())).toEqual(['1,600', '1,600'])
  })

  test('rejects with the error of its own function, and comes before a later edit', async () => {
    const { [role]: tab } = await synced()
    const notes = notesOf(tab)
    const live = notes.liveEntry('first')
    live.subscribe(() => undefined)
    await until(() => live.snapshot().from === 'owners')
    const error = new Error('No.')
    const failing = tab.batch(batch => {
      batch.put(notes, 'second', 'x')
      batch.update(notes, 'first', () => {
        throw error
      })
    })
    await expect(failing).rejects.toBe(error)
    await Promise.all([
      tab.batch(batch => batch.update(notes, 'first', note => `${note}y`)),
      notes.update('first', note => `${note}z`)
    ])
    expect((await notes.entries()).entries).toEqual([{ id: 'first', value: 'xyz' }])
  })
})

/** A write that changes no value wins over nothing, and an undo or a put states only its own change. */
import { describe, expect, test } from 'vitest'
import {
  counter,
  encrypted,
  json,
  map,
  record,
  resolveConflicts,
  text,
  type Peer,
  type ValueOf
} from '../../../../src/entry/public.ts'
import { addTab, clusterOf } from '../../../setup/dynamo/cast.ts'
import { inGroup, onRing, type Act } from './three-devices.ts'

const cost = record({
  title: text(),
  note: text(),
  likes: counter(),
  items: map(record({ name: text(), shop: text() }))
})
type Cost = ValueOf<typeof cost>
const cheese = { name: 'Cheese', shop: 'Kiosk' }
const pizza: Cost = { title: 'Pizza', note: '', likes: 0, items: { a: cheese } }
const [ada, ben, cem] = [0, 1, 2]
const keyOf = (id: number) => ({ id: String(id), key: new Uint8Array(32).fill(id) })
const [oldKeys, newKeys] = [
  [keyOf(1), keyOf(2)],
  [keyOf(2), keyOf(1)]
]

const costs = (peer: Peer) => peer.collection('costs', { of: cost })
const upgraded = (peer: Peer) =>
  peer.collection('costs', { of: cost, version: 2, upgrade: old => ({ ...old, note: 'New' }) })
const read = (peer: Peer) => costs(peer).get('1')
const remove: Act = peer => costs(peer).delete('1')
const edit = (change: Partial<Cost>) => (peer: Peer) =>
  costs(peer).update('1', old => old && { ...old, ...change })
const named = (name: string) => ({ items: { a: { ...cheese, name } } })
/** One call for each conflict, as a user who reviews them makes. */
const dismiss: Act = async peer => {
  const all = Object.values((await read(peer)).conflicts ?? {})
  expect(all).not.toEqual([])
  for (const conflicts of all) await resolveConflicts(costs(peer), '1', conflicts)
}

describe.each([
  ['on a ring', onRing],
  ['in a group', inGroup]
])('%s', (_place, start) => {
  /** Plays the rounds. In each, the devices act while they are apart, and then meet. */
  async function after(first: Act, ...rounds: readonly (readonly (readonly [number, Act])[])[]) {
    const devices = await start()
    await devices.at(ada, first)
    await devices.meet()
    for (const round of rounds) {
      devices.part()
      for (const [who, act] of round) await devices.at(who, act)
      await devices.meet()
    }
    return devices
  }
  const create: Act = peer => costs(peer).put('1', pizza)
  const twoConflicts = [
    [ada, edit({ title: 'Funghi', note: 'Hot' })],
    [ben, edit({ title: 'Diavola', note: 'Cold' })]
  ] as const

  test('dismissals bring no deleted entry back', async () => {
    const { at } = await after(create, twoConflicts, [
      [ben, remove],
      [ada, dismiss]
    ])
    for (const who of [ada, ben, cem]) {
      // Plain keys show what a page of any release gets.
      expect((await at(who, peer => peer.get(['costs', '1']))).values).toEqual([])
    }
  })

  test('a dismissal keeps the edits that a delete has not seen', async () => {
    const { at, part, meet, rejoin } = await after(create)
    part()
    await at(ada, edit({ title: 'Funghi' }))
    await at(cem, edit({ title: 'Diavola' }))
    await at(ben, remove)
    await rejoin(cem)
    await rejoin(ada)
    await at(ada, dismiss)
    await meet()
    expect((await at(ben, read)).value?.title).toBe('Diavola')
  })

  test.each([
    ['before', [edit({ likes: 1 }), dismiss]],
    ['after', [dismiss, edit({ likes: 1 })]]
  ])('an edit %s a dismissal wins over a delete', async (_when, acts) => {
    const round = [[ben, remove] as const, ...acts.map(act => [ada, act] as const)]
    const { at } = await after(create, twoConflicts, round)
    expect((await at(cem, read)).value?.likes).toBe(1)
  })

  test("a dismissal holds beside a friend's edit", async () => {
    const { at } = await after(create, twoConflicts, [
      [ben, edit({ likes: 1 })],
      [ada, dismiss]
    ])
    const { value, conflicts } = await at(cem, read)
    expect([value?.likes, conflicts]).toEqual([1, undefined])
  })

  test('a dismissal brings no removed key back', async () => {
    const twoNames = [
      [ada, edit(named('Brie'))],
      [ben, edit(named('Feta'))]
    ] as const
    const { at } = await after(create, twoNames, [
      [ben, edit({ items: {} })],
      [ada, dismiss]
    ])
    expect((await at(cem, read)).value?.items).toEqual({})
  })

  const sealed = (peer: Peer, keys: typeof oldKeys) =>
    peer.collection('costs', { of: encrypted(cost, keys) })
  const coded = (peer: Peer, keys: typeof oldKeys) =>
    peer.collection('costs', { codec: encrypted(json<string>(), keys), merge: 'last-write-wins' })

  test.each<[string, Act, Act]>([
    [
      'a new key',
      peer => sealed(peer, oldKeys).put('1', pizza),
      peer => sealed(peer, newKeys).update('1', same => same)
    ],
    [
      "a codec's new key",
      peer => coded(peer, oldKeys).put('1', null, 'Pizza'),
      peer => coded(peer, newKeys).update('1', same => same)
    ],
    ['a migration', create, peer => upgraded(peer).update('1', same => same)],
    [
      'a migration in a batch',
      create,
      peer => peer.batch(batch => batch.update(upgraded(peer), '1', same => same))
    ]
  ])('%s brings no entry back that was deleted offline', async (_what, first, rewrite) => {
    const { at, part, meet, rejoin } = await after(first)
    part()
    await at(ben, peer => peer.delete(['costs', '1'], undefined, { force: true }))
    await rejoin(ada)
    await at(ada, rewrite)
    await meet()
    expect((await at(cem, peer => peer.get(['costs', '1']))).values).toEqual([])
  })

  test("a codec's new key reverts no edit", async () => {
    const { at } = await after(
      peer => coded(peer, oldKeys).put('1', null, 'Pizza'),
      [
        [ben, peer => coded(peer, oldKeys).update('1', () => 'Diavola')],
        [cem, peer => coded(peer, newKeys).update('1', same => same)]
      ]
    )
    expect((await at(ada, peer => coded(peer, newKeys).get('1'))).value).toBe('Diavola')
  })

  test("the undo of a removed key leaves a friend's offline edit", async () => {
    const regret: Act = async peer => {
      await edit({ items: {} })(peer)
      await edit({ likes: 1 })(peer)
      await edit({ items: pizza.items })(peer)
    }
    const { at } = await after(create, [
      [ben, edit(named('Feta'))],
      [ada, regret]
    ])
    const { value, conflicts } = await at(cem, read)
    expect([value?.items, conflicts]).toEqual([named('Feta').items, undefined])
  })
})

describe('on a ring', () => {
  test("a put that undoes a removal leaves the key alone that a friend's edit has revived", async () => {
    const { at, part, meet } = await onRing()
    await at(ada, peer => costs(peer).put('1', pizza))
    await meet()
    part()
    await at(ben, edit(named('Feta')))
    await at(ada, edit({ items: {} }))
    await meet()
    await at(ada, peer => costs(peer).put('1', pizza))
    expect((await at(cem, read)).value).toEqual({ ...pizza, ...named('Feta') })
    // She has had her undo, so the same put is now a deliberate revert.
    await at(ada, peer => costs(peer).put('1', pizza))
    expect((await at(cem, read)).value).toEqual(pizza)
  })

  test.each<[string, Act]>([
    ["a key's removal", edit({ items: {} })],
    ['a delete', remove]
  ])("an update that undoes %s keeps a friend's edit as a conflict", async (_what, mistake) => {
    const { at, part, meet } = await onRing()
    await at(ada, peer => costs(peer).put('1', pizza))
    await meet()
    part()
    await at(ben, edit(named('Feta')))
    await at(ada, mistake)
    await meet()
    // What the same update changes outside the key replaces its old value, as usual.
    const undone = mistake === remove ? pizza : { ...pizza, note: 'Hot' }
    await at(ada, edit(undone))
    const { value, conflicts = {} } = await at(cem, read)
    expect(value).toEqual(undone)
    expect(Object.values(conflicts).flat()).toMatchObject([
      { path: ['items', 'a', 'name'], value: 'Feta' }
    ])
    await at(ada, edit(named('Brie')))
    await at(ada, edit(undone))
    expect((await at(cem, read)).conflicts).toBeUndefined()
  })

  test("a server's migration stays, unless a device has deleted the entry offline", async () => {
    const cluster = await clusterOf(3)
    const servers = [...cluster.peers]
    const [server = expect.unreachable()] = servers
    const tab = await addTab(cluster, 1)
    for (const id of ['1', '2']) await cluster.ask(tab, peer => costs(peer).put(id, pizza))
    cluster.partition(servers, [tab])
    await cluster.ask(tab, remove)
    for (const id of ['1', '2'])
      await cluster.ask(server, peer => upgraded(peer).update(id, same => same))
    cluster.heal()
    await cluster.run(60_000)
    const { entries } = await cluster.ask(server, peer => costs(peer).entries())
    expect(entries.map(({ id, value }) => [id, value?.note])).toEqual([['2', 'New']])
  })

  /** Ada has read the pizza, and Ben's write has reached only the servers since. */
  async function updateAndPut(bensWrite: Act) {
    const { at, meet } = await onRing()
    await at(ada, peer => costs(peer).put('1', pizza))
    await meet()
    await at(ben, bensWrite)
    await at(ada, peer =>
      peer.batch(batch => {
        batch.update(costs(peer), '1', old => old && { ...old, title: 'Draft', likes: 1 })
        batch.put(costs(peer), '1', { ...pizza, title: 'Funghi', likes: 1 })
      })
    )
    return at(cem, read)
  }

  test('a put after an update in one batch reverts no edit that its device has not seen', async () => {
    const { value, conflicts } = await updateAndPut(edit({ note: 'Hot', likes: 2 }))
    expect(value).toEqual({ ...pizza, title: 'Funghi', note: 'Hot', likes: 3 })
    expect(conflicts).toBeUndefined()
  })

  test('and it lifts no such expiry', async () => {
    const expire: Act = peer =>
      costs(peer).update('1', old => old && { ...old, note: 'Hot' }, { expiresAt: 4e12 })
    await expect(updateAndPut(expire)).rejects.toMatchObject({ code: 'ERR_OPTIONS' })
  })
})

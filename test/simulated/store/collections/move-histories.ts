/**
 * Plays a random history of three devices that edit and move entries, and checks it against a
 * ledger. Each entry has a `tag` that no edit changes, and each note is written only once.
 */
import { expect } from 'vitest'
import { isStoreError } from '../../../../src/dynamo/core/errors.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import {
  counter,
  encrypted,
  moveEntry,
  record,
  text,
  type Peer
} from '../../../../src/entry/public.ts'
import { simulateCluster, type Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { addTab, clusterOf } from '../../../setup/dynamo/cast.ts'
import { guardedCluster, own } from '../../authority.ts'

export type Topology = 'a group' | 'a ring' | 'clients'

export interface World {
  readonly cluster: Cluster
  readonly devices: readonly [PeerId, PeerId, PeerId]
}

export async function worldOf(topology: Topology, seed = 1): Promise<World> {
  if (topology === 'a ring') {
    const cluster = await clusterOf(1, { seed })
    const tab = () => addTab(cluster, 1)
    return { cluster, devices: [await tab(), await tab(), await tab()] }
  }
  if (topology === 'clients') {
    const cluster = await guardedCluster(1, { seed })
    const client = () => cluster.client(own('u'))
    return { cluster, devices: [await client(), await client(), await client()] }
  }
  const options = { seed, peers: 0, comesUp: false, replicas: 'all', trace: false } as const
  const cluster = await simulateCluster(options)
  const friend = () => cluster.add({ durable: false, isEntrance: false })
  const devices = [friend(), friend(), friend()] as const
  cluster.network.introduce(devices)
  await cluster.run(10_000)
  return { cluster, devices }
}

const card = record({ tag: text(), note: text(), hours: counter() })
const keys = [{ id: 'k', key: new Uint8Array(32).fill(7) }]
const lists = ['a', 'b', 'c'] as const
const tags = ['x', 'y'] as const

export type Act = 'note' | 'put' | 'count' | 'move' | 'undo' | 'delete' | 'link' | 'crash'

export interface Story {
  readonly acts: readonly Act[]
  /** All entries use one id, so that moves meet on taken ids. */
  readonly sharesId?: true
}

/** Each history begins with a move while somebody may be offline. */
const opening: readonly Act[] = ['link', 'link', 'move']

/** Returns the number of moves that were made. */
export async function playMoves(topology: Topology, seed: number, story: Story): Promise<number> {
  const random = prng(seed)
  const pick = <Item>(items: readonly Item[]): Item => items[random.below(items.length)] as Item
  const { cluster, devices } = await worldOf(topology, seed)
  const of = seed % 3 === 0 ? encrypted(card, keys) : card
  const listAt = (peer: Peer, name: string) => peer.collection('u', { of }).in(name)
  const look = async (peer: Peer) => {
    const pages = await Promise.all(lists.map(name => listAt(peer, name).entries()))
    return pages.flatMap(({ entries }, at) =>
      entries.map(({ id, value, conflicts }) => ({
        list: lists[at] as string,
        id,
        value,
        notes: [value.note, ...(conflicts?.note ?? []).map(each => each.value)]
      }))
    )
  }
  const settle = async (rounds: number): Promise<void> => {
    for (let round = 0; round < rounds; round++) {
      await cluster.run(20_000)
      for (const device of devices) await cluster.ask(device, look)
    }
  }

  const log: string[] = []
  /** The notes that nobody has seen and then replaced or deleted. */
  const owed = new Set<string>()
  const deleted = new Set<string>()
  const hours = new Map<string, number>(tags.map(tag => [tag, 1]))
  let moves = 0
  for (const [at, tag] of tags.entries())
    await cluster.ask(devices[0], peer =>
      listAt(peer, lists[at] as string).put(story.sharesId ? '7' : tag, { tag, note: '', hours: 1 })
    )
  await settle(1)

  const write = async (peer: Peer, act: Act, note: string): Promise<void> => {
    const shown = await look(peer)
    if (shown.length === 0) return
    const { list, id, value, notes } = pick(shown)
    const [from, { tag }] = [listAt(peer, list), value]
    log.push(`  ${list}/${id} ${notes.join()}`)
    if (act === 'move') {
      const to = pick(lists.filter(each => each !== list))
      const newId = story.sharesId ? id : tag + pick(['', '', '2'])
      log.push(`  to ${to}/${newId}`)
      if ((await moveEntry(from, id, { to: listAt(peer, to), newId })).isMoved) moves++
    } else if (act === 'count') {
      if (await from.update(id, old => old && { ...old, hours: old.hours + 1 }))
        hours.set(tag, (hours.get(tag) ?? 0) + 1)
    } else if (act === 'note' || act === 'put') {
      const written = await (act === 'put'
        ? from.put(id, { ...value, note })
        : from.update(id, old => old && { ...old, note }))
      if (written === undefined) return
      for (const each of notes) owed.delete(each)
      owed.add(note)
    } else {
      await from.delete(id)
      if (act === 'undo') return void (await from.put(id, value))
      deleted.add(tag)
      for (const each of notes) owed.delete(each)
    }
  }

  const offline = new Set<PeerId>()
  for (let step = 0; step < 24; step++) {
    const [device, act] = [pick(devices), opening[step] ?? pick(story.acts)]
    log.push(`${devices.indexOf(device)} ${act} n${step}`)
    if (act === 'link') {
      if (!offline.delete(device)) offline.add(device)
      cluster.heal()
      for (const each of offline) cluster.network.isolate(each)
      log.push(`  offline: ${[...offline].map(each => devices.indexOf(each)).join()}`)
    } else if (act === 'crash') await cluster.restart(device)
    else
      await cluster.ask(device, peer =>
        write(peer, act, `n${step}`).catch((error: unknown) => {
          if (!isStoreError(error) || error.outcome !== 'none') throw error
          log.push(`  ${error.code}`)
        })
      )
    // A repair begins a quarter of a second after a read, so the next act may cut into one.
    await cluster.run(pick([100, 255, 270, 3000, 20_000]))
  }
  cluster.heal()
  await settle(6)

  const [first = [], ...others] = await Promise.all(devices.map(each => cluster.ask(each, look)))
  const told = `seed ${seed}\n${log.join('\n')}\n${JSON.stringify(first)}`
  for (const other of others) expect(other, told).toEqual(first)
  const shownNotes = first.flatMap(({ notes }) => notes)
  expect(
    [...owed].filter(note => !shownNotes.includes(note)),
    told
  ).toEqual([])
  const sum = (counts: Iterable<number>) => [...counts].reduce((all, each) => all + each, 0)
  // An edit that is made before a repair merges two entries of one id, and then only the sum holds.
  if (story.sharesId)
    expect(sum(first.map(({ value }) => value.hours)), told).toBe(sum(hours.values()))
  else
    for (const tag of tags) {
      const counts = first.filter(({ value }) => value.tag === tag).map(({ value }) => value.hours)
      if (deleted.has(tag)) expect(counts.length, told).toBeLessThan(2)
      else expect(counts, told).toEqual([hours.get(tag)])
    }
  return moves
}

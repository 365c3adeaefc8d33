/**
 * Plays a random history of three devices that edit and move entries, and checks it against a
 * ledger. Each entry has a `tag` that no edit changes, and each note is written only once.
 */
import { expect } from 'vitest'
import { isStoreError } from '../../../../src/dynamo/core/errors.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { isAddressList } from '../../../../src/dynamo/core/forwarding-address.ts'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import {
  counter,
  encrypted,
  json,
  moveEntry,
  record,
  text,
  type DataTypeCollection,
  type Peer,
  type SiblingInfo
} from '../../../../src/entry/public.ts'
import { simulateCluster, type Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { openBatches } from '../../../../src/store/peer/collections/batch.ts'
import { keyBytes } from '../../../../src/store/support/key-input.ts'
import { addTab, clusterOf } from '../../../setup/dynamo/cast.ts'
import { guardedCluster, own } from '../../authority.ts'

export type Topology = 'a group' | 'a ring' | 'clients' | 'clients of three servers'

export interface World {
  readonly cluster: Cluster
  readonly devices: readonly [PeerId, PeerId, PeerId]
  /** Only among clients: a user signs in on a new device. */
  readonly signIn?: () => Promise<PeerId>
}

export async function worldOf(topology: Topology, seed = 1): Promise<World> {
  if (topology === 'a ring') {
    const cluster = await clusterOf(1, { seed })
    const tab = () => addTab(cluster, 1)
    return { cluster, devices: [await tab(), await tab(), await tab()] }
  }
  if (topology !== 'a group') {
    const cluster = await guardedCluster(topology === 'clients' ? 1 : 3, { seed })
    const client = () => cluster.client(own('u'))
    return { cluster, devices: [await client(), await client(), await client()], signIn: client }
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
type Card = { tag: string; note: string; hours: number }
const archived = record({ tag: text(), note: text() })
const byNote = (cards: readonly Card[]) => cards.reduce((a, b) => (a.note < b.note ? b : a))
const keys = [{ id: 'k', key: new Uint8Array(32).fill(7) }]
const lists = ['a', 'b', 'c'] as const
const dayMs = 24 * 3_600_000
const tags = ['x', 'y'] as const

export type Act =
  | 'note'
  | 'put'
  | 'count'
  | 'move'
  | 'undo'
  | 'reset'
  | 'delete'
  | 'link'
  | 'crash'
  | 'clock'

export interface Story {
  readonly acts: readonly Act[]
  /** All entries use one id, so that moves meet on taken ids. */
  readonly sharesId?: true
  /** The list "c" is in another collection, whose type lacks the hours. */
  readonly hasArchive?: true
  /** The entries are JSON. */
  readonly hasCodec?: true
  /**
   * Under access rules, only one device moves a codec's entries, unless this is set. An entry may
   * then stay twice, but only if somebody has acted on a copy that waited to be joined.
   */
  readonly hasRivals?: true
}

/** Each history begins with a move while somebody may be offline. */
const opening: readonly Act[] = ['link', 'link', 'move']

/**
 * Returns the notes that the reset has replaced. Those are the ones that its batch has read, and a
 * repair may have brought one of them since the look before it.
 */
async function resetEntry(
  peer: Peer,
  from: DataTypeCollection<Card>,
  [list, id]: readonly [string, string],
  fresh: Card
): Promise<readonly string[]> {
  let read: readonly SiblingInfo[] = []
  await peer.batch(batch => {
    batch.delete(from, id)
    batch.put(from, id, fresh)
    // No public call shows the conflicts that a batch has read, so this step looks on.
    openBatches.get(batch)?.add(
      { key: keyBytes([list, id]), waitPolicy: 'never' },
      {
        valueAfter: (_own, round) => {
          read = round?.siblings ?? []
          return 'unchanged'
        }
      }
    )
  })
  const { value, conflicts } = from.decode(id, read)
  return [value?.note ?? '', ...(conflicts?.note ?? []).map(each => each.value)]
}

/** Returns the number of moves that were made. */
export async function playMoves(topology: Topology, seed: number, story: Story): Promise<number> {
  const random = prng(seed)
  const pick = <Item>(items: readonly Item[]): Item => items[random.below(items.length)] as Item
  const { cluster, devices: atStart, signIn } = await worldOf(topology, seed)
  const devices: [PeerId, ...PeerId[]] = [...atStart]
  const sealed = <Inner extends Parameters<typeof encrypted>[0]>(inner: Inner) =>
    seed % 3 === 0 ? encrypted(inner, keys) : inner
  const hasOneMover = story.hasCodec === true && signIn !== undefined && !story.hasRivals
  const isArchive = (name: string): boolean => story.hasArchive === true && name === 'c'
  /** The notes that the codec's merge got last. A write may get more of them than a look before it. */
  let merged: readonly string[] = []
  const merge = (cards: readonly Card[]): Card => {
    merged = cards.map(({ note }) => note)
    return byNote(cards)
  }
  // The calls that a story makes of a codec or of the archive are those of this type.
  const listAt = (peer: Peer, name: string) =>
    (story.hasCodec
      ? peer.collection('u', { codec: sealed(json<Card>()), merge })
      : isArchive(name)
        ? peer.collection('u/archive', { of: sealed(archived) })
        : peer.collection('u', { of: sealed(card) })
    ).in(name) as DataTypeCollection<Card>
  const fitted = ({ tag, note, hours = 0 }: Partial<Card>, list: string) =>
    (isArchive(list) ? { tag, note } : { tag, note, hours }) as Card
  const look = async (peer: Peer) => {
    const pages = await Promise.all(lists.map(name => listAt(peer, name).entries()))
    const shown = pages.flatMap(({ entries }, at) =>
      entries.map(async ({ id, value, conflicts }) => {
        const list = lists[at] as string
        const siblings = story.hasCodec ? (await listAt(peer, list).get(id)).values : [value]
        const losers = (conflicts?.note ?? []).map(each => each.value)
        return { list, id, value, notes: [...siblings.map(({ note }) => note), ...losers] }
      })
    )
    return Promise.all(shown)
  }
  const settle = async (rounds: number): Promise<void> => {
    for (let round = 0; round < rounds; round++) {
      await cluster.run(20_000)
      for (const device of devices) await cluster.ask(device, look)
    }
  }

  const refusedNotes = async (peer: Peer): Promise<readonly string[]> => {
    const refused = (await peer.outbox()).filter(({ state }) => state === 'refused')
    return refused.flatMap(({ list = '', item = '', values: [bytes] }) => {
      if (bytes === undefined || isAddressList(list)) return []
      const sibling = { value: bytes, requestId: '', dot: '', hybridTime: 0 } as SiblingInfo
      const { value, conflicts } = listAt(peer, list.slice(-1)).decode(item, [sibling])
      return [value?.note ?? '', ...(conflicts?.note ?? []).map(each => each.value)]
    })
  }

  const log: string[] = []
  /** The notes that nobody has seen and then replaced or deleted. */
  const owed = new Set<string>()
  const deleted = new Set<string>()
  const reset = new Set<string>()
  const hours = new Map<string, number>(tags.map(tag => [tag, 1]))
  const arrivals: { peer: string; source: string; place: string }[] = []
  /** The places at which the moves of other devices have made a copy, and are not finished. */
  let unfinished: readonly string[] = []
  const unfinishedBeside = async (device: PeerId): Promise<readonly string[]> => {
    const places: string[] = []
    for (const other of devices.filter(each => each !== device)) {
      const outbox = await cluster.ask(other, peer => peer.outbox())
      const unsent = outbox.map(({ list, item }) => `${list}/${item}`)
      const own = arrivals.filter(({ peer, source }) => peer === other && unsent.includes(source))
      places.push(...own.map(({ place }) => place))
    }
    return places
  }
  /** The tags of the entries of which somebody has acted on a copy that waited to be joined. */
  const disturbed = new Set<string>()
  let moves = 0
  for (const [at, tag] of tags.entries())
    await cluster.ask(devices[0], peer =>
      story.hasCodec
        ? listAt(peer, lists[at] as string).update(tag, () => ({ tag, note: '', hours: 1 }))
        : listAt(peer, lists[at] as string).put(story.sharesId ? '7' : tag, {
            tag,
            note: '',
            hours: 1
          })
    )
  await settle(1)

  type Shown = Awaited<ReturnType<typeof look>>
  const move = async (peer: Peer, shown: Shown, { list, id, value }: Shown[number]) => {
    const [from, { tag }] = [listAt(peer, list), value]
    // The move of a copy that waits for its repair would be a second move.
    if (hasOneMover && shown.filter(each => each.value.tag === tag).length > 1) return
    const drawn = pick(lists.filter(each => each !== list))
    // A move onto an id that is known to be taken fails, so the first one goes to the empty list.
    const to = story.sharesId && moves === 0 ? 'c' : drawn
    const newId = story.sharesId ? id : tag + pick(['', '', '2'])
    log.push(`  to ${to}/${newId}`)
    let mergedAway: readonly string[] = []
    const noting = (old: Card): Card => {
      mergedAway = merged.filter(note => note !== old.note)
      return old
    }
    const change = story.hasCodec ? noting : story.hasArchive && ((old: Card) => fitted(old, to))
    if (!(await moveEntry(from, id, { to: listAt(peer, to), newId, change })).isMoved) return
    if (unfinished.includes(`${to}/${newId}`)) disturbed.add(tag)
    arrivals.push({ peer: peer.peerId, source: `u:${list}/${id}`, place: `${to}/${newId}` })
    moves++
    // The move of a codec's value takes the merge of its siblings along, as an update would.
    for (const each of mergedAway) owed.delete(each)
  }

  const write = async (peer: Peer, act: Act, note: string): Promise<void> => {
    const shown = await look(peer)
    if (shown.length === 0) return
    const picked = pick(shown)
    const { list, id, value, notes } = picked
    const [from, { tag }] = [listAt(peer, list), value]
    log.push(`  ${list}/${id} ${notes.join()}`)
    const isShownTwice = shown.filter(each => each.value.tag === tag).length > 1
    if (isShownTwice || unfinished.includes(`${list}/${id}`)) disturbed.add(tag)
    if (act === 'move') {
      await move(peer, shown, picked)
    } else if (act === 'count') {
      if (isArchive(list)) return
      if (await from.update(id, old => old && { ...old, hours: old.hours + 1 }))
        hours.set(tag, (hours.get(tag) ?? 0) + 1)
    } else if (act === 'note' || act === 'put') {
      let replaced: readonly string[] = notes
      const change = (old: Card | undefined): Card | undefined => {
        if (story.hasCodec) replaced = merged
        return old && { ...old, note }
      }
      const written = await (act === 'put'
        ? from.put(id, { ...value, note })
        : from.update(id, change))
      if (written === undefined) return
      for (const each of replaced) owed.delete(each)
      owed.add(note)
    } else if (act === 'reset') {
      for (const each of await resetEntry(peer, from, [`u:${list}`, id], { tag, note, hours: 1 }))
        owed.delete(each)
      reset.add(tag)
      owed.add(note)
    } else {
      await from.delete(id)
      if (act === 'undo') return void (await from.put(id, value))
      deleted.add(tag)
      for (const each of notes) owed.delete(each)
    }
  }

  const offline = new Set<PeerId>()
  /** A sign-out that would lose work fails. After any other, the user goes on with a new device. */
  const signOut = async (device: PeerId): Promise<void> => {
    const isOut = await cluster.ask(device, peer =>
      peer.forget().then(
        () => true,
        (error: unknown) => {
          if (isStoreError(error) && error.code === 'ERR_UNSENT_WRITES') return false
          throw error
        }
      )
    )
    log.push(`${devices.indexOf(device)} signs out: ${isOut}`)
    if (!isOut || signIn === undefined) return
    offline.delete(device)
    devices[devices.indexOf(device)] = await signIn()
  }
  /** In one step of four, a client reloads or signs out. */
  const interrupt = async (device: PeerId, step: number): Promise<void> => {
    if (signIn === undefined || step < opening.length) return
    const chance = random.below(8)
    if (chance === 0) await signOut(device)
    if (chance !== 1) return
    log.push(`${devices.indexOf(device)} reloads`)
    await cluster.restart(device)
  }
  for (let step = 0; step < 24; step++) {
    const [drawn, act] = [pick(devices), opening[step] ?? pick(story.acts)]
    const device = hasOneMover && act === 'move' ? devices[0] : drawn
    log.push(`${devices.indexOf(device)} ${act} n${step}`)
    if (story.hasRivals) unfinished = await unfinishedBeside(device)
    if (act === 'link') {
      if (!offline.delete(device)) offline.add(device)
      cluster.heal()
      for (const each of offline) cluster.network.isolate(each)
      log.push(`  offline: ${[...offline].map(each => devices.indexOf(each)).join()}`)
    } else if (act === 'crash') await cluster.restart(device)
    else if (act === 'clock') cluster.peer(device).clock.wallSkewMs = pick([-400, 0, 400]) * dayMs
    else
      await cluster.ask(device, peer =>
        write(peer, act, `n${step}`).catch((error: unknown) => {
          if (!isStoreError(error) || error.outcome !== 'none') throw error
          log.push(`  ${error.code}`)
        })
      )
    // A repair begins a quarter of a second after a read, so the next act may cut into one.
    await cluster.run(pick([100, 255, 270, 3000, 20_000]))
    await interrupt(device, step)
  }
  cluster.heal()
  await settle(6)

  const [first = [], ...others] = await Promise.all(devices.map(each => cluster.ask(each, look)))
  const told = `seed ${seed}\n${log.join('\n')}\n${JSON.stringify(first)}`
  for (const other of others) expect(other, told).toEqual(first)
  const shownNotes = first.flatMap(({ notes }) => notes)
  const handedBack = await Promise.all(devices.map(each => cluster.ask(each, refusedNotes)))
  // A server refuses only edits beside a move to the archive.
  if (!story.hasArchive && !story.hasRivals) expect(handedBack.flat(), told).toEqual([])
  expect(
    [...owed].filter(note => ![...shownNotes, ...handedBack.flat()].includes(note)),
    told
  ).toEqual([])
  const sum = (counts: Iterable<number>) => [...counts].reduce((all, each) => all + each, 0)
  const checkCopies = (tag: string): void => {
    const counts = first.filter(({ value }) => value.tag === tag).map(({ value }) => value.hours)
    if (story.hasRivals && disturbed.has(tag)) expect(counts, told).not.toEqual([])
    else if (deleted.has(tag)) expect(counts.length, told).toBeLessThan(2)
    // The archive keeps no hours, a codec's merge adds none up, and a reset drops them.
    else if (story.hasArchive ?? story.hasCodec ?? reset.has(tag))
      expect(counts, told).toHaveLength(1)
    else expect(counts, told).toEqual([hours.get(tag)])
  }
  // An edit that is made before a repair merges two entries of one id, and then only the sum holds.
  if (story.sharesId)
    expect(sum(first.map(({ value }) => value.hours)), told).toBe(sum(hours.values()))
  else tags.forEach(checkCopies)
  return moves
}

/**
 * Ben and his laptop may write only the list "a", and count in thousands. Cem may write all lists,
 * and counts in ones. Ada is always online, and moves an entry out of "a". Whatever the others do
 * then, her entry stays, and gets no count of Ben's that she had not seen.
 */
export async function playLimitedWriter(seed: number): Promise<void> {
  const random = prng(seed)
  const pick = <Item>(items: readonly Item[]): Item => items[random.below(items.length)] as Item
  const cluster = await guardedCluster(1, { seed })
  const [ada, cem] = [await cluster.client(own('u')), await cluster.client(own('u'))]
  const [ben, laptop] = [await cluster.client(own('u:a')), await cluster.client(own('u:a'))]
  const others = [cem, ben, laptop]
  const listAt = (peer: Peer, name: string) => peer.collection('u', { of: card }).in(name)
  const fresh = { tag: 'x', note: '', hours: 1 }
  await cluster.ask(ada, peer => listAt(peer, 'a').put('7', fresh))
  for (const each of others) await cluster.ask(each, peer => listAt(peer, 'a').entries())
  for (const each of others) cluster.network.isolate(each)
  await cluster.run(30_000)
  await cluster.ask(ada, peer => moveEntry(listAt(peer, 'a'), '7', { to: listAt(peer, 'b') }))

  const log: string[] = []
  for (let step = 0; step < 24; step++) {
    const device = pick(others)
    const writes = device === cem ? ['count'] : ['count', 'count', 'move', 'reuse']
    const act = pick([...writes, ...writes, 'count', 'online', 'online', 'offline'])
    log.push(`${others.indexOf(device)} ${act}`)
    const write = async (peer: Peer): Promise<unknown> => {
      const [list, more] = [listAt(peer, 'a'), device === cem ? 1 : 1000]
      await list.entries()
      if (act === 'count')
        return list.update('7', old => old && { ...old, hours: old.hours + more })
      if (act === 'move') return moveEntry(list, '7', { newId: `n${step}` })
      return list.update('7', old => old ?? { ...fresh, tag: 'y' })
    }
    if (act === 'online') cluster.network.reconnect(device)
    else if (act === 'offline') cluster.network.isolate(device)
    else await cluster.ask(device, write)
    await cluster.run(pick([100, 270, 20_000, 60_000]))
  }
  cluster.heal()
  for (const each of [...others, ada, cem, ada]) {
    await cluster.run(30_000)
    await cluster.ask(each, peer => listAt(peer, 'a').entries())
    if (each === ada || each === cem) await cluster.ask(each, peer => listAt(peer, 'b').entries())
  }
  await cluster.run(10_000)
  const { value } = await cluster.ask(ada, peer => listAt(peer, 'b').get('7'))
  expect(value?.hours ?? Infinity, log.join('\n')).toBeLessThan(1000)
}

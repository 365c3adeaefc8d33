/** The work whose cost `../group-history.ts` measures, each in a group with people. */
import { prng } from '../../../src/dynamo/core/prng.ts'
import { inviteLink, number, record, text, type Peer } from '../../../src/entry/browser-split.ts'
import { history } from '../../../src/entry/groups-history.ts'
import { people } from '../../../src/entry/groups-people.ts'
import { openGroups } from '../../../src/entry/groups.ts'
import { until } from '../../../src/store/support/live.ts'

const groups = openGroups({ people, history })
const { signal } = new AbortController()
const entry = record({ title: text(), amount: number() })
const random = prng('history')
const wordsOf = (count: number): string =>
  Array.from({ length: count }, () => random.below(36 ** 4).toString(36)).join(' ')

const untilSent = (peer: Peer) =>
  until(peer.group(), state => state.mailbox === 'synced' && state.isInMailbox === true, signal)

async function listIn(id: string, hasHistory: boolean) {
  const peer = await groups.open(id)
  const plain = peer.collection('items', { of: entry })
  const kept = hasHistory ? groups.history.keep(plain) : undefined
  return { peer, items: kept ?? plain, past: kept?.history }
}

let list: Awaited<ReturnType<typeof listIn>>

/** A read of the lines waits until all writes have their records. */
async function stored(): Promise<void> {
  await list.past?.lines({ limit: 1 })
  await untilSent(list.peer)
}

const historyPage = {
  async create(relays: string, hasHistory: boolean): Promise<string> {
    const { id, invite } = await groups.create({ relays })
    list = await listIn(id, hasHistory)
    await stored()
    return inviteLink(location.href, invite)
  },

  /** The keystrokes between two pauses have one record, so a sentence is one edit here. */
  async typedBytes(length: number): Promise<number> {
    const { peer, items, past } = list
    for (let title = ''; title.length < length; await past?.lines({ limit: 1 }))
      await items.put('note', { title: (title += `${wordsOf(12)}. `), amount: 0 })
    let bytes = 0
    for await (const { key } of peer.keys())
      if (new TextDecoder().decode(key).includes('dynamesh.history'))
        bytes += key.length + ((await peer.get(key)).values[0]?.length ?? 0)
    return bytes
  },

  async batch(kind: 'put' | 'update' | 'delete', count: number): Promise<void> {
    const { peer, items } = list
    const titles = Array.from({ length: count }, () => wordsOf(3))
    // Making up the data is no part of the batch's first task.
    await new Promise(resolve => setTimeout(resolve))
    await peer.batch(batch => {
      for (let at = 0; at < count; at++)
        if (kind === 'delete') batch.delete(items, `item${at}`)
        else if (kind === 'put')
          batch.put(items, `item${at}`, { title: titles[at] ?? '', amount: at })
        else batch.update(items, `item${at}`, old => old && { ...old, amount: old.amount + 1 })
    })
    await stored()
  },

  /** Each edit has its own manifest, and a few edits share a segment. */
  async edit(edits: number, entries: number): Promise<number> {
    for (let amount = 1; amount <= edits; amount++)
      await list.items.put(`item${random.below(entries)}`, { title: wordsOf(3), amount })
    await stored()
    return list.peer.status().mailboxes?.[0]?.bytes ?? 0
  },

  /** Returns the bytes of the segments that have arrived until the page had all rows. */
  async join(link: string, hasHistory: boolean, entries: number): Promise<number> {
    list = await listIn((await groups.join(link))?.id ?? '', hasHistory)
    await until(list.items.live(), rows => rows.entries.length === entries, signal)
    performance.mark('first')
    return performance
      .getEntriesByType('resource')
      .reduce((sum, { name }) => sum + Number(/mailboxes.*-(\d+)(\?|$)/.exec(name)?.[1] ?? 0), 0)
  },

  lines: async (limit: number) => (await list.past?.lines({ limit }))?.length,
  bin: async (limit: number) => (await list.past?.bin({ limit }))?.length,
  emptyBin: () => list.past?.emptyBin().then(stored),

  async largeEntry(): Promise<void> {
    const title = `${wordsOf(2000)} `.repeat(110).slice(0, 2 ** 20 - 1000)
    await list.items.put('large', { title, amount: 0 })
    await list.items.put('large', { title: `First, ${title}`, amount: 0 })
    await list.items.delete('large')
    for (const line of (await list.past?.bin({ limit: 1 })) ?? []) await list.past?.restore(line)
    await list.past?.lines({ entry: 'large' })
    await stored()
  }
}

Object.assign(globalThis, { historyPage })

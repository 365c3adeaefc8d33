/** The list that is measured, in a page and under Node.js. */
import { flag, record, text, type Collection, type Peer } from '../../../src/entry/public.ts'

type Items = Collection<{ title: string; done: boolean }>

export const itemsOf = (peer: Peer): Items =>
  peer.collection('items', { of: record({ title: text(), done: flag() }) })

/** A random title, since a repeated one would flatter the compression. */
export const edit = (items: Items, at: number): Promise<unknown> =>
  items.update(String(at).padStart(6, '0'), item => ({
    title: crypto.randomUUID(),
    done: item?.done === false
  }))

export async function fill(items: Items, count: number): Promise<void> {
  for (let start = 0; start < count; start += 100) {
    const length = Math.min(100, count - start)
    await Promise.all(Array.from({ length }, (_, at) => edit(items, start + at)))
  }
}

/** Resolves at once for a peer without a mailbox. */
export async function synced(peer: Peer): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>()
  const stop = peer.group().subscribe(({ isKnown, mailbox = 'synced', isInMailbox = true }) => {
    if (isKnown && mailbox === 'synced' && isInMailbox) resolve()
  })
  await promise
  stop()
}

/** A client. It draws a window of the list first, and then holds all of it. */
import { createPeer, flag, number, record, text } from '../../../src/entry/browser-split.ts'
import type { RenderedEntries } from '../../../src/entry/rendered.ts'
import { cluster, itemsOf } from './items.ts'
import { draw, offer, settings } from './screen.ts'
import { rowsOnScreen, type Item } from './workload.ts'

export async function start(rendered: { readonly initial?: RenderedEntries<Item> }): Promise<void> {
  const peer = await createPeer({
    cluster,
    storage: 'bench',
    authority: settings.authority ?? '',
    join: [settings.address],
    ticket: async ({ peerId, signal }) => {
      const response = await fetch(`/data/${peerId}`, { signal })
      if (!response.ok) throw new Error('There is no ticket.')
      return response.text()
    }
  })
  const items = itemsOf(peer, { flag, number, record, text })
  const [top, all] = [items.live({ limit: rowsOnScreen, ...rendered }), items.live()]
  let isWidened = false
  top.subscribe(({ entries }) => {
    if (isWidened || entries.length < rowsOnScreen) return
    isWidened = true
    draw(entries.length, at => entries[at]?.value.title)
    setTimeout(() =>
      all.subscribe(whole => draw(whole.entries.length, at => whole.entries[at]?.value.title))
    )
  })
  offer({
    all: () => all.snapshot().entries.map(({ id, value }) => [id, value]),
    add: pairs => peer.batch(batch => pairs.forEach(([id, item]) => batch.put(items, id, item))),
    signOut: () => peer.forget()
  })
}

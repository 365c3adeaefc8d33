/** A page that shows the first rows of a long list, and the state of its group. */
import { createPeer, type Peer, type PeerOptions } from '../../../src/entry/browser.ts'
import { edit, fill, itemsOf, synced } from './list.ts'

const shownRows = 50
const sleep = (ms: number): Promise<void> => new Promise(resolve => void setTimeout(resolve, ms))
let peer: Peer

function show(): void {
  const state = document.body.appendChild(document.createElement('p'))
  const rows = Array.from({ length: shownRows }, () =>
    document.body.appendChild(document.createElement('div'))
  )
  const setText = (element: Element, text = ''): void => {
    if (element.textContent !== text) element.textContent = text
  }
  peer.group().subscribe(({ isShared }) => setText(state, isShared ? 'shared' : 'only here'))
  itemsOf(peer)
    .live({ limit: shownRows })
    .subscribe(({ entries }) => {
      for (const [at, row] of rows.entries()) setText(row, entries[at]?.value.title)
    })
}

const listPage = {
  async start(options: PeerOptions): Promise<number> {
    peer = await createPeer(options)
    show()
    await synced(peer)
    return peer.status().keys
  },
  fill: (count: number) => fill(itemsOf(peer), count),
  async edit(count: number, pauseMs: number): Promise<void> {
    const items = itemsOf(peer)
    for (let at = 0; at < count; at++) {
      await edit(items, at % shownRows)
      await sleep(pauseMs)
    }
    await synced(peer)
  },
  stop: () => peer.stop()
}

Object.assign(globalThis, { listPage })

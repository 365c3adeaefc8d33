/** The page of `npm run long -- offline`. It keeps some lists offline, and counts their entries. */
import { createPeer, text, type OfflineState, type Peer } from '../../../src/entry/browser.ts'

export interface OfflinePage {
  /** Resolves when the lists are ready, or cannot be. */
  keep(lists: readonly string[]): Promise<Summary>
  /** Counts the entries whose value begins with their id, in lists that say that they are whole. */
  count(lists: readonly string[]): Promise<Summary & { readonly shown: number }>
}

interface Summary extends Pick<OfflineState, 'isReady' | 'bytes' | 'bytesMax'> {
  readonly lists: number
  readonly error: string | undefined
}

const options = { cluster: 'parts', storage: 'parts', weight: 0 }

function stateWhen(peer: Peer, holds: (state: OfflineState) => boolean): Promise<Summary> {
  return new Promise(resolve =>
    peer.offline().subscribe(state => {
      const { isReady, bytes, bytesMax, lists, error } = state
      if (holds(state))
        resolve({ isReady, bytes, bytesMax, lists: lists.length, error: error?.message })
    })
  )
}

const page: OfflinePage = {
  keep: async lists => {
    const peer = await createPeer({ ...options, join: '/mesh' })
    await peer.keepOffline(lists)
    return stateWhen(peer, state => state.error !== undefined || state.isReady)
  },
  count: async lists => {
    const peer = await createPeer(options)
    let shown = 0
    for (const list of lists)
      for await (const { entries, isWhole } of peer.collection(list, { of: text() }).watch()) {
        if (isWhole) shown += entries.filter(({ id, value }) => value.startsWith(id)).length
        break
      }
    return { ...(await stateWhen(peer, ({ isReady }) => isReady)), shown }
  }
}
Object.assign(globalThis, page)

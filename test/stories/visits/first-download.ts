/**
 * Checks that a newcomer is not told that a part of a list is whole. The founders write a list, the
 * *archive*, which nobody changes. It takes several messages, so its download can be cut short.
 */
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import type { DataTypeCollection } from '../../../src/store/api/collections.ts'
import type { Peer } from '../../../src/store/api/peer.ts'
import { text } from '../../../src/store/crdt/data-types.ts'
import type { AppTab, Page } from '../devices/app-tab.ts'
import type { VisitScene } from './visit-scene.ts'

const ids = Array.from({ length: 24 }, (_, index) => `e${index}`)

export function writeArchive(peer: Peer): Promise<unknown> {
  return Promise.all(ids.map(id => archiveOf(peer).put(id, id)))
}

/** How many entries of the archive are on a peer's disk. */
export function archivedAt({ disks }: VisitScene, peer: PeerId): number {
  return ids.filter(id => disks.of(peer).current.has(`archive/${id}`)).length
}

/** Shows the archive in a page whose device has yet to download it. */
export function checkFirstDownload(scene: VisitScene, tab: AppTab, page: Page): void {
  const isComplete = (peer: PeerId): boolean => archivedAt(scene, peer) === ids.length
  if (isComplete(tab.author.device) || !scene.cluster.peers.some(isComplete)) return
  if (page.peer.status().state === 'starting') scene.count('checked: first rows from a mailbox')
  let shown = 0
  archiveOf(page.peer)
    .live()
    .subscribe(({ entries: { length }, isWhole, next }) => {
      // `forget()` stops the peer, and empties its lists.
      if (page.isAlive && length < shown && page.peer.stopped().snapshot() === undefined)
        scene.found('HOLE', `${tab.name} goes back from ${shown} entries to ${length}`)
      shown = length
      // A newcomer who has met nobody may be the founder, so her empty list is whole.
      if (!page.isAlive || length === 0 || length === ids.length) return
      scene.count('checked: a part of a first download')
      if (isWhole && next === undefined)
        scene.found('HOLE', `${tab.name} calls ${length} of ${ids.length} entries whole`)
    })
}

function archiveOf(peer: Peer): DataTypeCollection<string> {
  return peer.collection('archive', { of: text() })
}

/**
 * Has the browser ask before a page closes with an edit that is not stored yet. An edit is on the
 * screen before it is on the disk: for milliseconds as a rule, and for seconds on a first visit. With
 * `storage: 'memory'`, it is stored only once another peer has it.
 *
 * The listener is there only while such an edit is, because a page that listens for `beforeunload`
 * may be kept out of the browser's back/forward cache.
 */
import type { Peer } from '../../store/api/peer.ts'
import { onOwnWrites } from '../../store/peer/own-write-calls.ts'
import { PublicPeer } from '../../store/peer/peer.ts'

/** How often a page that listens checks whether it still has to. */
const recheckMs = 250

export function warnOfUnsavedEdits(peer: Peer): Peer {
  // A worker has no page to close.
  if (typeof document === 'undefined') return peer
  const { engineLink } = PublicPeer.internalsOf(peer)
  let openWrites = 0
  let recheck: ReturnType<typeof setTimeout> | undefined
  // A *part* keeps work outside the peer, such as the keystrokes of a Yjs document, or a photo.
  const isPartSaving = (): boolean =>
    peer.stopped().snapshot() === undefined &&
    peer
      .parts()
      .snapshot()
      .some(({ work }) => work.snapshot().state === 'saving')
  const hasUnsaved = (): boolean =>
    openWrites > 0 || isPartSaving() || engineLink.lastDelivery?.loss !== undefined
  const warn = (event: Event): void => (hasUnsaved() ? event.preventDefault() : undefined)
  const stopUnlessUnsaved = (): void => {
    recheck = hasUnsaved() ? setTimeout(stopUnlessUnsaved, recheckMs) : undefined
    if (recheck === undefined) removeEventListener('beforeunload', warn)
  }
  const listen = (): void => {
    if (recheck !== undefined) return
    addEventListener('beforeunload', warn)
    recheck = setTimeout(stopUnlessUnsaved, recheckMs)
  }
  onOwnWrites(engineLink, (_name, _target, answer) => {
    const ended = (): void => void openWrites--
    openWrites++
    answer.then(ended, ended)
    listen()
  })
  let unsubscribes: readonly (() => void)[] = []
  peer.parts().subscribe(parts => {
    for (const unsubscribe of unsubscribes) unsubscribe()
    unsubscribes = parts.map(({ work }) =>
      work.subscribe(({ state }) => state === 'saving' && listen())
    )
  })
  return peer
}

/**
 * The app of one user: it starts their peer, and shows the board that the address names.
 *
 * @jsxImportSource react
 */
import { actionsOf } from 'dynamesh/actions'
import { useEntries, usePeer, useStopped } from 'dynamesh/react'
import { lazy, Suspense, useMemo } from 'react'
import { boardsOf, cluster, sharedWith } from '../../model.ts'
import type { BoardActions } from '../../server/rules.ts'
import { BoardView } from '../board/board-view.tsx'
import { Problem } from '../parts/problem.tsx'
import { DeviceContext, useDevice } from '../state/device.ts'
import { wordsOf } from '../state/problem.ts'
import { myCards, useRoute } from '../state/route.ts'
import { ask, type Session } from '../state/session.ts'
import { Stopped } from './crash.tsx'
import { Navigation } from './navigation.tsx'
import { RefusedActions } from './refused-actions.tsx'
import { RefusedEdits } from './refused-edits.tsx'
import { TopBar } from './top-bar.tsx'
import { Uploads } from './uploads.tsx'

const MyCards = lazy(async () => ({ default: (await import('./my-cards.tsx')).MyCards }))

export function App({ session: { user, authority } }: { session: Session }) {
  const peer = usePeer({
    cluster,
    authority,
    storage: `team-board-${user}`,
    // The app server names the servers in its dynamesh.json.
    join: location.origin,
    ticket: async ({ peerId, signal }) =>
      (await ask<{ ticket: string }>(user, 'POST', `tickets/${peerId}`, { signal })).ticket
  })
  const device = useMemo(
    () => peer && { peer, user, actions: actionsOf<BoardActions>(peer, user) },
    [peer, user]
  )
  // Another tab has logged out, or runs a newer version of the board.
  const stopReason = useStopped(peer)
  if (stopReason !== undefined) return <Stopped message={stopReason.message} />
  if (device === undefined) return <p className='note'>Starting…</p>
  return (
    <DeviceContext value={device}>
      <Workspace />
    </DeviceContext>
  )
}

function Workspace() {
  const { peer, user } = useDevice()
  const { entries, isKnown, error } = useEntries(boardsOf(peer, user))
  const boards = sharedWith(user, entries)
  const { board: open = boards[0]?.id, card } = useRoute()
  const board = boards.find(({ id }) => id === open)
  const absence =
    open === undefined ? 'You have no board yet.' : 'This board is not shared with you.'
  return (
    <div className='workspace'>
      <TopBar />
      <Navigation boards={boards} open={open} />
      <main>
        <Problem />
        <RefusedEdits />
        <RefusedActions />
        <Uploads />
        <Suspense>
          {open === myCards && <MyCards boards={boards} />}
          {board !== undefined && (
            <BoardView key={board.id} id={board.id} board={board.value} openCard={card} />
          )}
          {board === undefined && open !== myCards && (
            <p className='note'>{isKnown ? absence : wordsOf(error ?? 'Loading…')}</p>
          )}
        </Suspense>
      </main>
    </div>
  )
}

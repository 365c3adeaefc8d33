/**
 * The app of one user: it shows the board that the address names.
 *
 * @jsxImportSource react
 */
import { useEntries, useStopped } from 'dynamesh/react'
import { lazy, Suspense } from 'react'
import { boardsOf, sharedWith } from '../../model.ts'
import { BoardView } from '../board/board-view.tsx'
import { Problem } from '../parts/problem.tsx'
import { wordsOf } from '../state/problem.ts'
import { myCards, useRoute } from '../state/route.ts'
import { SessionContext, useBoardSession, type BoardSession } from '../state/session.ts'
import { Stopped } from './crash.tsx'
import { Navigation } from './navigation.tsx'
import { Refusals } from './refusals.tsx'
import { TopBar } from './top-bar.tsx'

const MyCards = lazy(async () => ({ default: (await import('./my-cards.tsx')).MyCards }))

export function App({ session }: { session: BoardSession }) {
  // Another tab runs a newer version of the board.
  const stopReason = useStopped(session.peer)
  if (stopReason !== undefined) return <Stopped message={stopReason.message} />
  return (
    <SessionContext value={session}>
      <Workspace />
    </SessionContext>
  )
}

function Workspace() {
  const { peer, user } = useBoardSession()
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
        <Refusals />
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

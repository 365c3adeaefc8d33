/**
 * The app of one user: it shows the board that the address names.
 *
 * @jsxImportSource react
 */
import { useStopped } from 'dynamesh/react'
import { useTeams } from 'dynamesh/teams/react'
import { lazy, Suspense } from 'react'
import { model } from '../../model.ts'
import { BoardView } from '../board/board-view.tsx'
import { Problem } from '../parts/problem.tsx'
import { wordsOf } from '../state/problem.ts'
import { joining, myCards, useRoute } from '../state/route.ts'
import { SessionContext, useBoardSession, type BoardSession } from '../state/session.ts'
import { Stopped } from './crash.tsx'
import { Invitation } from './invitation.tsx'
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
  const { teams: boards, isKnown, error, found, join } = useTeams(useBoardSession(), model)
  const { board: open = boards[0]?.id, card } = useRoute()
  const board = boards.find(({ id }) => id === open)
  const absence =
    open === undefined ? 'You have no board yet.' : 'This board is not shared with you.'
  return (
    <div className='workspace'>
      <TopBar />
      <Navigation boards={boards} open={open} found={found} />
      <main>
        <Problem />
        <Refusals />
        <Suspense>
          {open === myCards && <MyCards boards={boards} />}
          {open === joining && <Invitation key={card} code={card ?? ''} join={join} />}
          {board !== undefined && <BoardView key={board.id} board={board} openCard={card} />}
          {board === undefined && open !== myCards && open !== joining && (
            <p className='note'>{isKnown ? absence : wordsOf(error ?? 'Loading…')}</p>
          )}
        </Suspense>
      </main>
    </div>
  )
}

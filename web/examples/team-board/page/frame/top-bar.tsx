/**
 * The sync state, and the user.
 *
 * @jsxImportSource react
 */
import type { SyncState } from 'dynamesh'
import { useSyncState } from 'dynamesh/react'
import { Avatar } from '../parts/avatar.tsx'
import { useBoardSession } from '../state/session.ts'
import { attempt } from '../state/problem.ts'

const words: Record<SyncState, string> = {
  saving: 'Saving…',
  'saved here': 'Saving…',
  'waiting for the network': 'Saved on this device',
  'on the server': 'All saved',
  refused: 'Not saved'
}

export function TopBar() {
  const session = useBoardSession()
  const sync = useSyncState(session)
  return (
    <header className='top-bar'>
      <p className='brand'>Team board</p>
      <output className='pill' data-sync={sync} aria-label='Sync state' aria-live='off'>
        {sync && words[sync]}
      </output>
      <Avatar user={session.user} />
      <button className='quiet' onClick={() => attempt(session.signOut())}>
        Log out
      </button>
    </header>
  )
}

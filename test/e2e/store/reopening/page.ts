/** An app as the starter has it: a session, the user's teams, and the first tasks of one. */
import { createElement, useLayoutEffect } from 'react'
import { createRoot } from 'react-dom/client'
import { useEntries } from '../../../../src/entry/react.ts'
import { useSession } from '../../../../src/entry/session-react.ts'
import { useTeams } from '../../../../src/entry/teams-react.ts'
import { until } from '../../../../src/store/support/live.ts'
import type { Session } from '../../../../src/entry/session.ts'
import { holdTimers, meter } from './meter.ts'
import { rowsShown, rules, tasksOf } from './model.ts'

/** What the test calls in the page, as `reopened`. It resolves with the first full screen. */
export interface Reopened {
  readonly titles: readonly string[]
  /** Until that screen. */
  readonly rowsRead: number
  /** Resolves when so many tasks are on the device. */
  keepAll(size: number): Promise<void>
  /** Leaves an edit in the outbox. */
  editOffline(id: string, title: string): Promise<void>
  /** By this page, until its rows are those of the server. */
  bytesWritten(): Promise<number>
  signOut(): Promise<unknown>
}

const release = location.search === '?fast' ? holdTimers() : undefined
const shown = Promise.withResolvers<Reopened>()

function callsOf(session: Session, team: string): Omit<Reopened, 'titles' | 'rowsRead'> {
  const { peer } = session
  const tasks = tasksOf(peer, team)
  const { signal } = new AbortController()
  return {
    keepAll: async size => {
      await peer.keepOffline(tasks)
      await until(
        peer.offline(),
        ({ lists: [list] }) => list?.isReady === true && list.entries === size,
        signal
      )
    },
    editOffline: async (id, title) => {
      await until(peer.sync(), state => state !== 'saving', signal)
      peer.cutNetwork(true)
      await tasks.put(id, { title })
    },
    bytesWritten: async () => {
      await until(tasks.live({ limit: rowsShown }), ({ from }) => from === 'owners', signal)
      await until(peer.sync(), state => state === 'on the server', signal)
      return meter.bytesWritten
    },
    signOut: () => session.signOut({ force: true })
  }
}

function Tasks({ session, team }: { readonly session: Session; readonly team: string }) {
  const { entries } = useEntries(tasksOf(session.peer, team), { limit: rowsShown })
  const titles = entries.map(({ value }) => value.title)
  useLayoutEffect(() => {
    if (titles.length < rowsShown) return
    shown.resolve({ titles, rowsRead: meter.rowsRead, ...callsOf(session, team) })
    release?.()
  })
  return titles.join('\n')
}

function App() {
  const { session, error } = useSession({ logOut: () => fetch('/log-out') })
  const [team] = useTeams(session, rules).teams
  return session && team ? createElement(Tasks, { session, team: team.id }) : error?.code
}

Object.assign(globalThis, { reopened: shown.promise })
createRoot(document.body).render(createElement(App))

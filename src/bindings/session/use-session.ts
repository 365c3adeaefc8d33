/** React's hooks for a session. */
import { useEffect, useState } from 'react'
import type { ActionDefinitions } from '../actions/definition.ts'
import { useLive } from '../react/use-live.ts'
import { PageSession, type SessionView } from './page-session.ts'
import { mustBeValid } from './session.ts'
import type { Session, PageOptions, SessionProblem } from './types.ts'

type Open = (options: PageOptions) => Promise<Session | undefined>

interface Shared {
  readonly page: PageSession
  /** Those of the latest render that had them, since they may have a newer token. */
  headers?: PageOptions['headers']
  logOut?: PageOptions['logOut']
}

const sessions = new Map<string, Shared>()
const opening: SessionView = {
  session: undefined,
  login: undefined,
  error: undefined,
  refresh: async () => {}
}
const none: readonly never[] = []

/** The work of `useSession`, which `entry/session-react.ts` describes. */
export function useSessionFrom(open: Open, options: PageOptions): SessionView {
  const { cluster = '' } = options
  const [, setOpened] = useState<Shared>()
  useEffect(() => {
    const shared = sessions.get(cluster) ?? sharedSession(open, options)
    shared.headers = options.headers ?? shared.headers
    shared.logOut = options.logOut ?? shared.logOut
    setOpened(shared)
  })
  return useLive(sessions.get(cluster)?.page.view, opening)
}

function sharedSession(open: Open, first: PageOptions): Shared {
  mustBeValid(first)
  const withLatestFunctions = (): PageOptions => ({
    ...first,
    headers: async () => (await shared.headers?.()) ?? {},
    logOut: shared.logOut && (() => shared.logOut?.())
  })
  const page = new PageSession(first.cluster ?? '', () => open(withLatestFunctions()))
  const shared: Shared = { page }
  sessions.set(first.cluster ?? '', shared)
  return shared
}

/**
 * The refused work of a session, of every kind. Each problem has a `reason` to show, and stays until
 * you call its `retry` or `discard`.
 *
 * @example const problems = useProblems(session)
 */
export function useProblems<Definitions extends ActionDefinitions>(
  session: Session<Definitions> | undefined
): readonly SessionProblem<Definitions>[] {
  return useLive(session?.problems(), none)
}

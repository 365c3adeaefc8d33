/**
 * The implementation of `useSession`, which shares one session among the components of a page, and
 * `useProblems`.
 */
import { useEffect, useState } from 'react'
import type { ActionDefinitions } from '../../app/actions/definition.ts'
import { useLive } from './use-live.ts'
import { appUrlOf } from '../../app/session/app-namespaces.ts'
import { PageSession, type SessionView } from '../../app/session/page-session.ts'
import { mustBeValid } from '../../app/session/session.ts'
import type { Session, PageOptions, SessionProblem } from '../../app/session/types.ts'

type Open = (options: PageOptions) => Promise<Session | undefined>

interface Shared {
  readonly page: PageSession
  /** The options of the first call, with which the session was opened. */
  readonly first: PageOptions
  /**
   * `headers` and `logOut` are taken from the latest render that has passed them, because those
   * closures may hold a newer login token than the ones in `first`.
   */
  headers?: PageOptions['headers']
  logOut?: PageOptions['logOut']
}

const sessions: Shared[] = []
const opening: SessionView = {
  session: undefined,
  login: undefined,
  error: undefined,
  refresh: async () => {}
}
const none: readonly never[] = []

/** The work of `useSession`, which `entry/session-react.ts` describes. */
export function useSessionFrom(open: Open, options: PageOptions): SessionView {
  // The session is opened in an effect, and setting this state renders the component again once the
  // session exists. The effect runs after every render, to take over the latest `headers` and
  // `logOut`.
  const [, setOpened] = useState<Shared>()
  useEffect(() => {
    const shared = sessionOf(options) ?? sharedSession(open, options)
    shared.headers = options.headers ?? shared.headers
    shared.logOut = options.logOut ?? shared.logOut
    setOpened(shared)
  })
  return useLive(sessionOf(options)?.page.view, opening)
}

/** A call without `url` gets the first session of its cluster. */
function sessionOf({ cluster = '', url }: PageOptions): Shared | undefined {
  return sessions.find(
    ({ first }) =>
      (first.cluster ?? '') === cluster &&
      (url === undefined || url === first.url || appUrlOf(url) === appUrlOf(first.url))
  )
}

function sharedSession(open: Open, first: PageOptions): Shared {
  mustBeValid(first)
  const withLatestFunctions = (): PageOptions => ({
    ...first,
    headers: async () => (await shared.headers?.()) ?? {},
    logOut: shared.logOut && (() => shared.logOut?.())
  })
  const page = new PageSession(first, () => open(withLatestFunctions()))
  const shared: Shared = { page, first }
  sessions.push(shared)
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

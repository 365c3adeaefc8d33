/**
 * `dynamesh/session/react`: hooks for a session. It needs `react`.
 *
 * @packageDocumentation
 */
'use client'

import type { ActionDefinitions } from '../app/actions/definition.ts'
import type { SessionView } from '../app/session/page-session.ts'
import type { PageOptions } from '../app/session/types.ts'
import { useSessionFrom } from '../integrations/react/use-session.ts'
import { openSession } from './session.ts'

export type { SessionView } from '../app/session/page-session.ts'
export { useProblems } from '../integrations/react/use-session.ts'

/**
 * The session of whoever is logged in. It follows logins and sign-outs in all tabs. All components
 * share one session for each cluster, which stays open for as long as the page does. The options of
 * the first call count, but `headers` and `logOut` are those of the latest render that has them.
 *
 * When a login ends, the session still accepts writes, and the hook keeps returning it until
 * nothing is being saved. So your app does not switch to its login page halfway through a series of
 * calls.
 *
 * @example const { session: opened, login } = useSession()
 */
export function useSession<Definitions extends ActionDefinitions = ActionDefinitions>(
  options: PageOptions = {}
): SessionView<Definitions> {
  return useSessionFrom(openSession, options) as unknown as SessionView<Definitions>
}

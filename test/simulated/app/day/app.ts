/** How the app uses the library, in the page and on its server. */
import { sessionHandlerOn, type SessionHandler } from '../../../../src/app/session/handler.ts'
import { openSessionOn, type Openers } from '../../../../src/app/session/session.ts'
import type { Session, SessionProblem } from '../../../../src/app/session/types.ts'
import { isStoreError, type Peer } from '../../../../src/entry/public.ts'
import { authority, type GuardedCluster } from '../../authority.ts'
import { cluster } from './model.ts'
import type { Login } from './site.ts'

/** How much a sign-out would lose. Text counts among the writes. */
export type Warning = Readonly<Record<'write' | 'action' | 'file', number>>

/** `undefined` if nobody is logged in. */
export function openApp(openers: Openers): Promise<Session | undefined> {
  const logOut = async (): Promise<void> => void (await fetch('/logout', { method: 'POST' }))
  return openSessionOn(openers, { cluster, url: '/api/mesh', logOut })
}

export function serveApp(
  peer: Peer,
  signer: GuardedCluster,
  login: (request: Request) => Promise<Login | undefined>,
  lifetimeMs?: number
): SessionHandler {
  return sessionHandlerOn(
    { issueTicket: (_key, terms) => signer.ticket(terms), authorityOf: () => authority },
    {
      peer,
      key: 'simulated',
      path: '/api/mesh',
      login,
      lifetimeMs,
      onError() {}
    }
  )
}

export async function signOutOf(
  session: Session,
  confirm: (warning: Warning) => Promise<boolean>
): Promise<'completed' | 'cancelled'> {
  try {
    await session.signOut()
  } catch (error) {
    if (!isStoreError(error) || error.code !== 'ERR_UNSENT_WRITES') throw error
    const {
      writes = 0,
      documents = 0,
      actions = 0,
      files = 0
    } = error.details as Record<string, number>
    if (!(await confirm({ write: writes + documents, action: actions, file: files })))
      return 'cancelled'
    await session.signOut({ force: true })
  }
  return 'completed'
}

/** The values of a refused write, or the input of a refused action. */
export function bytesOf(problem: SessionProblem): readonly Uint8Array[] {
  if (problem.kind === 'action') return [Buffer.from(JSON.stringify(problem.action.input))]
  return problem.kind === 'write' ? problem.write.values.filter(value => value !== undefined) : []
}

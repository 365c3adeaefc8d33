/**
 * `dynamesh/session/server`: signs the tickets of sessions, behind an application's own login.
 *
 * @packageDocumentation
 */
import {
  sessionHandlerOn,
  type SessionHandler,
  type SessionHandlerOptions
} from '../app/session/handler.ts'
import { authorityOf, issueTicket } from '../platforms/nodejs/authority.ts'

export type { SessionHandler, SessionHandlerOptions } from '../app/session/handler.ts'

/**
 * Returns a function from `Request` to `Response` that answers `openSession`. Throws `ERR_OPTIONS`.
 *
 * @example const handle = sessionHandler({ peer, key: createKey(), login: () => ({ user: 'ada', grants: [] }) })
 */
export function sessionHandler<Extra = void>(
  options: SessionHandlerOptions<Extra>
): SessionHandler<Extra> {
  return sessionHandlerOn({ issueTicket, authorityOf }, options)
}

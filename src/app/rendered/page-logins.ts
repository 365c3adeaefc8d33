/**
 * Tracks who is logged in on this page, so that rows which the server has rendered for Ada are no
 * longer used once she has signed out, or Ben has logged in.
 */
import type { RenderedRows } from '../../store/api/rendered.ts'
import { cell, type Cell } from '../../store/support/live.ts'

/**
 * The logged-in user, by the name of the cluster. A session that names no cluster is stored under
 * `''`, and counts for every cluster without an entry. The value `undefined` means that nobody is
 * logged in, and a missing entry means that this is not known yet.
 *
 * This module also runs on a server that renders pages. No session is opened there, so the map
 * stays empty.
 */
export const pageLogins: Cell<ReadonlyMap<string, string | undefined>> = /* @__PURE__ */ cell<
  ReadonlyMap<string, string | undefined>
>(new Map())

/**
 * By cluster, the user for whom the server has rendered this page's rows. The login
 * (`../session/login.ts`) reads it, so that a page rendered for Ben does not open the data of Ada,
 * who was logged in last. An entry is dropped once the real login is known.
 */
export const renderedUsers: Map<string, RenderedRows['user']> = /* @__PURE__ */ new Map()

export function recordLogin(cluster: string, user: string | undefined): void {
  if (cluster === '') renderedUsers.clear()
  else renderedUsers.delete(cluster)
  pageLogins.set(new Map(pageLogins.snapshot()).set(cluster, user))
}

/** True once it is known that the user of these rows is not logged in. */
export function isUserGone({ cluster, user }: RenderedRows): boolean {
  const logins = pageLogins.snapshot()
  const name = logins.has(cluster) ? cluster : ''
  return logins.has(name) && logins.get(name) !== user
}

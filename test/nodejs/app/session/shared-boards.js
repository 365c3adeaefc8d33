/** A ticket route that shares boards by `expireTickets`. `express-app.test.ts` runs it. */
import { issueTicket } from 'dynamesh/server'

/** @param {import('../../../../src/entry/nodejs.ts').Peer} server has the role `operator` */
export function boardsOf(server, key) {
  /** @type {Map<string, { boards: Set<string>, devices: Set<string> }>} */
  const users = new Map() // in your app, two tables of its database
  const find = user =>
    users.get(user) ?? users.set(user, { boards: new Set(), devices: new Set() }).get(user)
  const tell = user =>
    Promise.all(
      [...find(user).devices].map(id => server.expireTickets(id, { lifetimeMs: 3_600_000 }))
    )
  return {
    ticketFor(user, peerId) {
      // what your ticket route answers
      find(user).devices.add(peerId)
      const prefixes = [`user:${user}`, ...[...find(user).boards].map(id => `board:${id}`)]
      const grants = prefixes.map(prefix => ({ prefix, read: true, write: true }))
      return issueTicket(key, { cluster: 'shop', peerId, grants })
    },
    async share(board, user) {
      find(user).boards.add(board)
      await tell(user)
    },
    async remove(board, user) {
      find(user).boards.delete(board)
      await tell(user)
    }
  }
}

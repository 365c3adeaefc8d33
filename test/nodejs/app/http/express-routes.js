/** Mounts the routes in Express, as an app would. `guide.test.ts` runs it. */
import { httpHandler, nodejsListener } from 'dynamesh/http'

/** @param {import('express').Express} app */
export function mountData(app, peer, collections) {
  /** @type {(request: Request, native: { user?: { id: string } }) => object | undefined} */
  const login = (_request, { user }) =>
    user && { user: user.id, grants: [{ prefix: `user:${user.id}`, read: true, write: true }] }
  // Express takes '/data' off the URL, so no path is needed.
  app.use('/data', nodejsListener(httpHandler(peer, { collections, login })))
}

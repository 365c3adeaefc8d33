/** Mounts the routes in Express, as an app would. `guide.test.ts` runs it. */
import { httpHandler, nodejsListener } from 'dynamesh/http'

export function mountData(app, peer, collections) {
  const login = (_request, { user }) =>
    user && { user: user.id, grants: [{ prefix: `user:${user.id}`, read: true, write: true }] }
  // Express takes '/data' off the URL, so no path is needed.
  app.use('/data', nodejsListener(httpHandler(peer, { collections, login })))
}

/** `npm start`: the app server in production. It joins your dynamesh servers, and stores no data. */
import { authorityOf, createPeer, issueTicket } from 'dynamesh'
import express from 'express'
import { cluster } from '../model.ts'
import { startApp } from './app.ts'
import { builtPage } from './built-page.ts'
import { createLogin } from './login.ts'

function setting(name: string): string {
  const value = process.env[name]
  if (!value) throw new Error(`Set the environment variable ${name}.`)
  return value
}

const login = createLogin()
const key = setting('DYNAMESH_KEY')
const peer = await createPeer({
  cluster,
  storage: 'memory',
  weight: 0,
  listen: [],
  join: setting('DYNAMESH_JOIN').split(','),
  authority: authorityOf(key),
  ticket: ({ peerId }) => issueTicket(key, { cluster, peerId, role: 'operator' })
})

const { routes, sessions, actions } = startApp(peer, key, login, setting('UPLOAD_FOLDER'))
routes.use(await builtPage(peer, sessions))
routes.use(express.static('dist')).listen(Number(process.env['PORT'] ?? 3000), '127.0.0.1')

// An action that is cut off would run again at the next app server.
const stop = () => actions.stop().then(() => peer.leave())
process.once('SIGTERM', () => void stop().finally(() => process.exit()))

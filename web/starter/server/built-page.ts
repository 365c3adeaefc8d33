/** Serves the built page with its first rows, so that a first visit shows them before any script. */
import { readFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import type { Peer } from 'dynamesh'
import { nodejsListener, type HttpLogin } from 'dynamesh/http'
import { renderedEntries } from 'dynamesh/rendered'
import type { SessionHandler } from 'dynamesh/session/server'
import { Router, type Request } from 'express'
import { takersOf, tasksOf } from '../model.ts'
import type * as Built from '../page/render.tsx'

/** The page has one user's data, so no cache may keep it. */
const headers = { 'content-type': 'text/html; charset=utf-8', 'cache-control': 'private, no-store' }

export async function builtPage(peer: Peer, sessions: SessionHandler<Request>) {
  const empty = readFileSync('dist/index.html', 'utf8')
  const { render } = (await import(pathToFileURL('dist-server/render.js').href)) as typeof Built

  async function withRows(login: HttpLogin) {
    const [tasks, takers] = await Promise.all([
      renderedEntries(tasksOf(peer), login),
      renderedEntries(takersOf(peer), login)
    ])
    const app = render({ user: login.user, tasks, takers })
    return empty.replace(/(?<=<main id="app">).*(?=<\/main>)/s, () => app)
  }

  async function answer(fetchRequest: globalThis.Request, request: Request) {
    const html = await sessions
      .login(fetchRequest, request)
      .then(login => login && withRows(login))
      // oxlint-disable-next-line no-console -- This is the app server's log.
      .catch(console.error)
    // The empty page reads its rows by itself, or leads to the login.
    return new Response(html ?? empty, { headers })
  }
  return Router().get('/', nodejsListener(answer))
}

/** Serves the built page with its first rows, so that a first visit shows them before any script. */
import { existsSync, readFileSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { nodejsListener, type HttpLogin } from 'dynamesh/http'
import { renderedEntries } from 'dynamesh/rendered'
import type { AppServer } from 'dynamesh/server'
import express, { Router } from 'express'
import { namesOf, takersOf, tasksOf } from '../model.ts'
import type * as Built from '../page/render.tsx'

/** The page has one user's data, so no cache may keep it. */
const headers = { 'content-type': 'text/html; charset=utf-8', 'cache-control': 'private, no-store' }

export async function builtPage(mesh: AppServer) {
  if (!existsSync('dist')) throw new Error('The page is not built. Run "npm run build" first.')
  const empty = readFileSync('dist/index.html', 'utf8')
  const { render } = (await import(pathToFileURL('dist-server/render.js').href)) as typeof Built

  async function withRows(login: HttpLogin) {
    const [tasks, takers, names] = await Promise.all([
      renderedEntries(tasksOf(mesh.peer), login),
      renderedEntries(takersOf(mesh.peer), login),
      renderedEntries(namesOf(mesh.peer), login)
    ])
    const app = render({ user: login.user, tasks, takers, names })
    return empty.replace(/(?<=<main id="app">).*(?=<\/main>)/s, () => app)
  }

  async function answer(request: Request) {
    const html = await mesh
      .login(request)
      .then(login => login && withRows(login))
      .catch(console.error)
    // The empty page reads its rows by itself, or leads to the login.
    return new Response(html ?? empty, { headers })
  }
  return Router().get('/', nodejsListener(answer)).use(express.static('dist'))
}

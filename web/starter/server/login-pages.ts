/** The forms at `/login` and `/signup`. They need no script. */
import type { Auth } from 'better-auth'
import { fromNodeHeaders } from 'better-auth/node'
import { Router, urlencoded } from 'express'
import { sampleLinks } from './sample-login.ts'
import { isDevelopment, origin } from './settings.ts'

type Fields = Partial<Record<'name' | 'email' | 'password', unknown>>

const escaped = (text: unknown = '') =>
  String(text).replace(/[&<>"]/g, c => `&#${c.charCodeAt(0)};`)

function page(isNew: boolean, { name, email }: Fields = {}, problem?: string) {
  const title = isNew ? 'Sign up' : 'Log in'
  const nameField = `<label>Name <input name="name" value="${escaped(name)}" autocomplete="name" maxlength="40" required></label>`
  return `<!doctype html>
<html lang="en">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${title}</title>
<link rel="icon" href="/icon.svg">
<link rel="stylesheet" href="/style.css">
<main class="login card">
  <h1>${title}</h1>
  ${problem ? `<p role="alert">${escaped(problem)}</p>` : ''}
  <form method="post">
    <label>Email <input name="email" value="${escaped(email)}" type="email" autocomplete="username" required autofocus></label>
    <label>Password <input name="password" type="password" autocomplete="${isNew ? 'new' : 'current'}-password" minlength="8" required></label>
    ${isNew ? nameField : ''}
    <button>${title}</button>
  </form>
  <p>${isNew ? 'Have an account? <a href="/login">Log in</a>' : 'New here? <a href="/signup">Sign up</a>'}</p>
  ${isDevelopment ? sampleLinks : ''}
</main>`
}

export function loginPages(auth: Auth) {
  const routes = Router()
  for (const isNew of [false, true])
    routes
      .route(isNew ? '/signup' : '/login')
      .get((_request, response) => void response.send(page(isNew)))
      .post(urlencoded(), async (request, response) => {
        const { name, email, password } = (request.body ?? {}) as Fields
        const refuse = (status: number, problem = 'That has failed. Try again.') =>
          void response.status(status).send(page(isNew, { name, email }, problem))
        // Another site's form could log a visitor in to an account of its own.
        if (request.get('origin') !== origin)
          return refuse(403, `Open this app at ${origin}, or set APP_URL to its address.`)

        // Unlike `auth.api`, the handler limits the rate.
        const headers = fromNodeHeaders({ ...request.headers, 'content-type': 'application/json' })
        const body = JSON.stringify({ name, email, password })
        const url = `${origin}/api/auth/${isNew ? 'sign-up' : 'sign-in'}/email`
        const answer = await auth.handler(new Request(url, { method: 'POST', headers, body }))
        if (answer.ok)
          return response.append('set-cookie', answer.headers.getSetCookie()).redirect(303, '/')
        const { message } = (await answer.json().catch(() => ({}))) as { message?: string }
        refuse(answer.status, message)
      })
  return routes
}

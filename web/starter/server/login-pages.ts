/** The forms of the login. They need no script. */
import type { Auth } from 'better-auth'
import { submitForm } from 'dynamesh/better-auth'
import { Router, urlencoded, type Request } from 'express'
import { sampleLinks } from './sample-login.ts'
import { isDevelopment, origin } from './settings.ts'

const inputs = {
  email: ['Email', 'type="email" autocomplete="username" autofocus'],
  name: ['Name', 'autocomplete="name" maxlength="40"'],
  password: ['Password', 'type="password" autocomplete="current-password" minlength="8"'],
  newPassword: ['New password', 'type="password" autocomplete="new-password" minlength="8"']
}

interface Form {
  title: string
  fields: (keyof typeof inputs)[]
  /** Its route at Better Auth. */
  route: string
  /** What the user is told, if the form has worked and has not logged her in. */
  done?: string
}

const forms: Record<string, Form> = {
  '/login': { title: 'Log in', fields: ['email', 'password'], route: '/sign-in/email' },
  '/signup': {
    title: 'Sign up',
    fields: ['email', 'password', 'name'],
    route: '/sign-up/email',
    done: 'We have sent you a mail. Open its link to go on.'
  },
  '/forgot-password': {
    title: 'Reset your password',
    fields: ['email'],
    route: '/request-password-reset',
    done: 'If this address has an account, we have sent it a link, which works for an hour.'
  },
  '/new-password': {
    title: 'Set a new password',
    fields: ['newPassword'],
    route: '/reset-password',
    done: 'Your password is changed, and your logins have ended.'
  }
}

/** Where Better Auth's own words would not tell the user what to do. */
const problems: Record<string, string> = {
  VALIDATION_ERROR: 'Fill in all fields, and check the address.',
  INVALID_TOKEN: 'This link has expired, or has been used. Ask for a new one.',
  INVALID_ORIGIN: `Open this app at ${origin}, or set APP_URL to its address.`,
  RESET_PASSWORD_DISABLED: 'This app sends no mail yet. Ask its owner to set SMTP_URL.'
}

const escaped = (text: unknown = '') =>
  String(text).replace(/[&<>"]/g, c => `&#${c.charCodeAt(0)};`)

function page(title: string, content: string) {
  const links = ['/login', '/signup', '/forgot-password']
    .filter(path => forms[path]?.title !== title)
    .map(path => `<a href="${path}">${forms[path]?.title}</a>`)
  return `<!doctype html>
<html lang="en">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta name="referrer" content="strict-origin">
<title>${title}</title>
<link rel="icon" href="/icon.svg">
<link rel="stylesheet" href="/style.css">
<main class="login card">
  <h1>${title}</h1>
  ${content}
  <p>${links.join(' · ')}</p>
  ${isDevelopment ? sampleLinks : ''}
</main>`
}

function formPage({ title, fields }: Form, typed: Record<string, unknown> = {}, problem?: string) {
  const labels = fields.map(name => {
    // A password manager suggests a password only for a field that asks for a new one.
    const [label, attributes] =
      inputs[name === 'password' && fields.includes('name') ? 'newPassword' : name]
    const value = /password/i.test(name) ? '' : escaped(typed[name])
    return `<label>${label} <input name="${name}" value="${value}" ${attributes} required></label>`
  })
  const alert = problem ? `<p role="alert">${escaped(problem)}</p>` : ''
  return page(
    title,
    `${alert}<form method="post">${labels.join('')}<button>${title}</button></form>`
  )
}

/**
 * Confirming takes the mail's link and the password. Otherwise Eve could sign up with Ada's address,
 * and Ada's mail scanner would confirm that by opening the link.
 */
async function confirm(auth: Auth, headers: Request['headers'], fields: Record<string, unknown>) {
  const isConfirmed = await auth.api
    .verifyEmail({ query: { token: String(fields['token']) } })
    .then(
      () => true,
      () => false
    )
  if (isConfirmed) return submitForm(auth, '/sign-in/email', headers, fields)
  const answer = await submitForm(auth, '/send-verification-email', headers, fields)
  return {
    ...answer,
    problem: answer.problem ?? 'Confirm your address first. We have sent you a new link.'
  }
}

export function loginPages(auth: Auth) {
  const routes = Router()
  for (const [path, form] of Object.entries(forms))
    routes
      .route(path)
      .get((_request, response) => void response.send(formPage(form)))
      .post(urlencoded(), async ({ headers, query, body }, response) => {
        const typed = (body ?? {}) as Record<string, unknown>
        const fields = Object.fromEntries(form.fields.map(name => [name, typed[name]]))
        fields['token'] = query['token']
        let answer = await submitForm(auth, form.route, headers, fields)
        if (answer.code === 'EMAIL_NOT_VERIFIED') answer = await confirm(auth, headers, fields)
        const { status, problem, code = '', cookies } = answer
        if (problem) response.status(status).send(formPage(form, typed, problems[code] ?? problem))
        else if (cookies.length > 0) response.append('set-cookie', cookies).redirect(303, '/')
        else response.send(page(form.title, `<p>${form.done}</p>`))
      })
  return routes
}

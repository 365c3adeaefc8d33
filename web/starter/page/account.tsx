/** What a user can do with her account. It needs the network. */
import { useState } from 'react'
import type { AppSession } from '../server/rules.ts'
import { ask } from './controls.tsx'

/** Calls a route of Better Auth. */
export async function post(route: string, body = {}) {
  const headers = { 'content-type': 'application/json' }
  const response = await fetch(`/api/auth/${route}`, {
    method: 'POST',
    headers,
    body: JSON.stringify(body)
  })
  if (response.ok) return
  const { message } = (await response.json().catch(() => ({}))) as { message?: string }
  throw new Error(message ?? `The server has answered with ${response.status}.`)
}

interface Props {
  session: AppSession
  /** The login ends during the deletion, and the page must stay until its data is gone too. */
  setDeleting: (isDeleting: boolean) => void
}

export function Account({ session, setDeleting }: Props) {
  const [notice, setNotice] = useState('')
  const tell = (work: Promise<unknown>, done: string) =>
    work
      .then(
        () => done,
        (error: unknown) => (error as Error).message
      )
      .then(setNotice)

  async function deleteAccount(form: FormData) {
    const question = 'Delete your account, and the teams that have no other member, for good?'
    if (!(await ask(question, 'Delete'))) return
    setDeleting(true)
    setNotice('Deleting your account')
    const deleting = post('delete-user', { password: form.get('password') })
    await tell(
      deleting.then(() => session.signOut({ force: true })),
      'Your account is deleted.'
    )
    setDeleting(false)
  }

  return (
    <details className='account'>
      <summary>Your account</summary>
      <button onClick={() => tell(post('revoke-other-sessions'), 'Your other logins have ended.')}>
        End my other logins
      </button>
      <form action={form => void deleteAccount(form)}>
        <input
          name='password'
          type='password'
          aria-label='Your password'
          placeholder='Your password'
          autoComplete='current-password'
          required
        />
        <button>Delete my account</button>
      </form>
      <p aria-live='polite'>{notice}</p>
    </details>
  )
}

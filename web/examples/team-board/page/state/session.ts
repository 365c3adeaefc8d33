/**
 * Who is logged in, and the requests that are made for them. The browser remembers it, so that the
 * board opens offline.
 */
import type { Peer } from 'dynamesh'
import { useMemo, useSyncExternalStore } from 'react'
import { filesOf } from './files.ts'

export interface Session {
  readonly user: string
  /** The public half of the cluster's key. */
  readonly authority: string
  /**
   * True once the app server has refused the login. The user's edits stay on the device, and are
   * sent after their next login.
   */
  readonly hasEnded?: boolean
}

const storageKey = 'team-board session'
const stored = (): string | null => localStorage.getItem(storageKey)
const parsed = (text: string | null): Session | undefined =>
  text === null ? undefined : (JSON.parse(text) as Session)

export function useSession(): Session | undefined {
  const text = useSyncExternalStore(subscribe, stored)
  return useMemo(() => parsed(text), [text])
}

export async function logIn(user: string): Promise<void> {
  const { authority } = await ask<Pick<Session, 'authority'>>(user, 'PUT', `login/${user}`)
  remember({ user, authority })
}

/** Also deletes the user's data from this device. */
export async function logOut(user: string, peer: Peer): Promise<void> {
  const files = await filesOf({ peer, user })
  if ((await peer.outbox()).length > 0 || files.uploads().snapshot().unsent.length > 0)
    throw new Error('Some of your edits are not on the server. Logging out would lose them.')
  await ask(user, 'DELETE', 'login')
  await files.forget()
  await peer.forget()
  remember(undefined)
}

/** Asks the app server, as `user`. */
export async function ask<Answer>(
  user: string,
  method: string,
  route: string,
  more?: RequestInit
): Promise<Answer> {
  const headers = { 'x-user': user, 'content-type': 'application/json' }
  const response = await fetch(`/api/${route}`, { method, headers, ...more }).catch(() => undefined)
  const answer = (await response?.json().catch(() => undefined)) as { message?: string } | undefined
  if (response?.ok === true) return answer as Answer
  const session = parsed(stored())
  if (response?.status === 401 && session?.user === user) remember({ ...session, hasEnded: true })
  throw new Error(answer?.message ?? 'This needs the app server, which cannot be reached.')
}

function remember(session: Session | undefined): void {
  if (session === undefined) localStorage.removeItem(storageKey)
  else localStorage.setItem(storageKey, JSON.stringify(session))
  // The browser tells only the other tabs.
  dispatchEvent(new Event('storage'))
}

function subscribe(listener: () => void): () => void {
  addEventListener('storage', listener)
  return () => removeEventListener('storage', listener)
}

/** Finds out who is logged in, and opens that user's data in this browser. */
import { createPeer } from 'dynamesh'
import { actionsOf } from 'dynamesh/actions'
import { openFiles } from 'dynamesh/files'
import { cluster, takersOf, tasksOf } from '../model.ts'
import type { AppActions } from '../server/rules.ts'

export type Device = Awaited<ReturnType<typeof openDevice>>

const logoutIsDue = `${cluster}-logout`

export async function openDevice() {
  if (localStorage.getItem(logoutIsDue) !== null) await logOut()
  const { user, authority } = await loadSession()
  const storage = `${cluster}-${user}`
  const headers = { 'x-user': encodeURIComponent(user) }
  const peer = await createPeer({
    cluster,
    authority,
    storage,
    join: '/mesh',
    async ticket({ peerId, signal }) {
      const response = await fetch(`/api/ticket/${peerId}`, { method: 'POST', headers, signal })
      // Unsent edits stay in this browser, and are sent after the user's next login.
      if (response.status === 401) location.assign('/login')
      if (response.status === 400) throw new Error(await response.text())
      if (!response.ok) throw new Error(`The ticket route answered ${response.status}.`)
      return response.text()
    }
  })
  // An edit needs a moment to reach the disk.
  addEventListener('beforeunload', event => {
    if (peer.sync().snapshot() === 'saving') event.preventDefault()
  })
  return {
    user,
    peer,
    tasks: tasksOf(peer),
    takers: takersOf(peer),
    actions: actionsOf<AppActions>(peer, user),
    files: await openFiles({ storage, url: '/files', user, peer, headers: () => headers })
  }
}

/** Deletes the user's data from this browser. The login ends last, because delivering needs it. */
export async function signOut({ peer, actions, files }: Device) {
  const hasUnsent =
    peer.sync().snapshot() !== 'on the server' ||
    actions.live().snapshot().waiting.length > 0 ||
    files.uploads().snapshot().unsent.length > 0
  // oxlint-disable-next-line no-alert -- The browser's own dialog keeps the starter small.
  if (hasUnsent && !confirm('Some changes may not be on the server. Sign out anyway?')) return
  await files.forget({ force: hasUnsent })
  await peer.forget({ force: hasUnsent })
  localStorage.removeItem(cluster)
  localStorage.setItem(logoutIsDue, 'yes')
  await logOut()
}

/** Only the server can end the login. Until it has, the app stays shut, also at the next visit. */
async function logOut(): Promise<never> {
  document.body.textContent = 'Signed out. The login ends as soon as the server answers.'
  for (;;) {
    const response = await fetch('/logout', { redirect: 'manual' }).catch(() => undefined)
    if (response?.ok || response?.type === 'opaqueredirect') break
    await new Promise(resolve => setTimeout(resolve, 2000))
  }
  localStorage.removeItem(logoutIsDue)
  location.assign('/logout')
  return new Promise(() => {})
}

/** The browser remembers the last answer, so that the app opens offline. */
async function loadSession(): Promise<{ user: string; authority: string }> {
  const signal = AbortSignal.timeout(localStorage.getItem(cluster) === null ? 60_000 : 2000)
  const response = await fetch('/api/session', { signal }).catch(() => undefined)
  if (response?.status === 401) {
    location.assign('/login')
    return new Promise(() => {})
  }
  if (response?.ok) localStorage.setItem(cluster, await response.text())
  const session = localStorage.getItem(cluster)
  if (session === null) throw new Error('The first visit needs the server.')
  return JSON.parse(session) as { user: string; authority: string }
}

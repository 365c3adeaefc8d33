/**
 * How the app uses the library, in the page and on its server. These are the calls of 0.3.0, as the
 * starter and the guides of that release make them.
 */
import { actionGrants, actionsOf } from '../../../src/entry/actions.ts'
import type { Files, FilesOptions } from '../../../src/entry/files.ts'
import {
  isStoreError,
  type Live,
  type Peer,
  type PeerOptions,
  type SyncState
} from '../../../src/entry/public.ts'
import { live } from '../../../src/support/live.ts'
import type { GuardedCluster } from '../scenarios/authority.ts'
import { cluster } from './model.ts'
import type { Login } from './site.ts'

/** What a page has in place of a browser's. */
export interface Platform {
  createPeer(options: PeerOptions): Promise<Peer>
  openFiles(options: FilesOptions): Promise<Files>
  showLogin(): void
}

/** Refused work, as the page lists it. */
export interface Problem {
  readonly code: string
  /** The values of a write, or the input of an action. */
  readonly bytes: readonly Uint8Array[]
  readonly path?: string
  retry(): Promise<unknown>
  discard(): Promise<unknown>
}

/** How much a sign-out would lose. Text counts among the writes. */
export type Warning = Readonly<Record<'write' | 'action' | 'file', number>>

export interface App {
  readonly user: string
  readonly peer: Peer
  readonly files: Files
  readonly state: Live<SyncState>
  readonly problems: Live<readonly Problem[]>
  send(input: { token: string }, waitsForFiles: boolean): Promise<unknown>
  signOut(confirm: (warning: Warning) => Promise<boolean>): Promise<'completed' | 'cancelled'>
}

export interface AppServer {
  handle(request: Request): Promise<Response>
  renew(user: string): Promise<unknown>
}

export async function openApp(platform: Platform): Promise<App | undefined> {
  if (localStorage.getItem('logout') !== null) await logOut()
  const signal = AbortSignal.timeout(localStorage.getItem(cluster) === null ? 60_000 : 2000)
  const response = await fetch('/api/session', { signal }).catch(() => undefined)
  if (response?.status === 401) {
    platform.showLogin()
    return undefined
  }
  if (response?.ok) localStorage.setItem(cluster, await response.text())
  const user = localStorage.getItem(cluster)
  if (user === null) throw new Error('The first visit needs the server.')
  const [storage, headers] = [`${cluster}-${user}`, { 'x-user': user }]
  const peer = await platform.createPeer({
    cluster,
    storage,
    async ticket({ peerId, signal }) {
      const response = await fetch(`/api/ticket/${peerId}`, { method: 'POST', headers, signal })
      if (response.status === 401) platform.showLogin()
      if (!response.ok) throw new Error(`The ticket route answered ${response.status}.`)
      return response.text()
    }
  })
  const actions = actionsOf(peer, user)
  const files = await platform.openFiles({
    storage,
    url: '/files',
    user,
    peer,
    headers: () => headers
  })
  const problems = (): readonly Problem[] => [
    ...peer
      .refused()
      .snapshot()
      .map(write => ({
        code: write.error.code,
        bytes: write.values.filter(value => value !== undefined),
        retry: () => write.retry(),
        discard: () => write.discard()
      })),
    ...actions
      .live()
      .snapshot()
      .refused.map(({ id, code, name, input }) => ({
        code,
        bytes: [Buffer.from(JSON.stringify(input))],
        retry: () => Promise.all([actions.dismiss(id), actions.send(name, input)]),
        discard: () => actions.dismiss(id)
      })),
    ...files
      .uploads()
      .snapshot()
      .unsent.flatMap(file =>
        file.refusal === undefined
          ? []
          : {
              code: file.refusal.code,
              bytes: [],
              path: file.path,
              retry: () => files.retry(file),
              discard: () => files.discard(file)
            }
      )
  ]
  const follow = (set: (now: readonly Problem[]) => void): void => {
    for (const source of [peer.refused(), actions.live(), files.uploads()])
      source.subscribe(() => set(problems()))
  }
  const forget = async (force: boolean): Promise<void> => {
    await files.forget({ force }).catch((error: unknown) => {
      if (!isStoreError(error) || error.code !== 'ERR_CLOSED') throw error
    })
    await peer.forget({ force })
  }
  return {
    user,
    peer,
    files,
    state: actions.sync(),
    problems: live(problems(), follow, problems),
    send: input => actions.send('submit', input),
    async signOut(confirm) {
      try {
        await forget(false)
      } catch (error) {
        if (!isStoreError(error) || error.code !== 'ERR_UNSENT_WRITES') throw error
        const { keys = 0, files = 0 } = error.details as Record<string, number>
        if (!(await confirm({ write: keys, action: keys, file: files }))) return 'cancelled'
        await forget(true)
      }
      localStorage.removeItem(cluster)
      localStorage.setItem('logout', 'due')
      return 'completed'
    }
  }
}

async function logOut(): Promise<void> {
  while ((await fetch('/logout').catch(() => undefined))?.ok !== true)
    await new Promise(resolve => setTimeout(resolve, 2000))
  localStorage.removeItem('logout')
}

/** The app's own table of each user's devices. */
const tables = new WeakMap<object, Map<string, string>>()

export function serveApp(
  peer: Peer,
  signer: GuardedCluster,
  loginOf: (request: Request) => Login | undefined,
  endLogin: (request: Request) => void
): AppServer {
  const userOfPeer = tables.get(signer) ?? new Map<string, string>()
  tables.set(signer, userOfPeer)
  return {
    async handle(request) {
      const [, route, name, peerId = ''] = new URL(request.url).pathname.split('/')
      const login = loginOf(request)
      if (route === 'logout') {
        endLogin(request)
        return new Response()
      }
      if (login !== undefined && name === 'session') return new Response(login.user)
      if (login?.user !== request.headers.get('x-user')) return new Response(null, { status: 401 })
      userOfPeer.set(peerId, login.user)
      return new Response(
        signer.ticket({ peerId, grants: [...login.grants, ...actionGrants(login.user, peerId)] })
      )
    },
    renew: user =>
      Promise.all(
        [...userOfPeer]
          .filter(([, of]) => of === user)
          .map(([peerId]) => peer.expireTickets(peerId))
      )
  }
}

/** The app's web site: its logins, its routes, and the real handler for files on a real folder. */
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { SessionHandler } from '../../../src/bindings/session/handler.ts'
import { filesHandler, folderStorage } from '../../../src/entry/files-server.ts'
import { isStoreError, type TicketGrant } from '../../../src/entry/public.ts'
import { serveApp } from './app.ts'
import type { Ledger, Work } from './ledger.ts'
import { fileBytesMax, grantsWithout } from './model.ts'
import type { Scene } from './scene.ts'
import type { Servers } from './servers.ts'

export interface Login {
  readonly user: string
  readonly grants: readonly TicketGrant[]
}

const renewsWithinMs = 6000

/** What a site answers to somebody without a login. Most leave that to the handlers. */
const guards: readonly (() => Response | undefined)[] = [
  () => undefined,
  () => undefined,
  () => new Response('Forbidden', { status: 403 }),
  () =>
    Object.defineProperties(new Response('Log in', { headers: { 'content-type': 'text/html' } }), {
      redirected: { value: true },
      url: { value: 'https://app.example/login' }
    })
]

export class Site {
  /** The user of each cookie that is valid. */
  readonly logins = new Map<string, string>()
  /** The cookies whose login a page has ended. */
  readonly loggedOut = new Set<string>()
  /** What each user may not write at present. */
  readonly withheld = new Map<string, readonly string[]>()
  /** The peers whose only tickets a restore has taken from the handler's list. `renew` misses them. */
  readonly unlistedPeers = new Set<string>()
  readonly #listedAtMs = new Map<string, number>()
  readonly #scene: Scene
  readonly #ledger: Ledger
  readonly #servers: Servers
  readonly #folder = mkdtempSync(join(tmpdir(), 'dynamesh-day-'))
  readonly #uploads = join(this.#folder, 'uploads')
  readonly #apps = new WeakMap<object, SessionHandler>()
  readonly #deletedPaths = new Set<string>()
  readonly #renewedAtMs = new Map<string, number>()
  readonly #guard: () => Response | undefined
  #files: (request: Request) => Promise<Response>

  constructor(scene: Scene, ledger: Ledger, servers: Servers) {
    this.#scene = scene
    this.#ledger = ledger
    this.#servers = servers
    this.#guard = scene.pick(guards)
    mkdirSync(this.#uploads)
    this.#files = this.#filesHandler()
    servers.onBackEnd = process =>
      void this.#apps.set(process, serveApp(process.peer, scene.stage.cluster, this.#loginOf))
  }

  get #app(): SessionHandler | undefined {
    const { backEnd } = this.#servers
    return backEnd && this.#apps.get(backEnd)
  }

  async answer(request: Request): Promise<Response> {
    const app = this.#app
    if (app === undefined) return new Response('Bad gateway', { status: 502 })
    const { pathname, search } = new URL(request.url)
    if (pathname === '/logout') return this.#logOut(request)
    const guarded = this.#loginOf(request) === undefined ? this.#guard() : undefined
    if (guarded !== undefined) return guarded
    if (!pathname.startsWith('/files/')) return this.#noteTicket(pathname, await app(request))
    const answer = async (): Promise<readonly [Response, ArrayBuffer]> => {
      const response = await this.#files(request)
      return [response, await response.arrayBuffer()]
    }
    const [response, body] = await this.#scene.outside(answer, act => act())
    if (request.method === 'DELETE' && search === '' && response.ok)
      this.#deletedPaths.add(pathname)
    this.noteArrivals()
    return new Response(body.byteLength === 0 ? null : body, response)
  }

  noteArrivals(): void {
    for (const work of this.#ledger.all)
      if (work.kind === 'file' && this.#ledger.isAtRisk(work) && this.has(work))
        this.#ledger.arrived(work)
  }

  /** The mark of a delete wins over the bytes of its file. */
  has({ path, deletes }: Work): boolean {
    if (path === undefined) return false
    const isDeleted = existsSync(join(this.#uploads, '.deleted', path))
    const hasBytes = existsSync(join(this.#uploads, path))
    if (deletes === undefined) return hasBytes && !isDeleted
    // A file that was never stored needs no mark.
    return isDeleted || (!hasBytes && this.#deletedPaths.has(`/files/${path}`))
  }

  /** Tells the user's devices to fetch new tickets. The app tries that until it has succeeded. */
  renew(user: string): void {
    let isRenewed = false
    this.#renewedAtMs.set(user, this.#scene.nowMs)
    this.#app?.renew(user).then(
      () => (isRenewed = true),
      (error: unknown) =>
        this.#scene.count(`failed renewal: ${isStoreError(error) ? error.code : String(error)}`)
    )
    this.#scene.after(renewsWithinMs, () => isRenewed || this.renew(user))
  }

  /** The servers are put back to a backup of that time. */
  unlistPeers(sinceMs: number): void {
    for (const [peerId, atMs] of this.#listedAtMs)
      if (atMs >= sinceMs && this.#listedAtMs.delete(peerId)) this.unlistedPeers.add(peerId)
  }

  /** A restore forgets that tickets were ended, so the operator ends them again. */
  renewAgain(sinceMs: number): void {
    for (const [user, atMs] of this.#renewedAtMs)
      if (atMs >= sinceMs - renewsWithinMs) this.renew(user)
  }

  /** Copies the folder of uploads. Returns the function that puts it back. */
  backUp(): () => void {
    const copy = mkdtempSync(join(this.#folder, 'backup-'))
    cpSync(this.#uploads, copy, { recursive: true })
    const rollBack = this.#ledger.backUp(({ kind }) => kind === 'file')
    return () => {
      rmSync(this.#uploads, { recursive: true })
      cpSync(copy, this.#uploads, { recursive: true })
      this.#files = this.#filesHandler()
      rollBack()
    }
  }

  remove(): void {
    rmSync(this.#folder, { recursive: true, force: true })
  }

  readonly #loginOf = ({ headers }: Request): Login | undefined => {
    const user = this.logins.get(headers.get('cookie') ?? '')
    return user === undefined
      ? undefined
      : { user, grants: grantsWithout(this.withheld.get(user) ?? []) }
  }

  #noteTicket(pathname: string, response: Response): Response {
    const peerId = pathname.split('/tickets/')[1]
    if (peerId === undefined || !response.ok) return response
    if (!this.#listedAtMs.has(peerId)) this.#listedAtMs.set(peerId, this.#scene.nowMs)
    this.unlistedPeers.delete(peerId)
    return response
  }

  #logOut({ headers }: Request): Response {
    const cookie = headers.get('cookie') ?? ''
    this.logins.delete(cookie)
    this.loggedOut.add(cookie)
    return new Response(null, { status: 204 })
  }

  #filesHandler(): (request: Request) => Promise<Response> {
    return filesHandler({
      path: '/files',
      storage: folderStorage(this.#uploads),
      fileBytesMax,
      login: request => this.#app?.login(request),
      onError: error => this.#scene.found('BROKE', `the handler for files: ${String(error)}`)
    })
  }
}

/** The app's web site: its logins, its routes, and the real handler for files on a real folder. */
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import type { SessionHandler } from '../../../../src/app/session/handler.ts'
import {
  filesHandler,
  folderStorage,
  type FilesHandler
} from '../../../../src/entry/files-server.ts'
import { isStoreError, type TicketGrant } from '../../../../src/entry/public.ts'
import { serveTeams, type TeamServer } from '../../../../src/entry/teams-server.ts'
import { newFolder } from '../../../setup/folders.ts'
import type { Process } from '../rules/stage.ts'
import { serveApp } from './app.ts'
import type { World } from './device.ts'
import type { Ledger, Work } from './ledger.ts'
import { fileBytesMax, grantsWithout } from './model.ts'
import { models } from './orders/model.ts'
import type { Referee } from './orders/referee.ts'
import type { Scene } from './scene.ts'
import type { Servers } from './servers.ts'
import { rules } from './teams/model.ts'
import type { Rights } from './teams/rights.ts'
import type { Traffic } from './teams/traffic.ts'

export interface Login {
  readonly user: string
  readonly grants: readonly TicketGrant[]
}

const renewsWithinMs = 6000
const boxTicketMs = 20_000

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
  /** When the files were last restored without the servers. */
  restoredAloneAtMs = -1
  readonly #listedAtMs = new Map<string, number>()
  readonly #scene: Scene
  readonly #ledger: Ledger
  readonly #servers: Servers
  readonly #rights: Rights
  readonly #traffic: Traffic
  readonly #referee: Referee
  readonly #folder = newFolder('day')
  readonly #uploads = join(this.#folder, 'uploads')
  readonly #apps = new WeakMap<object, SessionHandler>()
  readonly #teams = new WeakMap<object, TeamServer<typeof rules>>()
  readonly #fileLogins = new WeakMap<Request, ReturnType<SessionHandler['login']>>()
  readonly #deletedPaths = new Set<string>()
  readonly #renewedAtMs = new Map<string, number>()
  readonly #guard: () => Response | undefined
  #files: FilesHandler

  constructor({
    scene,
    ledger,
    servers,
    rights,
    traffic,
    referee
  }: Omit<World, 'site' | 'devices' | 'links'>) {
    this.#referee = referee
    this.#rights = rights
    this.#traffic = traffic
    this.#scene = scene
    this.#ledger = ledger
    this.#servers = servers
    this.#guard = scene.pick(guards)
    mkdirSync(this.#uploads)
    this.#files = this.#filesHandler()
    servers.onBackEnd = process => {
      const app = serveApp(
        process.peer,
        scene.stage.cluster,
        request => this.#loginOf(request, process),
        scene.hasBox ? boxTicketMs : undefined
      )
      this.#apps.set(process, app)
      return scene.hasTeams ? this.#serveTeams(process, app).actions : {}
    }
  }

  /** The teams of the back end that takes requests now. */
  get teams(): TeamServer<typeof rules> | undefined {
    const { backEnd } = this.#servers
    return backEnd && this.#teams.get(backEnd)
  }

  teamsAt(backEnd: Process): TeamServer<typeof rules> | undefined {
    return this.#teams.get(backEnd)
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
    const [user, askedAtMs] = [this.#userOf(request), this.#scene.nowMs]
    const guarded = user === undefined ? this.#guard() : undefined
    if (guarded !== undefined) return guarded
    if (!pathname.startsWith('/files/')) return this.#noteTicket(pathname, await app(request))
    // A login with teams asks the servers, which stand still while the handler works on its folder.
    if (this.#scene.hasTeams) {
      const login = app.login(request)
      this.#fileLogins.set(request, login)
      await login.catch(() => undefined)
      if (app !== this.#app) return new Response('Bad gateway', { status: 502 })
    }
    const answer = async (): Promise<readonly [Response, ArrayBuffer]> => {
      const response = await this.#files(request)
      return [response, await response.arrayBuffer()]
    }
    const [response, body] = await this.#scene.outside(answer, act => act())
    if (request.method === 'DELETE' && search === '' && response.ok)
      this.#deletedPaths.add(pathname)
    if (user !== undefined) this.#traffic.answered(user, request, response, askedAtMs)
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

  #userOf({ headers }: Request): string | undefined {
    return this.logins.get(headers.get('cookie') ?? '')
  }

  async #loginOf(request: Request, process: Process): Promise<Login | undefined> {
    const [user, teams] = [this.#userOf(request), this.#teams.get(process)]
    if (user === undefined) return undefined
    const own = grantsWithout(this.withheld.get(user) ?? [])
    if (teams === undefined) return { user, grants: own }
    const gives = this.#rights.asksGeneration(user)
    const grants = await teams.grantsOf(user, own)
    // The grants for founding end in the middle of a team's id.
    const [, generation = ''] = /"@team:\w{19}(\w+)\\\\"/.exec(JSON.stringify(grants)) ?? []
    if (generation === '') this.#scene.count('team event: a login without grants for founding')
    else gives(Number.parseInt(generation, 36))
    return { user, grants }
  }

  #serveTeams(process: Process, { renew }: SessionHandler): TeamServer<typeof rules> {
    const scene = this.#scene
    const served: typeof rules = scene.hasRules ? (models[this.#referee.version] as never) : rules
    const teams = serveTeams(process.peer, served, {
      renew,
      files: {
        deleteGroup: async (group, options) =>
          process.isOver() ||
          scene.outside(
            () => this.#files.deleteGroup(group, options),
            act => act()
          )
      },
      onError: error => {
        if (process.isOver()) teams.stop()
        else if (isStoreError(error)) scene.count(`failed erasing: ${error.code}`)
        else scene.found('BROKE', `erasing: ${String(error)}`)
      }
    })
    this.#teams.set(process, teams)
    return teams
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

  #filesHandler(): FilesHandler {
    return filesHandler({
      path: '/files',
      storage: folderStorage(this.#uploads),
      fileBytesMax,
      mayDelete: this.#scene.hasTeams ? 'writers' : 'owner',
      login: request => this.#fileLogins.get(request) ?? this.#app?.login(request),
      onError: error => this.#scene.found('BROKE', `the handler for files: ${String(error)}`)
    })
  }
}

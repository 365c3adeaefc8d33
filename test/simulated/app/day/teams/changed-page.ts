/** A page that its user has changed. It keeps an old ticket, and makes none of the library's checks. */
import { userHeader } from '../../../../../src/app/session/user-header.ts'
import { logOf } from '../../../../../src/dynamo/core/log-name.ts'
import type { PeerId } from '../../../../../src/dynamo/core/identifiers.ts'
import { itemKey, listPrefix } from '../../../../../src/dynamo/core/ring/two-part-key.ts'
import { nothingSeen } from '../../../../../src/dynamo/core/versions/record.ts'
import type { Message, MessageOf } from '../../../../../src/dynamo/protocol/wire/messages.ts'
import { utf8 } from '../../../../../src/store/support/text.ts'
import { bytesOf } from '../../../../setup/dynamo/message-arbitraries.ts'
import { authority, idOf } from '../../../authority.ts'
import type { World } from '../device.ts'
import { forgery } from '../orders/forgeries.ts'
import { collections, users } from './model.ts'

const triesEveryMs = 500

export class ChangedPage {
  /** Once this is set, the page never asks for another ticket. */
  keepsTicket = false
  readonly #world: World
  readonly #user: string
  readonly #peer: PeerId
  #ticket: string | undefined
  #requests = 0

  constructor(world: World, user: string) {
    const { scene, site, traffic } = world
    this.#world = world
    this.#user = user
    site.logins.set('login=changed', user)
    const ticket = async (): Promise<string> => (this.#ticket ??= await this.#fetchTicket())
    const profile = { durable: false, isEntrance: false, entry: { authority, ticket } }
    this.#peer = scene.stage.cluster.add(profile, undefined, idOf('changed'))
    traffic.users.set(this.#peer, user)
    this.#goOn()
  }

  stop(): void {
    this.#world.scene.stage.cluster.crash(this.#peer)
  }

  #goOn(): void {
    const { scene, rights } = this.#world
    const host = scene.stage.cluster.peer(this.#peer)
    if (host.run === undefined) return
    scene.after(triesEveryMs, () => this.#goOn())
    if (scene.oneIn(12) && !this.keepsTicket) {
      this.#ticket = undefined
      host.run.call(peer => peer.renewTicket()).catch(() => undefined)
    }
    for (const team of rights.teams) if (scene.oneIn(2)) this.#tryIn(team)
    if (scene.oneIn(6)) scene.watch(this.#tryFile())
  }

  /** It writes only where no page looks, so that what it may write disturbs no other check. */
  #tryIn(team: string): void {
    const { scene, traffic } = this.#world
    const { cluster } = scene.stage
    const servers = [...cluster.network.connectionsOf(this.#peer)]
    if (servers.length === 0) return scene.count('changed page: is shut out')
    const group = (name: string): string => `${name}:${team.replace(':', '\\:')}`
    const scraps = utf8(`${group(scene.pick(collections))}:scraps`)
    const entry = itemKey(scraps, utf8(`scrap~${scene.pick(users)}`))
    const [server, id] = [scene.pick(servers), 1_000_000 + this.#requests++]
    const put = (key: Uint8Array): MessageOf<'forward-put'> => ({
      type: 'forward-put',
      isConditional: false,
      more: [],
      patienceMs: 0,
      isHedge: false,
      timeToExceed: 0,
      arriveByMs: 0,
      id,
      key,
      seen: nothingSeen,
      value: utf8('{}'),
      request: cluster.nextRequest(this.#peer),
      w: 1,
      sloppy: false,
      timeoutMs: 1000,
      isUpdate: false,
      expiresAtMs: 0,
      madeAtMs: 0,
      series: [],
      author: undefined,
      turn: undefined,
      after: []
    })
    const read = (name: string = scene.pick([...collections, '@team'])): Message => ({
      type: 'fetch-range',
      id,
      list: listPrefix(utf8(group(name))),
      from: undefined,
      before: undefined,
      limit: 1,
      isBackwards: false,
      isDigest: false,
      items: []
    })
    const tries = {
      'reads a list': read,
      'writes an entry': () => put(entry),
      'edits a text': () => put(itemKey(logOf(entry), utf8(`${id}~${this.#user}`)))
    }
    const [what, make] = this.keepsTicket
      ? ['reads the members', () => read('@team')]
      : scene.pick(Object.entries(tries))
    // A forgery is refused under any ticket, so it cannot show that a kept ticket still counts.
    const forged =
      scene.hasRules && !this.keepsTicket ? forgery(this.#world, this.#peer) : undefined
    const message = forged === undefined ? make() : { ...put(forged.key), ...forged }
    if (forged === undefined) scene.count(`changed page: ${what}`)
    traffic.sent(this.#peer, server, message)
    cluster.peer(server).frame(this.#peer, bytesOf(message))
  }

  async #tryFile(): Promise<void> {
    const { scene, ledger } = this.#world
    const files = ledger.all.filter(work => work.team && work.reference && !ledger.isAtRisk(work))
    if (files.length === 0 || scene.isEnding) return
    const [file, method] = [scene.pick(files), scene.pick(['GET', 'GET', 'DELETE'])]
    scene.count(`changed page: tries a ${method} of a file`)
    const { ok } = await this.#ask(method, `/files/${file.path}`)
    if (ok && method === 'DELETE') file.isGivenUp = true
  }

  async #fetchTicket(): Promise<string> {
    const response = await this.#ask('POST', `/api/mesh/tickets/${idOf('changed')}`)
    if (!response.ok) throw new Error(`The site answers ${response.status}.`)
    return ((await response.json()) as { ticket: string }).ticket
  }

  #ask(method: string, path: string): Promise<Response> {
    const headers = { cookie: 'login=changed', [userHeader]: this.#user }
    return this.#world.site.answer(new Request(`https://app.example${path}`, { method, headers }))
  }
}

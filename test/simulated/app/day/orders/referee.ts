/**
 * Judges what the servers store and refuse, by what the users have done. It asks nothing of the
 * library's own check.
 */
import type { PeerId } from '../../../../../src/dynamo/core/identifiers.ts'
import type { WholeRecord } from '../../../../../src/dynamo/core/versions/record.ts'
import { isWhole } from '../../../../../src/dynamo/core/versions/record-values.ts'
import {
  decodeRow,
  keyOfRow,
  prefixes
} from '../../../../../src/dynamo/protocol/machine/storage-layout.ts'
import type { Message } from '../../../../../src/dynamo/protocol/wire/messages.ts'
import type { Peer } from '../../../../../src/entry/public.ts'
import { tokensIn, type Ledger, type Work } from '../ledger.ts'
import type { Scene } from '../scene.ts'
import { textOf, type Role } from '../teams/model.ts'
import type { Rights } from '../teams/rights.ts'
import { fixedId, isScrap, order, orderIdOf, team, type Order, type Version } from './model.ts'

export type EditKind = 'add' | 'report' | 'assign' | 'tag' | 'revise' | 'delete'

/** An edit that the role of its page allows, for the order as the page has it. */
export interface Edit {
  readonly work: Work
  readonly id: string
  readonly peer: string
  readonly role: Role
  readonly kind: EditKind
  readonly isPut: boolean
  /** The tokens in the value that it was made to. */
  base: readonly string[]
  /** The fields that it has set. */
  written?: Partial<Order>
}

interface Request {
  readonly id: string
  readonly tokens: readonly string[]
  /** The edits of that order which no server had when the request left. */
  readonly missing: readonly Edit[]
}

interface Rebase {
  readonly peer: string
  readonly id: string
  readonly atMs: number
  /** The writer's own work, as far as it was not listed as refused already. */
  readonly works: readonly Work[]
  readonly finding: string
}

/** A server that is cut off learns of a new role this much later. */
const roleLagMs = 15_000
/** A write that leaves so soon after a ticket may overtake it. */
const ticketLagMs = 1000

const isLost = ({ work }: Edit): boolean => work.rolledBackAtMs !== undefined

export class Referee {
  /** The newest version of the app that is out. */
  version: Version = 1
  /** What a server has last stored of each order. */
  readonly records = new Map<string, WholeRecord>()
  /** The role that the back end has last given to each user. */
  readonly lastRoles = new Map<string, { readonly role: Role; readonly atMs: number }>()
  readonly #scene: Scene
  readonly #ledger: Ledger
  readonly #rights: Rights
  readonly #edits: Edit[] = []
  readonly #forbidden: string[] = []
  readonly #requests = new Map<string, Request>()
  /** When each peer has last sent its ticket. */
  readonly #ticketsAtMs = new Map<string, number>()
  /** Refusals by an earlier ticket. The device must send such a write again. */
  readonly #toRepeat = new Set<Request & { readonly peer: string; readonly finding: string }>()
  /** Refusals for the lost edits that a write carries. Its device must rebase it, and not list it. */
  readonly #toRebase = new Set<Rebase>()

  constructor(scene: Scene, ledger: Ledger, rights: Rights) {
    this.#scene = scene
    this.#ledger = ledger
    this.#rights = rights
  }

  begins(edit: Edit): void {
    this.#edits.push(edit)
  }

  /** The token for a write that the rules forbid. */
  forbids(what: string): string {
    return `<forbidden ${this.#forbidden.push(what) - 1}>`
  }

  /** A server has this on its disk. */
  stored(storageKey: Uint8Array, bytes: Uint8Array): void {
    const [, at] = /<forbidden (\d+)>/.exec(textOf(bytes)) ?? []
    if (at !== undefined)
      this.#scene.found('LET-IN', `a server has stored this: ${this.#forbidden[Number(at)]}`)
    const id = storageKey[0] === prefixes.row[0] ? orderIdOf(keyOfRow(storageKey)) : undefined
    if (id === undefined) return
    const { record } = decodeRow(bytes)
    this.#scene.count('rules checked: a stored order')
    if (isWhole(record)) this.records.set(id, record)
    if (id === fixedId && record.siblings.some(({ value }) => value === undefined))
      this.#scene.found('LET-IN', 'a server has stored the delete of a started order')
  }

  sent(from: PeerId, to: PeerId, message: Message): void {
    if (message.type === 'tickets') this.#ticketsAtMs.set(from, this.#scene.nowMs)
    if (message.type === 'forward-put') {
      const id = orderIdOf(message.key)
      const edits = this.#edits.filter(edit => edit.id === id)
      if (id === undefined || edits.every(({ peer }) => peer !== from)) return
      const tokens = message.value === undefined ? [] : tokensIn(message.value)
      // A later edit may have replaced the write, and then has its tokens.
      for (const open of this.#toRepeat)
        if (open.peer === from && open.id === id && open.tokens.every(one => tokens.includes(one)))
          this.#toRepeat.delete(open)
      for (const open of this.#toRebase)
        if (open.peer === from && open.id === id) this.#mustNotBeListed(open)
      const missing = edits.filter(({ work }) => this.#ledger.isAtRisk(work))
      this.#requests.set(`${from} ${to} ${message.id}`, { id, tokens, missing })
    }
    if (message.type !== 'put-result') return
    const request = this.#requests.get(`${to} ${from} ${message.id}`)
    if (request === undefined) return
    this.#scene.count(`answer to an order's edit: ${message.status}`)
    if (message.status === 'rejected')
      this.#refused(to, request, textOf(message.reason ?? new Uint8Array()))
  }

  /** A call has failed with `ERR_REJECTED`. A server's refusal was judged when it was sent. */
  callRefused({ work, role, kind }: Edit, reason: string): void {
    if (/^The (server has|owners have) refused|^The batch (was not|may be) stored/.test(reason))
      return
    this.#scene.found('TURNED-AWAY', `a page refuses ${work.token} (${kind}, ${role}): ${reason}`)
  }

  dayEnds(): void {
    for (const { finding } of this.#toRepeat) this.#scene.found('TURNED-AWAY', finding)
    for (const open of this.#toRebase) this.#mustNotBeListed(open)
  }

  /** Each text that an order has taken is shown, is a conflict, or was replaced by its reader. */
  async checkConflicts(peer: Peer): Promise<void> {
    const { entries } = await peer.collection('orders', { of: order }).in(team).entries()
    for (const { id, value, conflicts } of entries.filter(each => !isScrap(each.id)))
      for (const field of ['notes', 'address'] as const) {
        const losers = conflicts?.[field]?.map(each => each.value) ?? []
        const edits = this.#edits.filter(
          edit => edit.id === id && edit.written?.[field] && edit.work.token in value.marks
        )
        for (const { work, written } of edits) {
          const text = written?.[field] as string
          if (losers.includes(text)) this.#scene.count('conflicts checked: a text that has lost')
          else if (text !== value[field] && !edits.some(({ base }) => base.includes(work.token)))
            this.#scene.found('OVERWRITTEN', `the ${field} of ${work.token} in ${id} is gone`)
        }
      }
  }

  #mustNotBeListed(open: Rebase): void {
    this.#toRebase.delete(open)
    this.#scene.count('rules checked: a write that carries lost edits')
    if (open.works.some(({ listedUntilMs = -1 }) => listedUntilMs >= open.atMs))
      this.#scene.found('TURNED-AWAY', open.finding)
  }

  #refused(peer: string, request: Request, reason: string): void {
    const { id, tokens, missing } = request
    const isOwn = ({ peer: by, work, kind }: Edit): boolean =>
      by === peer && (tokens.length === 0 ? kind === 'delete' : tokens.includes(work.token))
    // The edits of a spare copy may have come back already, inside a teammate's write.
    const own = missing.some(isOwn)
      ? missing.filter(isOwn)
      : this.#edits.filter(edit => edit.id === id && isOwn(edit) && this.#ledger.restoredAtMs >= 0)
    const what = own.map(({ work, kind, role }) => `${work.token} (${kind}, ${role})`).join(' ')
    this.#scene.note('', `a server refuses ${what} of ${id}: ${reason}`)
    const cause = this.#causeOf(peer, own, request)
    const finding = `a server refuses ${what} of ${id}: ${reason}`
    if (cause !== undefined) this.#scene.count(cause)
    else if (missing.some(isLost)) {
      const works = own.map(({ work }) => work).filter(work => work.listedUntilMs !== Infinity)
      this.#toRebase.add({ peer, id, atMs: this.#scene.nowMs, works, finding })
    } else if (this.#scene.nowMs - (this.#ticketsAtMs.get(peer) ?? -Infinity) < ticketLagMs)
      this.#toRepeat.add({ ...request, peer, finding })
    else this.#scene.found('TURNED-AWAY', finding)
  }

  /** Why the rules may forbid at the server what they have allowed in the page. */
  #causeOf(peer: string, own: readonly Edit[], request: Request): string | undefined {
    const [first] = own
    if (first === undefined) return undefined
    const held = this.#rights.rolesSince(
      team,
      first.work.account.user,
      this.#scene.nowMs - roleLagMs
    )
    if (held.every(role => role === 'admin')) return undefined
    const all = this.#edits.filter(({ id }) => id === request.id)
    const unseen = all.filter(
      edit => !own.includes(edit) && own.some(({ base }) => !base.includes(edit.work.token))
    )
    const last = this.lastRoles.get(first.work.account.user)
    const isOfLastRole = ({ role, work }: Edit): boolean =>
      role === last?.role && work.begunAtMs > last.atMs && this.#ledger.restoredAtMs < 0
    if (
      own.some(
        edit =>
          !isOfLastRole(edit) && [...held, last?.role ?? edit.role].some(role => role !== edit.role)
      )
    )
      return 'rightly refused: the user has another role'
    if (all.some(edit => edit.kind === 'delete' && !own.includes(edit)))
      return 'rightly refused: the order was deleted'
    if (first.role === 'member' && unseen.some(({ kind, isPut }) => kind === 'assign' || isPut))
      return 'rightly refused: the order has another technician'
    if (unseen.length > 0 && own.some(({ kind, isPut }) => isPut || kind === 'delete'))
      return 'rightly refused: a put or a delete of an order that has changed'
    const lost = request.missing.filter(edit => edit.peer !== peer && isLost(edit))
    return lostPreconditionOf(own, lost)
  }
}

/** Why even the writer's own change needs one of these lost edits of others. */
function lostPreconditionOf(own: readonly Edit[], lost: readonly Edit[]): string | undefined {
  const has = (edits: readonly Edit[], kind: EditKind): boolean =>
    edits.some(edit => edit.kind === kind)
  if (has(lost, 'add')) return 'rightly refused: a restore has taken the order'
  if (own[0]?.role === 'member' && lost.some(({ kind, isPut }) => kind === 'assign' || isPut))
    return 'rightly refused: the order has another technician'
  if (has(own, 'delete') && lost.length > 0)
    return 'rightly refused: a put or a delete of an order that has changed'
  return has(own, 'tag') && lost.some(({ kind, isPut }) => kind === 'tag' || isPut)
    ? 'rightly refused: a restore has taken the tag that it removes'
    : undefined
}

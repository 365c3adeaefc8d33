/**
 * This peer's ticket in a cluster with an authority. It is fetched at the start and when half of its time is left. The last one is stored,
 * so a peer that starts offline knows its role and grants.
 */
import { StoreError } from '../../core/errors.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { grantsList, keepsReading, type Grant, type Right } from '../../core/members/grants.ts'
import { checkTicket, type TicketTerms } from '../../core/members/ticket.ts'
import type { Storage, StorageOperation } from '../../ports/storage.ts'
import { allowsKey } from '../../protocol/access/client-requests.ts'
import { metaKey } from '../../protocol/machine/storage-layout.ts'
import type { CheckedPeerOptions } from '../input/options.ts'
import type { Platform } from '../runtime/platform.ts'
import { reasonOf, textOf, utf8 } from '../runtime/text.ts'
import type { TicketInfo } from '../api/access.ts'
import { lastRunKey } from '../disk/last-run-key.ts'
import { parseTicketText, ticketText, type TicketParts } from './ticket-text.ts'
import { atMost } from '../runtime/wait.ts'

const ticketKey = metaKey('ticket')
/** How long a start with a stored ticket waits for a fresh one, the longest fetch, the pauses before a retry, and the longest sleep. */
const ticketMs = { start: 500, fetch: 30_000, retry: 500, retryMax: 30_000, sleep: 86_400_000 } as const

/** Without a ticket, a device refuses nothing by itself. */
const everything = { prefix: new Uint8Array(), read: true, write: true }

interface HeldTicket extends TicketParts {
  readonly terms: TicketTerms
}

interface Listener {
  /** `readsLess` is true if the ticket lacks a right to read that the one before had. */
  renewed(ticket: Uint8Array, readsLess: boolean): void
  failed(error: StoreError): void
  hasMemberOfFirstVersion(): boolean
}

export class TicketHolder {
  held: HeldTicket | undefined
  /** Fixed at the start, because the role decides what a peer owns. A device without a ticket starts as a client. */
  isClient = false
  /** Counts the new tickets of this run. */
  changes = 0
  readonly #platform: Platform
  readonly #options: CheckedPeerOptions
  readonly #storage: Storage
  readonly #peerId: PeerId
  readonly #stopped = new AbortController()
  #hasStarted = false
  #listener: Listener | undefined
  #fetching: Promise<StoreError | undefined> | undefined
  #doubtedAtMs = Number.NEGATIVE_INFINITY
  /** Tickets that were issued until then no longer count. */
  #cutOffMs = -1
  /** When the last cutoff led to a fetch, or will. */
  #cutOffFetchMs = Number.NEGATIVE_INFINITY
  #cancelCutOff: () => void = () => undefined
  #pauseMs: number = ticketMs.retry
  #cancel: () => void = () => undefined

  constructor(platform: Platform, options: CheckedPeerOptions, storage: Storage, peerId: PeerId) {
    this.#platform = platform
    this.#options = options
    this.#storage = storage
    this.#peerId = peerId
  }

  get info(): TicketInfo | undefined {
    const terms = this.held?.terms
    return terms && { role: terms.role, expiresAt: terms.expiresMs > 0 ? terms.expiresMs : undefined }
  }

  /** The grants under which this peer may read. */
  get readGrants(): readonly Grant[] {
    const terms = this.held?.terms
    return terms?.role === 'client' ? terms.grants.filter(({ read }) => read) : [everything]
  }

  /** True while the ticket function is being retried. A device works offline meanwhile. */
  get isAwaited(): boolean {
    return typeof this.#options.ticket === 'function' && (this.held === undefined || this.#leftMs <= 0)
  }

  /** @throws `ERR_NOT_ADMITTED` for a wrong ticket text, and for a durable peer that has never had a ticket */
  async load(): Promise<void> {
    const { ticket, durable, timeoutMs } = this.#options
    try {
      const [stored] = await this.#storage.read([ticketKey])
      this.held = this.#checked(stored && textOf(stored))
    } catch {
      // There is none, or it is of another authority.
    }
    const waitMs = this.held === undefined ? timeoutMs : ticketMs.start
    const failure = await atMost(this.#platform.clock, waitMs, this.#fetch())
    if (typeof ticket === 'string' ? failure !== undefined : this.held === undefined && durable) {
      this.stop()
      throw failure ?? this.#failure('the ticket function did not answer in time')
    }
    this.isClient = (this.held?.terms.role ?? 'client') === 'client'
    this.#hasStarted = true
  }

  /** Keeps the ticket fresh from now on. */
  keep(listener: Listener): void {
    this.#listener = listener
    if (this.#fetching === undefined) this.#schedule()
  }

  async renew(): Promise<void> {
    // A fetch that is under way may have begun before the login.
    await this.#fetching
    const failure = await this.#fetch()
    if (failure !== undefined) throw failure
  }

  /** A peer refused this one. The ticket may have expired while this device slept or was offline. */
  doubt(): void {
    const nowMs = this.#platform.clock.monotonicMs()
    if (nowMs - this.#doubtedAtMs < ticketMs.retryMax) return
    this.#doubtedAtMs = nowMs
    void this.#fetch()
  }

  /** An operator has ended the tickets that were issued until `atMs`. The ticket function is asked until it gives a later one. */
  cutOff(atMs: number = this.held?.terms.issuedMs ?? 0): void {
    const { clock } = this.#platform
    if (atMs <= this.#cutOffMs || this.#stopped.signal.aborted) return
    this.#cutOffMs = atMs
    const nowMs = clock.monotonicMs()
    if (this.#cutOffFetchMs > nowMs) return
    // While the issuer's clock is behind the operator's, each new ticket is refused again.
    this.#cutOffFetchMs = Math.max(nowMs, this.#cutOffFetchMs + ticketMs.retry)
    this.#cancelCutOff()
    this.#cancelCutOff = clock.schedule(this.#cutOffFetchMs - nowMs, () => void this.renew().catch(() => undefined))
  }

  stop(): void {
    this.#stopped.abort()
    this.#cancelCutOff()
    this.#cancel()
  }

  /** False for what the owners would refuse. `list` stands for reading the list with this prefix. */
  grants(right: Right | 'list', key: Uint8Array): boolean {
    const terms = this.held?.terms
    if (terms?.role !== 'client') return true
    const isBesideFirstVersion = (): boolean => this.#listener?.hasMemberOfFirstVersion() === true
    return right === 'list' ? grantsList(terms.grants, key) : allowsKey({ grants: terms.grants, isBesideFirstVersion }, right, key)
  }

  /** Refuses what the owners would refuse, also offline. */
  mustGrant(right: Right | 'list', key: Uint8Array): void {
    if (this.grants(right, key)) return
    const what = right === 'list' ? 'read this list' : `${right} this key`
    throw new StoreError(
      'ERR_FORBIDDEN',
      `The ticket of this peer has no grant to ${what}. If the grants have changed, call renewTicket().`
    )
  }

  /** Refuses a further watch of a peer that has so many. Past the default it is not refused, and polls. */
  mustAllowWatch(watches: number): void {
    const most = this.held?.terms.limits?.watches
    if (most !== undefined && watches >= most)
      throw new StoreError('ERR_OVERLOADED', `The ticket of this peer allows ${most} watched keys and lists at a time. End one of them.`)
  }

  #fetch(): Promise<StoreError | undefined> {
    const before = this.held
    this.#fetching ??= this.#take().then(
      () => this.#fetched(undefined, this.held !== before),
      (error: unknown) => this.#fetched(this.#failure(reasonOf(error), error))
    )
    return this.#fetching
  }

  async #take(): Promise<void> {
    const held = this.#checked(await this.#ask())
    if (this.#hasStarted && this.isClient !== (held.terms.role === 'client'))
      throw new StoreError('ERR_NOT_ADMITTED', `its new role ${held.terms.role} needs a restart`)
    if (this.#stopped.signal.aborted || (this.held !== undefined && ticketText(held) === ticketText(this.held))) return
    const before = this.readGrants
    this.held = held
    this.changes += 1
    const readsLess = !keepsReading(before, this.readGrants)
    this.#listener?.renewed(held.ticket, readsLess)
    const batch: StorageOperation[] = [{ type: 'put', key: ticketKey, value: utf8(ticketText(held)) }]
    // That row would let the next page show what the earlier ticket could read. The leading tab writes a new one.
    if (readsLess) batch.push({ type: 'delete', key: lastRunKey })
    // Without the ticket's row, the next start waits for a ticket.
    await this.#storage.write(batch).catch(() => undefined)
  }

  async #ask(): Promise<unknown> {
    const { ticket } = this.#options
    if (typeof ticket !== 'function') return ticket
    const [asking, over] = [new AbortController(), new AbortController()]
    const late = Promise.withResolvers<never>()
    const giveUp = (): void => {
      late.reject(new StoreError('ERR_ABORTED', 'the ticket function did not answer in time'))
      asking.abort()
    }
    const cancel = this.#platform.clock.schedule(ticketMs.fetch, giveUp)
    this.#stopped.signal.addEventListener('abort', giveUp, { signal: over.signal })
    try {
      return await Promise.race([ticket({ peerId: this.#peerId, signal: asking.signal }), late.promise])
    } finally {
      cancel()
      over.abort()
    }
  }

  #fetched(failure: StoreError | undefined, isFresh = false): StoreError | undefined {
    this.#fetching = undefined
    if (this.#stopped.signal.aborted) return failure
    // If this clock is ahead, fresh tickets look expired, or nearly so.
    const pauseMsMax = failure === undefined ? Math.min(this.#leftMsAt(0) / 2, ticketMs.retryMax) : ticketMs.retryMax
    const counts = (this.held?.terms.issuedMs ?? 0) > this.#cutOffMs
    if (failure === undefined && counts && this.#leftMs > (isFresh ? pauseMsMax : 0)) this.#pauseMs = 0
    else this.#pauseMs = Math.min(Math.max(2 * this.#pauseMs, ticketMs.retry), pauseMsMax)
    if (failure !== undefined) this.#listener?.failed(failure)
    if (this.#listener !== undefined) this.#schedule()
    return failure
  }

  get #leftMs(): number {
    return this.#leftMsAt(this.#platform.clock.wallMs())
  }

  /** Never more than the whole lifetime, so a clock that is behind does no harm. */
  #leftMsAt(wallMs: number): number {
    const { expiresMs = 0, issuedMs = 0 } = this.held?.terms ?? {}
    return expiresMs === 0 ? Number.POSITIVE_INFINITY : expiresMs - Math.max(issuedMs, wallMs)
  }

  #schedule(): void {
    this.#cancel()
    if (typeof this.#options.ticket !== 'function') return
    const delayMs = this.#pauseMs > 0 ? this.#pauseMs : Math.min(Math.max(this.#leftMs / 2, ticketMs.retry), ticketMs.sleep)
    this.#cancel = this.#platform.clock.schedule(delayMs, () => void this.#fetch())
  }

  #checked(text: unknown): HeldTicket {
    const { cluster, authorities: keys } = this.#options
    const parts = parseTicketText(text)
    return { ...parts, terms: checkTicket(parts.ticket, this.#peerId, { cluster, keys, hasAuthority: true }, this.#platform.verifier) }
  }

  #failure(why: string, cause?: unknown): StoreError {
    const peerId = this.#peerId
    return new StoreError('ERR_NOT_ADMITTED', `The peer ${peerId} got no ticket: ${why.replace(/\.$/, '')}.`, {
      details: { peerId },
      cause
    })
  }
}

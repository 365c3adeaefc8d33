/**
 * Token refresh for a cluster with an authority. A *ticket* is a peer's signed access token, with
 * its role and its permissions (*grants*). It is fetched at the start and when half of its time is
 * left. The current one (`held`) is stored, so a peer that starts offline knows its role and
 * grants.
 *
 * Each tab that shares the peer has a `ticket` function, by which the app fetches a ticket, and the
 * tabs' logins may differ. A ticket becomes the current one (is *adopted*) in three ways:
 *
 * - A tab's function returns a valid ticket with all rights of the current one. That ticket is
 *   adopted at once, whichever tab it is from (`#answerOf`).
 * - A tab calls `renewTicket()`, as after a sign-out. Its ticket is adopted even if it has fewer
 *   rights (`#adoptFrom`).
 * - The tabs have been asked, and none has given a valid ticket with all rights, as when the user
 *   has lost a role. Then `ticket-choice.ts` picks the best of their answers (`#adoptBest`).
 *
 * A ticket of another user than the storage's is never adopted (`ticket-user.ts`). In the second and
 * the third case it ends the peer, or Ben would go on with Ada's ticket.
 *
 * A *cutoff* is an operator's order that ends all tickets issued until some time. A *label* on a
 * grant tells the app's validator who the holder is. In a *takeover*, this tab starts the peer in
 * place of another tab.
 */
import { grantsOverKey } from '../../../dynamo/core/members/grant-lookup.ts'
import { equalBytes, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import {
  grantsAdding,
  grantsKey,
  grantsList,
  hasLabels,
  keepsReading,
  type Grant,
  type Right
} from '../../../dynamo/core/members/grants.ts'
import { checkTicket, type TicketTerms } from '../../../dynamo/core/members/ticket.ts'
import { itemKey, listOfPrefix } from '../../../dynamo/core/ring/two-part-key.ts'
import type { Storage, StorageOperation } from '../../../dynamo/ports/storage.ts'
import { metaKey } from '../../../dynamo/protocol/machine/storage-layout.ts'
import type { CheckedPeerOptions } from '../input/options.ts'
import type { Platform } from '../runtime/platform.ts'
import { namedKey, namedList } from '../../support/key-names.ts'
import { reasonOf, textOf, utf8 } from '../../support/text.ts'
import type { TicketInfo } from '../../api/access.ts'
import { lastRunKey } from '../disk/last-run-key.ts'
import { askTabs, type TicketSources } from './ticket-sources.ts'
import { startWaitMs, fetchTicketWithTimeout } from './ticket-timeout.ts'
import { nextBest, rightsLost, type Candidate } from './ticket-choice.ts'
import { parseTicketText, ticketText, type TicketParts } from './ticket-text.ts'
import { userOf } from './ticket-user.ts'
import { atMost } from '../../support/wait.ts'

const ticketKey = metaKey('ticket')
/** A row of its own, because a visitor's ticket may come between Ada's and Ben's. */
const userKey = metaKey('ticket-user/1')
/**
 * `retry` and `retryMax` bound the backoff after a failed fetch. `sleep` is the longest timer until
 * a renewal. `spreading` is the time that a new ticket may take to reach all servers.
 */
const ticketMs = { retry: 500, retryMax: 30_000, sleep: 86_400_000, spreading: 3000 } as const

/** Without a ticket, a device refuses nothing by itself. */
const everything = { prefix: new Uint8Array(), read: true, write: true }

interface HeldTicket extends TicketParts {
  readonly terms: TicketTerms
}

/** What the function of one tab gave. */
type Answer =
  | { readonly ticket: HeldTicket; readonly error?: never }
  | { readonly ticket?: never; readonly error: unknown }

interface Listener {
  /** `readsLess` is true if the ticket may lack a right to read that the one before had. */
  renewed(ticket: Uint8Array, readsLess: boolean): void
  failed(error: StoreError): void
}

export class TicketHolder {
  held: HeldTicket | undefined
  /**
   * Fixed at the start, because the role decides what a peer owns. A device without a ticket starts
   * as a client.
   */
  isClient = false
  /** Counts the new tickets of this run. */
  changes = 0
  readonly #platform: Platform
  readonly #options: CheckedPeerOptions
  readonly #storage: Storage
  readonly #peerId: PeerId
  readonly #sources: TicketSources
  /** The calls of `ticket` functions that are under way, by tab. A tab has one at a time. */
  readonly #pendingAnswers = new Map<string, Promise<Answer>>()
  /**
   * The tab that is asked first for a ticket. It is this tab at the start, and later the last one
   * whose ticket was adopted by `#answerOf` or `#adoptFrom`.
   */
  #preferredTab: string
  /** Counts the tickets that were adopted, also those that equal the current one. */
  #adoptions = 0
  /** The calls of `renew` are numbered: the last one, and the last whose ticket was adopted. */
  readonly #renewals = { begun: 0, adopted: 0 }
  readonly #stopped = new AbortController()
  #hasStarted = false
  /** The hash of the first user that a ticket has named on this storage. */
  #user: Uint8Array | undefined
  readonly #userChanged = Promise.withResolvers<StoreError>()
  #hasUserChanged = false
  #listener: Listener | undefined
  /** The fetch under way. It resolves to its failure, or to `undefined` if it has succeeded. */
  #fetching: Promise<StoreError | undefined> | undefined
  #refusedAtMs = Number.NEGATIVE_INFINITY
  #labelsChangedAtMs = Number.NEGATIVE_INFINITY
  /**
   * Tickets that were issued until this time no longer count. It is -1 while there is no cutoff.
   */
  #cutOffMs = -1
  /** When the last cutoff led to a fetch, or will. */
  #cutOffFetchMs = Number.NEGATIVE_INFINITY
  #cancelCutOff: () => void = () => undefined
  /**
   * The backoff before the next fetch. 0 means that none is needed, so the next fetch is the
   * regular renewal.
   */
  #backoffMs: number = ticketMs.retry
  /** Cancels the timer of the next fetch. */
  #cancelNextFetch: () => void = () => undefined

  constructor(
    platform: Platform,
    options: CheckedPeerOptions,
    storage: Storage,
    peerId: PeerId,
    sources: TicketSources
  ) {
    this.#platform = platform
    this.#options = options
    this.#storage = storage
    this.#peerId = peerId
    this.#sources = sources
    this.#preferredTab = sources.ownTab
  }

  get info(): TicketInfo | undefined {
    const terms = this.held?.terms
    return (
      terms && { role: terms.role, expiresAt: terms.expiresMs > 0 ? terms.expiresMs : undefined }
    )
  }

  /** Resolves when the login has become another user's, so that the peer must stop. */
  get userChanged(): Promise<StoreError> {
    return this.#userChanged.promise
  }

  /** The grants under which this peer may read. */
  get readGrants(): readonly Grant[] {
    const terms = this.held?.terms
    return terms?.role === 'client' ? terms.grants.filter(({ read }) => read) : [everything]
  }

  /** True while the ticket function is being retried. A device works offline meanwhile. */
  get isAwaited(): boolean {
    return this.#sources.hasFunction && (this.held === undefined || this.#leftMs <= 0)
  }

  /**
   * Loads the stored ticket, and waits a bounded time for a fresh one.
   *
   * @throws `ERR_NOT_ADMITTED` for a wrong ticket text, for another user's ticket, and for a durable
   * peer that has never had a ticket
   */
  async load(isTakeover: boolean): Promise<void> {
    const { ticket, durable, timeoutMs } = this.#options
    try {
      const [stored, user] = await this.#storage.read([ticketKey, userKey])
      this.#user = user
      this.held = this.#verified(stored && textOf(stored))
    } catch {
      // There is none, or it is of another authority.
    }
    const waitMs = this.held === undefined ? timeoutMs : startWaitMs
    // In a takeover the other tabs cannot be asked yet. Say that Ada has signed in in one tab, and
    // an older tab without a login takes over. Its ticket must not replace hers. So a valid stored
    // ticket stays, and this tab's ticket is adopted only if it loses no right (`#answerOf`).
    const keepsStoredTicket = isTakeover && this.#sources.hasFunction && this.#isValid(this.held)
    // The initial backoff is cleared. Otherwise its timer would soon run `#adoptBest`, which could
    // replace the stored ticket with that of this tab after all.
    if (keepsStoredTicket) this.#backoffMs = 0
    const fetching = keepsStoredTicket
      ? this.#ask(this.#preferredTab).then(() => undefined)
      : this.#fetch()
    const failure = await atMost(this.#platform.clock, waitMs, fetching)
    // Beside another user's ticket, two failures end the start. A wrong ticket that was given as a text stays wrong at each
    // retry. And a server without any ticket does not know its role.
    const isFatal =
      typeof ticket === 'string' ? failure !== undefined : this.held === undefined && durable
    if (isFatal || this.#hasUserChanged) {
      this.stop()
      throw failure ?? this.#noTicketError('the ticket function did not answer in time')
    }
    this.isClient = (this.held?.terms.role ?? 'client') === 'client'
    this.#hasStarted = true
  }

  /**
   * Keeps the ticket fresh from now on. `known` is the ticket with which the peer was made. If a
   * slow login has brought another ticket since, the listener is told of the new one at once. The
   * grants of the two tickets are not compared, so `readsLess` is true as a precaution.
   */
  startRenewing(known: HeldTicket | undefined, listener: Listener): void {
    this.#listener = listener
    if (this.held !== undefined && this.held !== known) listener.renewed(this.held.ticket, true)
    if (this.#fetching === undefined) this.#scheduleNextFetch()
  }

  /**
   * Implements `renewTicket()`. It calls the `ticket` function of `tab`, and adopts the result even
   * if that has fewer rights. If the function gives no ticket, the other tabs are asked.
   */
  async renew(tab = this.#sources.ownTab): Promise<void> {
    const before = this.held
    const failure = await this.#finishFetch(this.#adoptFrom(tab), before)
    if (failure !== undefined) throw failure
  }

  /**
   * A tab has opened, and may have a login that the others lack. Its ticket is adopted if it loses
   * no right. If the tab gives a ticket, and the held one is still not valid after that, all tabs
   * are asked.
   */
  async try(tab: string): Promise<void> {
    const { ticket } = await this.#ask(tab)
    if (ticket !== undefined && !this.#isValid(this.held)) await this.#fetch()
  }

  /**
   * Call when another peer has refused to admit this peer. The ticket may have expired while the
   * device slept or was offline, so a new one is fetched, at most once in `ticketMs.retryMax`.
   */
  onRefused(): void {
    const nowMs = this.#platform.clock.monotonicMs()
    if (nowMs - this.#refusedAtMs < ticketMs.retryMax) return
    this.#refusedAtMs = nowMs
    void this.#fetch()
  }

  /**
   * An operator has ended the tickets that were issued until `atMs`. The ticket function is asked
   * until it gives a later one.
   */
  cutOff(atMs: number = this.held?.terms.issuedMs ?? 0): void {
    const { clock } = this.#platform
    if (atMs <= this.#cutOffMs || this.#stopped.signal.aborted) return
    this.#cutOffMs = atMs
    const nowMs = clock.monotonicMs()
    const isFetchScheduled = this.#cutOffFetchMs > nowMs
    if (isFetchScheduled) return
    // If the clock of the server that issues tickets is behind the operator's, even a new ticket is
    // dated before the cutoff. It is refused, which calls this method again. To slow that loop
    // down, these fetches are at least `ticketMs.retry` apart.
    this.#cutOffFetchMs = Math.max(nowMs, this.#cutOffFetchMs + ticketMs.retry)
    this.#cancelCutOff()
    this.#cancelCutOff = clock.schedule(this.#cutOffFetchMs - nowMs, () => void this.#fetchAnew())
  }

  stop(): void {
    this.#stopped.abort()
    this.#cancelCutOff()
    this.#cancelNextFetch()
  }

  /**
   * True if the held ticket allows this access to `key`. Only a client's ticket restricts anything.
   * The right `'list'` means reading a whole list, and `key` is then the list's key prefix.
   */
  grants(right: Right | 'list', key: Uint8Array): boolean {
    const terms = this.held?.terms
    if (terms?.role !== 'client') return true
    return right === 'list' ? grantsList(terms.grants, key) : grantsKey(terms.grants, right, key)
  }

  /** True if a single grant to write covers both keys. */
  hasGrantOverBoth(one: Uint8Array, other: Uint8Array): boolean {
    const grants = this.held?.terms.grants ?? []
    const overOther = grantsOverKey(grants, other)
    return grantsOverKey(grants, one).some(grant => grant.write && overOther.includes(grant))
  }

  /**
   * True if the servers validate each write of this client by the app's model. The labels on its
   * grants show that, because they exist for that validation.
   */
  get isChecked(): boolean {
    const terms = this.held?.terms
    return terms?.role === 'client' && hasLabels(terms.grants)
  }

  /**
   * True for a short time after a new ticket has changed a label, such as the user's role in a
   * team. The new ticket may not have reached all servers, so a server may still validate a write
   * by the earlier role.
   */
  get hasNewLabels(): boolean {
    return this.#platform.clock.monotonicMs() - this.#labelsChangedAtMs < ticketMs.spreading
  }

  /** Refuses what the owners would refuse, also offline. */
  mustGrant(right: Right | 'list', key: Uint8Array): void {
    if (this.grants(right, key)) return
    if (right === 'write' && this.#grantsOnlyOwn(key))
      throw new StoreError(
        'ERR_FORBIDDEN',
        `This user may write only own entries there, and ${namedKey(key)} is not one. A new ` +
          'entry needs an id from ownId(user), and those of others need a role that writes all.'
      )
    const what =
      right === 'list' ? `read ${namedList(listOfPrefix(key))}` : `${right} ${namedKey(key)}`
    throw new StoreError(
      'ERR_FORBIDDEN',
      `The ticket of this peer has no grant to ${what}. ` +
        'If the grants have changed, call renewTicket(). ' +
        "With teams, check that the rules name this collection for the user's role."
    )
  }

  /**
   * Refuses to clear a list in which the holder may write only her own entries. The clear would
   * delete some of hers, and then fail halfway at an entry of somebody else.
   */
  mustGrantClearing(list: Uint8Array): void {
    if (!this.#grantsOnlyOwn(itemKey(list, Uint8Array.of(0)))) return
    throw new StoreError(
      'ERR_FORBIDDEN',
      'This user may delete only own entries there. Delete them by their ids.'
    )
  }

  /** True if the holder may not write this key, but may write entries of her own in its list. */
  #grantsOnlyOwn(key: Uint8Array): boolean {
    return !this.grants('write', key) && grantsAdding(this.held?.terms.grants ?? [], key)
  }

  /**
   * Refuses a further watch once `watches` has reached the limit in the ticket. If the ticket names
   * no limit, no watch is refused: one beyond the default limit polls instead.
   */
  mustAllowWatch(watches: number): void {
    const most = this.held?.terms.limits?.watches
    if (most !== undefined && watches >= most)
      throw new StoreError(
        'ERR_OVERLOADED',
        `The ticket of this peer allows ${most} watched keys and lists at a time. End one of them.`
      )
  }

  #fetch(): Promise<StoreError | undefined> {
    const before = this.held
    this.#fetching ??= this.#finishFetch(
      this.#adoptBest().finally(() => (this.#fetching = undefined)),
      before
    )
    return this.#fetching
  }

  /**
   * Fetches after the fetch that is under way, because that one may have begun before the grants
   * changed.
   */
  async #fetchAnew(): Promise<void> {
    await this.#fetching
    await this.#fetch()
  }

  #finishFetch(
    adopting: Promise<void>,
    before: HeldTicket | undefined
  ): Promise<StoreError | undefined> {
    return adopting.then(
      () => this.#afterFetch(undefined, this.held !== before),
      (error: unknown) => this.#afterFetch(this.#noTicketError(reasonOf(error), error))
    )
  }

  async #adoptFrom(tab: string): Promise<void> {
    if (!this.#sources.tabs.includes(tab)) return this.#adoptBest()
    const number = ++this.#renewals.begun
    // A call of this tab's function that is under way may have begun before the user signed in or
    // out. So it is waited out, and the function is called again.
    await this.#pendingAnswers.get(tab)
    const answer = await this.#ask(tab)
    if (answer.ticket === undefined) return this.#adoptBest(new Map([[tab, answer]]))
    // A later call of `renew` has finished first, and its login is the newer one.
    if (number < this.#renewals.adopted) return
    this.#renewals.adopted = number
    this.#preferredTab = tab
    await this.#adopt(answer.ticket)
  }

  /**
   * Asks the tabs, and adopts the best of their tickets, unless a ticket is adopted meanwhile.
   * `answers` has the answers of the tabs that need not be asked again.
   */
  async #adoptBest(answers = new Map<string, Answer>()): Promise<void> {
    const { tabs } = this.#sources
    const preferredTab = tabs.includes(this.#preferredTab)
      ? this.#preferredTab
      : (tabs[0] as string)
    const adoptionsBefore = this.#adoptions
    const isOver = (): boolean => this.#adoptions !== adoptionsBefore
    // After the first *acceptable* answer, `askTabs` waits only briefly for a better one from the
    // other tabs. Without a valid ticket, any ticket is acceptable. With a valid one there is no
    // hurry, so only the preferred tab's ticket is. Say that Ada is signed in in the preferred tab,
    // which is slow, and a tab without a login answers at once. That answer must not cut short the
    // wait for hers.
    const isAcceptable = (tab: string, { ticket }: Answer): boolean =>
      ticket !== undefined && (tab === preferredTab || !this.#isValid(this.held))
    await askTabs(
      {
        clock: this.#platform.clock,
        sources: this.#sources,
        ask: tab => this.#ask(tab),
        isOver,
        isAcceptable
      },
      preferredTab,
      answers
    )
    if (isOver()) return
    const asCandidate = (ticket: HeldTicket | undefined): (HeldTicket & Candidate) | undefined =>
      ticket && { ...ticket, isValid: this.#isValid(ticket) }
    const others = [...answers].flatMap(([tab, { ticket }]) =>
      tab === preferredTab || this.#isOfAnotherUser(ticket) ? [] : (asCandidate(ticket) ?? [])
    )
    const best = nextBest(
      asCandidate(this.held),
      asCandidate(answers.get(preferredTab)?.ticket),
      others
    )
    if (best !== undefined) return this.#adopt(best)
    const failed = [...answers.values()].find(({ ticket }) => ticket === undefined)
    throw failed === undefined
      ? new StoreError('ERR_ABORTED', 'the ticket function did not answer in time')
      : failed.error
  }

  #ask(tab: string): Promise<Answer> {
    const asking =
      this.#pendingAnswers.get(tab) ??
      this.#answerOf(tab).finally(() => this.#pendingAnswers.delete(tab))
    this.#pendingAnswers.set(tab, asking)
    return asking
  }

  /**
   * Calls one tab's `ticket` function. A valid ticket that loses no right is adopted at once,
   * however late it comes.
   */
  async #answerOf(tab: string): Promise<Answer> {
    const renewal = this.#renewals.adopted
    try {
      const ticket = this.#verified(
        await fetchTicketWithTimeout(
          this.#sources.of(tab),
          this.#peerId,
          this.#platform.clock,
          this.#stopped.signal
        )
      )
      if (this.#hasStarted && this.isClient !== (ticket.terms.role === 'client'))
        throw new StoreError(
          'ERR_NOT_ADMITTED',
          `its new role ${ticket.terms.role} needs a restart`
        )
      // Say that Ada signs out in another tab, which calls `renew`, while this answer is on its
      // way. The answer still has her rights, and adopting it would undo the sign-out.
      const isOvertaken = renewal !== this.#renewals.adopted
      const isUsable = this.#isValid(ticket) && !this.#isOfAnotherUser(ticket)
      if (!isOvertaken && isUsable && this.#keepsAllRights(ticket)) {
        this.#preferredTab = tab
        await this.#adopt(ticket)
      }
      return { ticket }
    } catch (error) {
      return { error }
    }
  }

  #keepsAllRights({ terms }: HeldTicket): boolean {
    return rightsLost(this.held?.terms, terms) === 0
  }

  #isOfAnotherUser(ticket: HeldTicket | undefined): boolean {
    const user = ticket && userOf(ticket.terms)
    return user !== undefined && this.#user !== undefined && !equalBytes(user, this.#user)
  }

  async #adopt(held: HeldTicket): Promise<void> {
    if (this.#isOfAnotherUser(held)) {
      const error = new StoreError(
        'ERR_NOT_ADMITTED',
        "The ticket is of another user than this storage's data, which stays as it is. " +
          'Give each user a storage name, or call forget() before the login changes.'
      )
      this.#hasUserChanged = true
      this.#userChanged.resolve(error)
      throw error
    }
    this.#adoptions += 1
    if (this.#stopped.signal.aborted) return
    const isHeldAlready = this.held !== undefined && ticketText(held) === ticketText(this.held)
    if (isHeldAlready) return
    const before = this.readGrants
    if (this.held !== undefined && changesLabel(this.held.terms, held.terms))
      this.#labelsChangedAtMs = this.#platform.clock.monotonicMs()
    this.held = held
    this.changes += 1
    const readsLess = !keepsReading(before, this.readGrants)
    this.#listener?.renewed(held.ticket, readsLess)
    if (this.#listener !== undefined) this.#scheduleNextFetch()
    const batch: StorageOperation[] = [
      { type: 'put', key: ticketKey, value: utf8(ticketText(held)) }
    ]
    this.#user ??= userOf(held.terms)
    if (this.#user !== undefined) batch.push({ type: 'put', key: userKey, value: this.#user })
    // The *startup cache* is the row by which the next page shows stored data before its peer runs.
    // It lists what the earlier ticket could read, so it is deleted. The leading tab writes a new
    // one.
    if (readsLess) batch.push({ type: 'delete', key: lastRunKey })
    // A failure is harmless: without the ticket's row, the next start waits for a ticket.
    await this.#storage.write(batch).catch(() => undefined)
  }

  /** Schedules the next fetch. `isFresh` says that this fetch has brought a new ticket. */
  #afterFetch(failure: StoreError | undefined, isFresh = false): StoreError | undefined {
    if (this.#stopped.signal.aborted) return failure
    this.#backoffMs = this.#nextBackoffMs(failure === undefined, isFresh)
    if (failure !== undefined) this.#listener?.failed(failure)
    if (this.#listener !== undefined) this.#scheduleNextFetch()
    return failure
  }

  /** The backoff doubles, until a fetch leaves a ticket that is not cut off and has time left. */
  #nextBackoffMs(hasSucceeded: boolean, isFresh: boolean): number {
    const doubledMs = Math.max(2 * this.#backoffMs, ticketMs.retry)
    if (!hasSucceeded) return Math.min(doubledMs, ticketMs.retryMax)
    // If this device's clock is ahead, even fresh tickets look expired, or nearly so, and the peer
    // would fetch without a pause. So the backoff then goes on. It stays below half of the ticket's
    // lifetime, so that the ticket is renewed before it really expires.
    const lifetimeMs = this.#leftMsAt(0)
    const backoffMsMax = Math.min(lifetimeMs / 2, ticketMs.retryMax)
    const isAfterCutoff = (this.held?.terms.issuedMs ?? 0) > this.#cutOffMs
    // A new ticket should have most of its lifetime left, so one with no more than `backoffMsMax`
    // points to such a clock. A ticket that was held before may simply be near its end, and only
    // has to be unexpired.
    const leftMsMin = isFresh ? backoffMsMax : 0
    return isAfterCutoff && this.#leftMs > leftMsMin ? 0 : Math.min(doubledMs, backoffMsMax)
  }

  #isValid(ticket: HeldTicket | undefined): boolean {
    if (ticket === undefined) return false
    const { issuedMs, expiresMs } = ticket.terms
    return (
      issuedMs > this.#cutOffMs && (expiresMs === 0 || expiresMs > this.#platform.clock.wallMs())
    )
  }

  get #leftMs(): number {
    return this.#leftMsAt(this.#platform.clock.wallMs())
  }

  /**
   * The time that the held ticket has left at `wallMs`. It is never more than the whole lifetime,
   * so a clock that is behind does no harm, and 0 as `wallMs` gives that lifetime. An `expiresMs`
   * of 0 means that the ticket never expires.
   */
  #leftMsAt(wallMs: number): number {
    const { expiresMs = 0, issuedMs = 0 } = this.held?.terms ?? {}
    return expiresMs === 0 ? Number.POSITIVE_INFINITY : expiresMs - Math.max(issuedMs, wallMs)
  }

  #scheduleNextFetch(): void {
    this.#cancelNextFetch()
    if (!this.#sources.hasFunction) return
    const delayMs =
      this.#backoffMs > 0
        ? this.#backoffMs
        : Math.min(Math.max(this.#leftMs / 2, ticketMs.retry), ticketMs.sleep)
    this.#cancelNextFetch = this.#platform.clock.schedule(delayMs, () => void this.#fetch())
  }

  #verified(text: unknown): HeldTicket {
    const { cluster, authorities: keys } = this.#options
    const parts = parseTicketText(text)
    return {
      ...parts,
      terms: checkTicket(
        parts.ticket,
        this.#peerId,
        { cluster, keys, hasAuthority: true },
        this.#platform.verifier
      )
    }
  }

  #noTicketError(why: string, cause?: unknown): StoreError {
    const peerId = this.#peerId
    return new StoreError(
      'ERR_NOT_ADMITTED',
      `The peer ${peerId} got no ticket: ${why.replace(/\.$/, '')}.`,
      {
        details: { peerId },
        cause
      }
    )
  }
}

/**
 * True if a grant's *label*, which tells the app's validator who the holder is, has changed. A new
 * grant, as for a team that the user has just joined, is no change: no server can have an earlier
 * label for it.
 */
function changesLabel(before: TicketTerms, after: TicketTerms): boolean {
  const labelled = ({ grants }: TicketTerms): readonly (readonly [string, string])[] =>
    grants.flatMap(({ prefix, label }) => (label ? [[toMapKey(prefix), toMapKey(label)]] : []))
  const earlier = new Map(labelled(before))
  return labelled(after).some(([prefix, label]) => (earlier.get(prefix) ?? label) !== label)
}

/**
 * Lets a peer sync only while its group's invite *link* is known to be the newest.
 *
 * Ada removes Cy by announcing a new link in a *roster* at the relays. Ben has been offline, and
 * still has the old link. If his peer synced before it read the roster, it would give his edits to
 * Cy. It would also take the edits that Cy has made since her removal, and carry them to the new
 * link.
 *
 * So each check of the roster grants a lease, during which the gate is open. Between two checks the
 * device waits for a change of the roster by a long poll. While a WebSocket to the roster is open,
 * the checks and the waits use that socket, and need no HTTP request (`roster-socket.ts`). The
 * lease is measured by the wall clock, since the timers of a phone stand still while it sleeps.
 */
import { backoffMs } from '../../../dynamo/core/backoff.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { RemoteMailbox } from '../../../dynamo/ports/mailbox.ts'
import { cell, type Cell } from '../../../store/support/live.ts'
import type { NetworkGate } from '../../../store/support/network-gate.ts'
import { pause } from '../../../store/support/pause.ts'
import type { KnownGroup, PeopleHost } from '../records/host.ts'
import { membershipOf } from '../records/membership.ts'
import { isOut } from '../records/removal.ts'
import type { RosterReading } from './roster-log.ts'
import { RosterSocket } from './roster-socket.ts'
import { checkRoster } from './roster-sync.ts'

export const gateMs = {
  /**
   * How long a check keeps the gate open. The lease must outlast a long poll, which a relay ends
   * after 20 seconds.
   */
  lease: 30_000,
  /**
   * The pause between a check and its long poll. A user who leaves within this time causes no poll
   * and no socket. The pause also limits the requests to a relay that refuses long polls.
   */
  beforeLongPoll: 3000
} as const
const retryBackoff = { firstMs: 500, longestMs: 15_000 }

/** Throws if the group has a new link, and no roster has given that link to this person. */
export function mustHaveLink(group: KnownGroup): void {
  const { isRemoved, isAwaited } = membershipOf(group).link
  if (!isRemoved) return
  throw new StoreError(
    'ERR_MAILBOX',
    isAwaited
      ? 'The group has just got a new link. This device gets it when an owner next opens the group.'
      : "This device is no longer in the group. Ask a member for the group's new link."
  )
}

export class RosterGate implements NetworkGate {
  readonly isOpen: Cell<boolean> = cell(false)
  /** The group as the last successful check has found it. */
  readonly checked: Cell<KnownGroup | undefined> = cell<KnownGroup | undefined>(undefined)
  readonly #host: PeopleHost
  readonly #group: KnownGroup
  /** The sockets to the roster of this link's owner, by relay. */
  readonly #sockets = new Map<string, RosterSocket>()
  #isWatching = false
  /** What each relay answered at the last successful check. The long polls start from these. */
  #readings: readonly RosterReading[] = []
  #checkedWallMs = -Infinity
  #checking: Promise<void> | undefined
  /** True if the last check found that the group has another link than the one this gate guards. */
  #hasMoved = false
  #isOut: boolean

  constructor(host: PeopleHost, group: KnownGroup) {
    this.#host = {
      ...host,
      mailbox: (relay, id) => this.#withSocket(host.mailbox(relay, id), relay, id)
    }
    this.#group = group
    this.#isOut = isOut(group)
  }

  mustTakeWrites(): void {
    if (!this.#isOut) return
    throw new StoreError(
      'ERR_READ_ONLY',
      "This device is no longer in the group, so its copy is read-only. Ask a member for the group's new link.",
      { outcome: 'none' }
    )
  }

  /**
   * Resolves when the peer may sync. If the gate is closed, it checks the roster, and may reject.
   */
  async pass(): Promise<void> {
    this.closeIfExpired()
    if (!this.isOpen.snapshot()) await this.#check()
  }

  /**
   * Keeps renewing the lease. Resolves to true when the group has a new link, or to false when the
   * signal aborts. It never rejects.
   */
  async watch(signal: AbortSignal): Promise<boolean> {
    const end = (): void => {
      this.#isWatching = false
      for (const socket of this.#sockets.values()) socket.close()
    }
    this.#isWatching = true
    return this.#keepRenewing(signal).finally(end)
  }

  /**
   * Routes the requests for this link's roster through a socket, and leaves other mailboxes alone.
   */
  #withSocket(remote: RemoteMailbox, relay: string, id: string): RemoteMailbox {
    if (id !== this.#group.invite.roster) return remote
    const socket =
      this.#sockets.get(relay) ?? new RosterSocket(this.#host.environment, () => this.#isWatching)
    this.#sockets.set(relay, socket)
    return socket.serving(remote)
  }

  async #keepRenewing(signal: AbortSignal): Promise<boolean> {
    for (let failures = 0, isFirst = true; !signal.aborted; isFirst = false) {
      try {
        await (isFirst ? this.pass() : this.#check())
        failures = 0
        await this.#awaitChange(signal)
      } catch {
        // The error is not reported here. The peer calls `pass` before it syncs with a mailbox,
        // gets the same error there, and reports it.
        if (this.#hasMoved) return true
        await pause(this.#host.environment, backoffMs(++failures, retryBackoff), signal)
      }
    }
    return false
  }

  /** Checks the roster. Calls that overlap share one check. */
  #check(): Promise<void> {
    return (this.#checking ??= this.#renew().finally(() => (this.#checking = undefined)))
  }

  async #renew(): Promise<void> {
    const askedWallMs = this.#host.environment.wallMs()
    try {
      const { group, readings } = await checkRoster(this.#host, this.#group.id)
      this.#hasMoved = group.invite.cluster !== this.#group.invite.cluster
      this.#isOut = isOut(group)
      if (this.#hasMoved)
        throw new StoreError('ERR_MAILBOX', 'The group has a new link. Open it again.')
      mustHaveLink(group)
      this.#readings = readings
      this.#checkedWallMs = askedWallMs
      if (this.#isExpired) throw new StoreError('ERR_MAILBOX', 'The relay has answered too late.')
      this.isOpen.set(true)
      this.checked.set(group)
    } catch (error) {
      this.isOpen.set(false)
      throw error
    }
  }

  /** Waits until a long poll ends, the gate closes, or the lease is due for renewal. */
  async #awaitChange(stopped: AbortSignal): Promise<void> {
    await pause(this.#host.environment, gateMs.beforeLongPoll, stopped)
    if (stopped.aborted) return
    const pollEnded = new AbortController()
    const polls = this.#readings.map(({ register, names }) =>
      register.wait(names, pollEnded.signal)
    )
    const end = (): void => pollEnded.abort()
    const unsubscribe = this.isOpen.subscribe(isOpen => isOpen || end())
    stopped.addEventListener('abort', end)
    Promise.race(polls).then(end, end)
    // The poll must end before the lease does, even if the relay does not end it. The pause above
    // has used `beforeLongPoll` of the lease, and the same time is set aside at its end for the
    // next check.
    const pollMsMax = gateMs.lease - 2 * gateMs.beforeLongPoll
    await pause(this.#host.environment, pollMsMax, pollEnded.signal)
    end()
    stopped.removeEventListener('abort', end)
    unsubscribe()
  }

  /** The lease also counts as expired if the clock has been set back by more than its length. */
  get #isExpired(): boolean {
    return Math.abs(this.#host.environment.wallMs() - this.#checkedWallMs) > gateMs.lease
  }

  closeIfExpired(): void {
    if (this.#isExpired) this.isOpen.set(false)
  }
}

/**
 * Lets an operator end a client's present *ticket*, its signed access token, before that expires.
 * Say that Ben is removed from a team, while his ticket still grants that team's data.
 *
 * The operator signs a *cutoff*: the tickets that were issued to the client `peer` up to `atMs` no
 * longer count. Ben's device is told, and has a grace period to present a new ticket. So the app's
 * server can give a device fewer grants, or more, without locking it out. The cutoff is kept until
 * `untilMs`, when the tickets that it ends have expired anyway.
 *
 * Every peer runs this. A member enforces the cutoffs, and a client learns here that it needs a new
 * ticket. `SignedList` stores the cutoffs, and spreads them among the members.
 *
 * A *revocation*, in contrast, shuts a peer out for good. Cutoffs have their own list, message,
 * rows and signing prefix. So they do not count towards the limit on revocations, and no release
 * can mistake a cutoff for a revocation.
 */
import { encodeUtf8 } from '../../core/bytes/codec.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { cutoffGraceMs, cutoffsMax } from '../../core/limits.ts'
import type { TicketTerms } from '../../core/members/ticket.ts'
import type { ScannedRow } from '../machine/effect.ts'
import { Machine, Timer } from '../machine/io.ts'
import { metaKey } from '../machine/storage-layout.ts'
import type { ServerClocks } from '../membership/server-clocks.ts'
import { rowCodec } from '../wire/fields.ts'
import { parts as wireParts, type Cutoff, type MessageOf } from '../wire/messages.ts'
import { SignedList, type SignedListOptions, type SignedListDependencies } from './signed-list.ts'

/**
 * A cutoff's `untilMs` is always on the hour. Members whose clocks differ a little forget a cutoff
 * at different moments, and their lists disagree in between. Since cutoffs expire only on the hour,
 * the lists disagree for that reason at most once an hour.
 */
export const hourMs = 3_600_000
/** When a client that has not shown a new ticket is told again. */
const reminderMs = 1000

/** Returns the storage key of a peer's cutoff, or without a peer the prefix of all such keys. */
export function cutoffKey(peer = ''): Uint8Array {
  return metaKey(`cutoff/${peer}`)
}

export interface CutoffsOptions extends SignedListOptions {
  /** @default none */
  readonly cutoffRows?: readonly ScannedRow[]
}

type Payload = Pick<Cutoff, 'peer' | 'atMs' | 'untilMs'>

type CutoffsDependencies = SignedListDependencies & {
  readonly clocks: ServerClocks
  readonly islands: { refuses(terms: TicketTerms): boolean }
}

export class Cutoffs extends Machine<CutoffsDependencies> {
  readonly list: SignedList<Payload>
  readonly #sweep = new Timer(this.io, () => this.#forgetExpired())
  /** No client ticket that was issued until this time counts here. With -1 none is ended. */
  #allUntilMs = -1

  constructor(dependencies: CutoffsDependencies, options: CutoffsOptions) {
    super(dependencies)
    this.list = new SignedList<Payload>(dependencies, options, options.cutoffRows ?? [], {
      statementsMax: cutoffsMax,
      row: rowCodec('a cutoff', wireParts.Cutoff),
      rowKey: cutoffKey,
      signedBytes: payload => cutoffBytes(options.configuration.cluster, payload),
      messageOf: update => ({ type: 'cutoffs', ...update }),
      isForgottenBefore,
      isOutlived: ({ untilMs }) => untilMs <= dependencies.clocks.agreedMs(this.io.now),
      took: cutoff => this.#apply(cutoff)
    })
  }

  /**
   * True for a client's ticket that no longer counts. That includes one which `islands` refuses: an
   * *island* is a server that is cut off, and the tickets that it issues count only there.
   *
   * Tickets of other roles are never ended. A device tells the app its own peer id. So Eve could
   * claim a server's peer id for her device, and a cutoff of "her device" would otherwise lock that
   * server out.
   */
  ends(peer: PeerId, terms: TicketTerms): boolean {
    const { role, issuedMs } = terms
    if (role === 'client' && this.dependencies.islands.refuses(terms)) return true
    return (
      role === 'client' && issuedMs <= Math.max(this.list.get(peer)?.atMs ?? -1, this.#allUntilMs)
    )
  }

  /**
   * Ends the tickets of all clients, at this peer alone and without a grace period. A server calls
   * this after a restore from a backup, since older tickets may grant what the restored data does
   * not. It covers the tickets that were issued up to `atMs`, but that time is capped at the
   * present. Otherwise, after the clock was set back, the tickets that are issued from now on would
   * be ended too.
   */
  endAllUntil(atMs: number): void {
    const { gate } = this.dependencies
    this.#allUntilMs = Math.min(atMs, Math.floor(this.io.now.wallMs) - 1)
    for (const [peer, { terms }] of gate.clients) if (this.ends(peer, terms)) gate.disconnect(peer)
  }

  start(): void {
    this.#forgetExpired()
    this.list.start()
  }

  connected(peer: PeerId): void {
    this.list.connected(peer)
  }

  /** Takes an update of the list. `from` must be a member. */
  receive(from: PeerId, update: MessageOf<'cutoffs'>): void {
    this.list.receive(from, update)
  }

  /**
   * Tells a connected client of its cutoff, and disconnects it after the grace period if it has no
   * new ticket.
   */
  #apply(cutoff: Cutoff): void {
    const { self, gate } = this.dependencies
    const { peer, atMs } = cutoff
    this.#sweep.by(this.#nextHourMs)
    if (peer === self && gate.isClient) this.io.report({ type: 'cut-off', atMs })
    if (!gate.clients.has(peer)) return
    const hasOldTicket = (): boolean =>
      (gate.clients.get(peer)?.terms.issuedMs ?? Number.POSITIVE_INFINITY) <= atMs
    // The client is told even if its ticket seems to be newer than the cutoff. The ticket may
    // really be older, if its issuer's clock is ahead of the operator's.
    this.list.send(peer, [cutoff])
    this.io.at(this.nowMs + reminderMs, () => hasOldTicket() && this.list.send(peer, [cutoff]))
    this.io.at(this.nowMs + cutoffGraceMs, () => hasOldTicket() && gate.disconnect(peer))
  }

  #forgetExpired(): void {
    this.list.forgetOutlived()
    if (this.list.size > 0) this.#sweep.at(this.#nextHourMs)
  }

  get #nextHourMs(): number {
    return this.nowMs + hourMs - (Math.floor(this.io.now.wallMs) % hourMs)
  }
}

/** The bytes that the issuer signs. */
export function cutoffBytes(cluster: string, { peer, atMs, untilMs }: Payload): Uint8Array {
  return encodeUtf8(JSON.stringify(['dynamesh cutoff 1', cluster, peer, atMs, untilMs]))
}

/**
 * Orders cutoffs by `atMs`, then `untilMs`, then peer id. A full list forgets the first one, and of
 * two cutoffs for one client, the later one replaces the earlier.
 */
function isForgottenBefore(a: Payload, b: Payload): boolean {
  if (a.atMs !== b.atMs) return a.atMs < b.atMs
  if (a.untilMs !== b.untilMs) return a.untilMs < b.untilMs
  return a.peer < b.peer
}

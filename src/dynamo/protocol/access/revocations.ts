/**
 * The revocation list: an operator's signed statements that lock peers out. `signed-list.ts` stores
 * them, and spreads them among the members. This file acts on them: it disconnects a revoked peer,
 * and evicts it from the ring. Clients learn only of revoked members.
 *
 * The list is bounded. When it is full, it forgets its oldest revocation of a peer that was no
 * member. Forgetting a revocation must not let its peer in again. Say that revoking Ben would push
 * Ada's revocation off the list. `operator.ts` then revokes Ben only if all of Ada's tickets have
 * expired.
 */
import { encodeUtf8 } from '../../core/bytes/codec.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { revocationsMax } from '../../core/limits.ts'
import type { ScannedRow } from '../machine/effect.ts'
import { Machine } from '../machine/io.ts'
import { metaKey } from '../machine/storage-layout.ts'
import { rowCodec } from '../wire/fields.ts'
import { parts as wireParts, ticketsOf, type MessageOf, type Revocation } from '../wire/messages.ts'
import {
  compareEveryMs,
  SignedList,
  type SignedListOptions,
  type SignedListDependencies
} from './signed-list.ts'

export const revocationRow = rowCodec('a revocation', wireParts.Revocation)

/**
 * Returns the storage key of a peer's revocation, or without a peer the prefix of all such keys.
 */
export function revocationKey(peer = ''): Uint8Array {
  return metaKey(`revoked/${peer}`)
}

export interface RevocationsOptions extends SignedListOptions {
  /** @default none */
  readonly revocationRows?: readonly ScannedRow[]
  /** @default `revocationsMax` */
  readonly revocationsMax?: number
}

type Payload = Pick<Revocation, 'peer' | 'atMs' | 'wasMember'>

export class Revocations extends Machine<SignedListDependencies> {
  readonly list: SignedList<Payload>

  constructor(dependencies: SignedListDependencies, options: RevocationsOptions) {
    super(dependencies)
    this.list = new SignedList<Payload>(dependencies, options, options.revocationRows ?? [], {
      statementsMax: options.revocationsMax ?? revocationsMax,
      row: revocationRow,
      rowKey: revocationKey,
      signedBytes: payload => revocationBytes(options.configuration.cluster, payload),
      // `SignedList` calls its statements `notes`. They travel in the message `tickets`.
      messageOf: ({ notes, ...rest }) => ticketsOf({ revocations: notes, ...rest }),
      isForgottenBefore,
      // This is called when a new revocation takes effect on this peer.
      took: ({ peer }) => {
        this.#lockOut(peer)
        this.io.report({ type: 'revoked', peer })
      },
      // This is called when this member has sent new revocations to the other members.
      passedOn: fresh => this.#tellClients(fresh)
    })
  }

  has(peer: PeerId): boolean {
    return this.list.get(peer) !== undefined
  }

  /**
   * Locks out the revoked members again, because a crash may have come after a revocation was
   * stored, and before the eviction was.
   */
  start(): void {
    for (const peer of this.dependencies.membership.view.present)
      if (this.has(peer)) this.#lockOut(peer)
    this.list.start()
  }

  /**
   * Call when a peer has connected. A member compares its whole list with this peer's. A client is
   * only sent the revocations of the peers that are in this peer's view.
   */
  connected(peer: PeerId): void {
    const { gate, membership } = this.dependencies
    this.list.connected(peer)
    if (this.list.size === 0 || !gate.clients.has(peer)) return
    const ofMembers = membership.view.all().flatMap(({ peerId }) => this.list.get(peerId) ?? [])
    this.list.send(peer, ofMembers)
  }

  /** Takes an update of the list. `from` must be a member. */
  receive(from: PeerId, { revocations, digests, isAnswer }: MessageOf<'tickets'>): void {
    this.list.receive(from, { notes: revocations, digests, isAnswer })
  }

  /**
   * Tells the connected clients which members were revoked. Unlike members, clients do not compare
   * their lists, and would not notice a lost message. So the message is sent twice.
   */
  #tellClients(fresh: readonly Revocation[]): void {
    const { gate, membership } = this.dependencies
    // `wasMember` is what the revocation's issuer knew. The peer may have become a member without
    // the issuer's knowledge, so this peer's own view is asked too.
    const ofMembers = fresh.filter(
      ({ peer, wasMember }) => wasMember || membership.view.get(peer) !== undefined
    )
    const tell = (): void =>
      gate.clients.forEach((_pass, client) => this.list.send(client, ofMembers))
    if (ofMembers.length > 0)
      for (const ms of [0, compareEveryMs]) this.io.at(this.nowMs + ms, tell)
  }

  #lockOut(peer: PeerId): void {
    const { self, gate, member } = this.dependencies
    if (peer === self) return
    gate.disconnect(peer)
    if (!gate.isClient) member?.evictions.evict(peer)
  }
}

/** The bytes that the issuer signs. */
export function revocationBytes(cluster: string, { peer, atMs, wasMember }: Payload): Uint8Array {
  return encodeUtf8(JSON.stringify(['dynamesh revocation 1', cluster, peer, atMs, wasMember]))
}

/** Revocations of members are forgotten last. Otherwise the older one goes first. */
function isForgottenBefore(a: Payload, b: Payload): boolean {
  if (a.wasMember !== b.wasMember) return b.wasMember
  return a.atMs === b.atMs ? a.peer < b.peer : a.atMs < b.atMs
}

/**
 * The peers that are locked out, as a list of signed notes (`signed-list.ts`). Clients learn only
 * of revoked members.
 *
 * A full list forgets its oldest revocation of a peer that was no member. An operator adds to a
 * full list only if that oldest one has outlived every client's ticket.
 */
import { encodeUtf8 } from '../../core/bytes/codec.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { clientTicketMsMax, revocationsMax } from '../../core/limits.ts'
import { clockSkewMsMax } from '../../core/members/ticket.ts'
import type { ScannedRow } from '../machine/effect.ts'
import { Machine } from '../machine/io.ts'
import { metaKey } from '../machine/storage-layout.ts'
import { wait, type Task } from '../machine/task.ts'
import { rowCodec } from '../wire/fields.ts'
import { parts as wireParts, ticketsOf, type MessageOf, type Revocation } from '../wire/messages.ts'
import {
  compareEveryMs,
  SignedList,
  type SignedListOptions,
  type SignedListParts
} from './signed-list.ts'

export const revocationRow = rowCodec('a revocation', wireParts.Revocation)

/** Without a peer, the prefix of all such rows. */
export function revocationKey(peer = ''): Uint8Array {
  return metaKey(`revoked/${peer}`)
}

export interface RevocationsOptions extends SignedListOptions {
  /** @default none */
  readonly revocationRows?: readonly ScannedRow[]
  /** @default `revocationsMax` */
  readonly revocationsMax?: number
}

type Said = Pick<Revocation, 'peer' | 'atMs' | 'wasMember'>

export class Revocations extends Machine<SignedListParts> {
  readonly #list: SignedList<Said>

  constructor(parts: SignedListParts, options: RevocationsOptions) {
    super(parts)
    this.#list = new SignedList<Said>(parts, options, options.revocationRows ?? [], {
      notesMax: options.revocationsMax ?? revocationsMax,
      row: revocationRow,
      rowKey: revocationKey,
      signedBytes: said => revocationBytes(options.configuration.cluster, said),
      messageOf: ({ notes, ...rest }) => ticketsOf({ revocations: notes, ...rest }),
      isForgottenBefore,
      took: ({ peer }) => {
        this.#lockOut(peer)
        this.io.report({ type: 'revoked', peer })
      },
      passedOn: news => this.#tellClients(news)
    })
  }

  has(peer: PeerId): boolean {
    return this.#list.get(peer) !== undefined
  }

  /** False while one more would push out a revocation whose peer may still have a valid ticket. */
  hasRoom(wallMs: number): boolean {
    const first = this.#list.nextForgotten
    return (
      first === undefined ||
      (!first.wasMember && wallMs - first.atMs > clientTicketMsMax + clockSkewMsMax)
    )
  }

  /** A crash may have kept a revocation and lost its eviction. */
  start(): void {
    for (const peer of this.parts.membership.view.present) if (this.has(peer)) this.#lockOut(peer)
    this.#list.start()
  }

  /** `done` is called once another member has the revocation, or after `timeoutMs`. */
  revoke(peer: PeerId, timeoutMs: number, done: (isConfirmed: boolean) => void): void {
    const known = this.#list.get(peer)
    const atMs = Math.max(Math.floor(this.io.now.wallMs), (known?.atMs ?? 0) + 1)
    const wasMember =
      known?.wasMember === true || this.parts.membership.view.get(peer) !== undefined
    this.#list.publish({ peer, atMs, wasMember }, timeoutMs, done)
  }

  /**
   * Takes revocations from a backup, and passes them on. Returns how many are not valid in this
   * cluster.
   */
  *restore(revocations: readonly Revocation[]): Task<number> {
    if (this.parts.gate.isOpen) return revocations.length
    const { valid, refused } = yield* this.#list.checked(revocations)
    yield* wait(written => this.#list.take(valid, written))
    return refused
  }

  connected(peer: PeerId): void {
    const { gate, membership } = this.parts
    this.#list.connected(peer)
    if (this.#list.size === 0 || !gate.clients.has(peer)) return
    const ofMembers = membership.view.all().flatMap(({ peerId }) => this.#list.get(peerId) ?? [])
    this.#list.send(peer, ofMembers)
  }

  /** `from` is a member. */
  receive(from: PeerId, { revocations, digests, isAnswer }: MessageOf<'tickets'>): void {
    this.#list.receive(from, { notes: revocations, digests, isAnswer })
  }

  /** Clients compare no digests, so they are told more than once. */
  #tellClients(news: readonly Revocation[]): void {
    const { gate, membership } = this.parts
    // The issuer may not have known that the peer had become a member.
    const ofMembers = news.filter(
      ({ peer, wasMember }) => wasMember || membership.view.get(peer) !== undefined
    )
    const tell = (): void =>
      gate.clients.forEach((_pass, client) => this.#list.send(client, ofMembers))
    if (ofMembers.length > 0)
      for (const ms of [0, compareEveryMs]) this.io.at(this.nowMs + ms, tell)
  }

  #lockOut(peer: PeerId): void {
    const { self, gate, membership } = this.parts
    if (peer === self) return
    gate.disconnect(peer)
    if (!gate.isClient) membership.evict(peer)
  }
}

/** The bytes that the issuer signs. */
export function revocationBytes(cluster: string, { peer, atMs, wasMember }: Said): Uint8Array {
  return encodeUtf8(JSON.stringify(['dynamesh revocation 1', cluster, peer, atMs, wasMember]))
}

function isForgottenBefore(a: Said, b: Said): boolean {
  if (a.wasMember !== b.wasMember) return b.wasMember
  return a.atMs === b.atMs ? a.peer < b.peer : a.atMs < b.atMs
}

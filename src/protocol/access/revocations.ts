/**
 * The peers that are locked out. A revocation is signed by an operator, stored, and passed to all connected members. Members also compare
 * digests of their lists when they connect and every few seconds. Clients learn only of revoked members.
 *
 * A full list forgets its oldest revocation of a peer that was no member. All peers use the same order and no clock, so their lists
 * converge. An operator adds to a full list only if that oldest one has outlived every client's ticket.
 */
import { equalBytes } from '../../core/bytes.ts'
import { encodeUtf8 } from '../../core/codec.ts'
import { isStoreError } from '../../core/errors.ts'
import { sha256 } from '../../core/hash.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { arrivalsMax, clientTicketMsMax, revocationBatchMax, revocationBranches, revocationsMax } from '../../core/limits.ts'
import type { MemberSigner } from '../../core/members/member-record.ts'
import { checkTicket, clockSkewMsMax } from '../../core/members/ticket.ts'
import type { ScannedRow } from '../machine/effect.ts'
import { Machine, Timer } from '../machine/io.ts'
import { metaKey } from '../machine/storage-layout.ts'
import { Semaphore, spawn, wait, type Task } from '../machine/task.ts'
import { MemberKeeper, type MemberRows } from '../membership/member-keeper.ts'
import { rowCodec } from '../wire/fields.ts'
import { parts as wireParts, ticketsOf, type MessageOf, type Revocation } from '../wire/messages.ts'
import type { Gate, GateOptions, GateParts } from './gate.ts'

const compareEveryMs = 2000
export const revocationRow = rowCodec('a revocation', wireParts.Revocation)

/** Without a peer, the prefix of all such rows. */
export function revocationKey(peer = ''): Uint8Array {
  return metaKey(`revoked/${peer}`)
}

export interface RevocationsOptions extends GateOptions {
  readonly signer: MemberSigner
  /** @default none */
  readonly revocationRows?: readonly ScannedRow[]
  /** @default `revocationsMax` */
  readonly revocationsMax?: number
}

type RevocationsParts = Pick<GateParts, 'io' | 'self' | 'membership'> & { readonly gate: Gate }

export class Revocations extends Machine<RevocationsParts> {
  readonly #options: RevocationsOptions
  readonly #byPeer = new Map<PeerId, Revocation & { readonly branch: number }>()
  /** For each branch, the XOR of 4 bytes of its revocations' hashes. */
  readonly #digests = new Uint8Array(4 * revocationBranches)
  readonly #keeper = new MemberKeeper({ io: this.io, allKept: () => undefined })
  readonly #timer = new Timer(this.io, () => this.#compare())
  readonly #checking = new Semaphore(1)
  /** Callers that wait until another member passes their revocation back. */
  readonly #waiting = new Set<{ readonly peer: PeerId; end(isConfirmed: boolean): void }>()
  #arrivals = 0
  #turn = 0

  constructor(parts: RevocationsParts, options: RevocationsOptions) {
    super(parts)
    this.#options = options
    for (const revocation of (options.revocationRows ?? []).flatMap(({ value }) => revocationRow.decode(value) ?? [])) this.#add(revocation)
  }

  has(peer: PeerId): boolean {
    return this.#byPeer.has(peer)
  }

  /** False while one more would push out a revocation whose peer may still have a valid ticket. */
  hasRoom(wallMs: number): boolean {
    const first = this.#byPeer.size < this.#most ? undefined : this.#firstForgotten()
    return first === undefined || (!first.wasMember && wallMs - first.atMs > clientTicketMsMax + clockSkewMsMax)
  }

  /** A crash may have kept a revocation and lost its eviction. */
  start(): void {
    for (const peer of this.parts.membership.view.present) if (this.has(peer)) this.#lockOut(peer)
    if (this.#byPeer.size > 0) this.#timer.after(compareEveryMs)
  }

  /** `done` is called once another member has the revocation, or after `timeoutMs`. A peer that is alone waits only for its disk. */
  revoke(peer: PeerId, timeoutMs: number, done: (isConfirmed: boolean) => void): void {
    const { self, membership } = this.parts
    const known = this.#byPeer.get(peer)
    const said = {
      peer,
      atMs: Math.max(Math.floor(this.io.now.wallMs), (known?.atMs ?? 0) + 1),
      wasMember: known?.wasMember === true || membership.view.get(peer) !== undefined
    }
    const waiter = { peer, end: (isConfirmed: boolean): void => (this.#waiting.delete(waiter) ? done(isConfirmed) : undefined) }
    this.#waiting.add(waiter)
    this.io.at(this.nowMs + timeoutMs, () => waiter.end(false))
    const signature = this.#options.signer.sign(revocationBytes(this.#options.configuration.cluster, said))
    this.#take([{ ...said, issuer: self, signature, ticket: membership.record?.ticket ?? new Uint8Array() }], () => {
      if (membership.view.present.length === 1 && membership.record?.durable === true)
        this.io.at(0, () => waiter.end(this.#keeper.isKept(peer)))
    })
  }

  /** Takes revocations from a backup, and passes them on. Returns how many are not valid in this cluster. */
  *restore(revocations: readonly Revocation[]): Task<number> {
    if (this.parts.gate.isOpen) return revocations.length
    const { valid, refused } = yield* this.#checking.run(this.#checked(revocations))
    yield* wait(written => this.#take(valid, written))
    return refused
  }

  connected(peer: PeerId): void {
    const { gate, membership } = this.parts
    if (this.#byPeer.size === 0 || gate.isClient) return
    if (gate.members.has(peer)) this.#sendDigests(peer, false)
    else if (gate.clients.has(peer))
      this.#send(
        peer,
        membership.view.all().flatMap(({ peerId }) => this.#byPeer.get(peerId) ?? [])
      )
  }

  /** `from` is a member. */
  receive(from: PeerId, { revocations, digests, isAnswer }: MessageOf<'tickets'>): void {
    if (this.parts.gate.isOpen) return
    for (const waiter of this.#waiting) if (revocations.some(({ peer }) => peer === waiter.peer)) waiter.end(true)
    // Those beyond the bound come again with a comparison.
    if (revocations.length > 0 && this.#arrivals < arrivalsMax) {
      this.#arrivals += 1
      spawn(this.#checking.run(this.#check(revocations)), () => (this.#arrivals -= 1))
    }
    if (digests.length === 0 || equalBytes(digests, this.#digests)) return
    const differing = [...this.#byPeer.values()].filter(
      ({ branch }) => !equalBytes(digestAt(digests, branch), digestAt(this.#digests, branch))
    )
    this.#send(from, differing)
    if (!isAnswer) this.#sendDigests(from, true)
  }

  get #most(): number {
    return this.#options.revocationsMax ?? revocationsMax
  }

  #compare(): void {
    const { gate } = this.parts
    if (gate.isClient) return
    this.#timer.after(compareEveryMs)
    const peer = [...gate.members.keys()][this.#turn++ % gate.members.size]
    if (peer !== undefined) this.#sendDigests(peer, false)
  }

  #sendDigests(to: PeerId, isAnswer: boolean): void {
    this.io.send(to, ticketsOf({ digests: this.#digests.slice(), isAnswer }))
  }

  #send(to: PeerId, revocations: readonly Revocation[]): void {
    const lane = revocations.length > revocationBatchMax ? 'bulk' : 'request'
    for (let at = 0; at < revocations.length; at += revocationBatchMax)
      this.io.send(to, ticketsOf({ revocations: revocations.slice(at, at + revocationBatchMax) }), lane)
  }

  *#check(revocations: readonly Revocation[]): Task {
    this.#take((yield* this.#checked(revocations)).valid)
  }

  /** Judges those that are new. One in each step, because a signature takes milliseconds in a browser. */
  *#checked(revocations: readonly Revocation[]): Task<{ readonly valid: readonly Revocation[]; readonly refused: number }> {
    const valid: Revocation[] = []
    const news = revocations.filter(each => this.#isNews(each))
    for (const revocation of news) {
      // A copy, because it outlives its frame.
      if (this.#isValid(revocation))
        valid.push({ ...revocation, signature: revocation.signature.slice(), ticket: revocation.ticket.slice() })
      else this.io.count('refused.ERR_FORBIDDEN')
      yield* this.io.sleep(0)
    }
    return { valid, refused: news.length - valid.length }
  }

  /** It stays valid when its issuer's ticket expires or is revoked. Otherwise new members would let revoked peers in. */
  #isValid(revocation: Revocation): boolean {
    const { configuration, verifier } = this.#options
    const { issuer, ticket, signature } = revocation
    try {
      checkTicket(ticket, issuer, configuration, verifier)
      return this.parts.gate.isOperator(ticket) && verifier.verify(issuer, revocationBytes(configuration.cluster, revocation), signature)
    } catch (error) {
      if (!isStoreError(error)) throw error
      return false
    }
  }

  #isNews(revocation: Revocation): boolean {
    const known = this.#byPeer.get(revocation.peer)
    return known === undefined || isForgottenBefore(known, revocation)
  }

  /** They take effect at once, and are passed on when their write has ended. */
  #take(revocations: readonly Revocation[], told?: () => void): void {
    const { gate, membership } = this.parts
    const rows: MemberRows[] = []
    const news: Revocation[] = []
    for (const revocation of revocations) {
      if (!this.#isNews(revocation)) continue
      const { peer } = revocation
      const forgotten = this.#add(revocation)
      if (forgotten === peer) continue
      if (forgotten !== undefined) rows.push({ peer: forgotten, batch: [{ type: 'delete', key: revocationKey(forgotten) }] })
      rows.push({ peer, batch: [{ type: 'put', key: revocationKey(peer), value: revocationRow.encode(revocation) }] })
      news.push(revocation)
      this.#lockOut(peer)
      this.io.report({ type: 'revoked', peer })
      this.#timer.by(this.nowMs + compareEveryMs)
    }
    this.#keeper.keep(rows, () => {
      if (gate.isClient) return
      // The issuer may not have known that the peer had become a member.
      const ofMembers = news.filter(({ peer, wasMember }) => wasMember || membership.view.get(peer) !== undefined)
      for (const member of gate.members.keys()) this.#send(member, news)
      // Clients compare no digests, so they are told more than once.
      const tellClients = (): void => gate.clients.forEach((_pass, client) => this.#send(client, ofMembers))
      if (ofMembers.length > 0) for (const ms of [0, compareEveryMs]) this.io.at(this.nowMs + ms, tellClients)
      told?.()
    })
  }

  #lockOut(peer: PeerId): void {
    const { self, gate, membership } = this.parts
    if (peer === self) return
    gate.disconnect(peer)
    if (!gate.isClient) membership.evict(peer)
  }

  /** Returns the peer that was forgotten to make room. */
  #add(revocation: Revocation): PeerId | undefined {
    const known = this.#byPeer.get(revocation.peer)
    if (known !== undefined) this.#toggleDigest(known)
    this.#byPeer.set(revocation.peer, { ...revocation, branch: this.#toggleDigest(revocation) })
    const first = this.#byPeer.size > this.#most ? this.#firstForgotten() : undefined
    if (first === undefined) return undefined
    this.#toggleDigest(first)
    this.#byPeer.delete(first.peer)
    return first.peer
  }

  /** Returns the revocation's branch. */
  #toggleDigest(revocation: Revocation): number {
    const hash = sha256(revocationBytes(this.#options.configuration.cluster, revocation))
    const branch = (hash[4] ?? 0) % revocationBranches
    const digest = digestAt(this.#digests, branch)
    digest.set(digest.map((byte, index) => byte ^ (hash[index] ?? 0)))
    return branch
  }

  #firstForgotten(): Revocation {
    return [...this.#byPeer.values()].reduce((first, other) => (isForgottenBefore(other, first) ? other : first))
  }
}

/** The bytes that the issuer signs. */
export function revocationBytes(cluster: string, { peer, atMs, wasMember }: Pick<Revocation, 'peer' | 'atMs' | 'wasMember'>): Uint8Array {
  return encodeUtf8(JSON.stringify(['dynamesh revocation 1', cluster, peer, atMs, wasMember]))
}

function isForgottenBefore(a: Revocation, b: Revocation): boolean {
  if (a.wasMember !== b.wasMember) return b.wasMember
  return a.atMs === b.atMs ? a.peer < b.peer : a.atMs < b.atMs
}

function digestAt(digests: Uint8Array, branch: number): Uint8Array {
  return digests.subarray(4 * branch, 4 * branch + 4)
}

/**
 * A replicated list of an operator's signed statements about peers, such as a revocation list. It
 * has at most one statement for each peer. A statement is stored, and broadcast to all connected
 * members. For anti-entropy, members compare digests of their lists when they connect and every few
 * seconds.
 *
 * A member's statements pass through three steps: `receive` queues them, the method `checked`
 * verifies their signatures, and `take` stores them and passes them on.
 *
 * A full list evicts one statement. All peers choose it by the same order and without a clock, so
 * their lists converge.
 */
import { equalBytes } from '../../core/bytes/bytes.ts'
import { isStoreError } from '../../core/errors.ts'
import { sha256 } from '../../core/bytes/hash.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { arrivalsMax, revocationBatchMax, revocationBranches } from '../../core/limits.ts'
import type { MemberSigner } from '../../core/members/member-record.ts'
import { checkTicket } from '../../core/members/ticket.ts'
import type { ScannedRow } from '../machine/effect.ts'
import { Machine, Timer } from '../machine/io.ts'
import { Semaphore, spawn, type Task } from '../machine/task.ts'
import { MemberWriter, type MemberRows } from '../membership/member-writer.ts'
import type { Message } from '../wire/messages.ts'
import type { Gate, GateOptions, GateDependencies } from './gate.ts'

export const compareEveryMs = 2000

interface Signature {
  readonly issuer: PeerId
  readonly signature: Uint8Array
  /** The issuer's ticket. */
  readonly ticket: Uint8Array
}

type Signed<Payload> = Payload & Signature

/** What members tell each other of their lists. */
export interface ListUpdate<Statement> {
  /** The statements. The field is named after the one in the wire message `cutoffs`. */
  readonly notes: readonly Statement[]
  readonly digests: Uint8Array
  /** True if these digests are the reply to the receiver's digests, and so need no reply. */
  readonly isAnswer: boolean
}

/** What sets one list apart from another. */
interface StatementKind<Payload> {
  readonly statementsMax: number
  readonly row: {
    encode(statement: Signed<Payload>): Uint8Array
    decode(stored: Uint8Array): Signed<Payload> | undefined
  }
  rowKey(peer: PeerId): Uint8Array
  signedBytes(payload: Payload): Uint8Array
  messageOf(update: ListUpdate<Signed<Payload>>): Message
  /**
   * The order in which a full list evicts statements. Of two statements about one peer, the
   * statement that would be evicted later replaces the other.
   */
  isForgottenBefore(a: Payload, b: Payload): boolean
  /** True for a statement that is not worth taking any more. */
  isOutlived?(payload: Payload): boolean
  /** Called when a new statement takes effect. */
  took(statement: Signed<Payload>): void
  /** Called when this member has passed new statements on to the others. */
  passedOn?(statements: readonly Signed<Payload>[]): void
}

export interface SignedListOptions extends GateOptions {
  readonly signer: MemberSigner
}

export type SignedListDependencies = Pick<GateDependencies, 'io' | 'self' | 'membership'> & {
  readonly gate: Gate
  readonly member: { readonly evictions: { evict(peer: PeerId): void } } | undefined
}

export class SignedList<
  Payload extends { readonly peer: PeerId }
> extends Machine<SignedListDependencies> {
  /** Is called with the statements that a member sends, known or not. */
  onReceived: ((statements: readonly Payload[]) => void) | undefined
  readonly #options: SignedListOptions
  readonly kind: StatementKind<Payload>
  readonly #byPeer = new Map<PeerId, Signed<Payload> & { readonly branch: number }>()
  /**
   * A statement's hash assigns it to a *branch*, and members send only the branches that differ.
   * This has 4 bytes for each branch: the XOR of the first 4 bytes of its statements' hashes.
   */
  readonly #digests = new Uint8Array(4 * revocationBranches)
  readonly #writer = new MemberWriter({ io: this.io, allDurable: () => undefined })
  readonly #timer = new Timer(this.io, () => this.#compareWithNextMember())
  readonly #checkMutex = new Semaphore(1)
  /** The number of updates whose statements wait to be verified. */
  #pendingChecks = 0
  #roundRobin = 0

  constructor(
    dependencies: SignedListDependencies,
    options: SignedListOptions,
    rows: readonly ScannedRow[],
    kind: StatementKind<Payload>
  ) {
    super(dependencies)
    this.#options = options
    this.kind = kind
    for (const statement of rows.map(({ value }) => kind.row.decode(value)))
      if (statement !== undefined) this.#add(statement)
  }

  get size(): number {
    return this.#byPeer.size
  }

  get(peer: PeerId): Signed<Payload> | undefined {
    return this.#byPeer.get(peer)
  }

  /** True when the newest statement about the peer is durable here. */
  isKept(peer: PeerId): boolean {
    return this.#writer.isDurable(peer)
  }

  /** If the list is full, the statement that is evicted to make space for the next one. */
  get nextForgotten(): Payload | undefined {
    return this.size < this.kind.statementsMax ? undefined : this.#firstForgotten()
  }

  start(): void {
    if (this.size > 0) this.#timer.after(compareEveryMs)
  }

  connected(peer: PeerId): void {
    const { gate } = this.dependencies
    if (this.size > 0 && !gate.isClient && gate.members.has(peer)) this.#sendDigests(peer, false)
  }

  /** Takes an update from a member: queues its statements, and answers its digests. */
  receive(
    from: PeerId,
    { notes: statements, digests, isAnswer }: ListUpdate<Signed<Payload>>
  ): void {
    // An open cluster has no tickets, and so no operator whose signature could count.
    if (this.dependencies.gate.isOpen) return
    this.onReceived?.(statements)
    // Statements that find the queue full are dropped. The next comparison brings them again.
    if (statements.length > 0 && this.#pendingChecks < arrivalsMax) {
      this.#pendingChecks += 1
      spawn(this.#checkMutex.run(this.#verifyAndTake(statements)), () => (this.#pendingChecks -= 1))
    }
    this.#sendDifferences(from, digests, isAnswer)
  }

  /**
   * Sends the statements of the branches whose digests differ from the other peer's. Then it sends
   * this peer's own digests, so that the other peer sends its statements in turn. That is skipped
   * if the other's digests were an answer (`isAnswer`), since it has then sent its statements
   * already.
   */
  #sendDifferences(to: PeerId, digests: Uint8Array, isAnswer: boolean): void {
    if (digests.length === 0 || equalBytes(digests, this.#digests)) return
    const differing = [...this.#byPeer.values()].filter(
      ({ branch }) => !equalBytes(digestAt(digests, branch), digestAt(this.#digests, branch))
    )
    this.send(to, differing)
    if (!isAnswer) this.#sendDigests(to, true)
  }

  send(to: PeerId, statements: readonly Signed<Payload>[]): void {
    const lane = statements.length > revocationBatchMax ? 'bulk' : 'request'
    for (let at = 0; at < statements.length; at += revocationBatchMax) {
      const update = {
        notes: statements.slice(at, at + revocationBatchMax),
        digests: new Uint8Array(),
        isAnswer: false
      }
      this.io.send(to, this.kind.messageOf(update), lane)
    }
  }

  /**
   * Verifies the statements that are new. It yields to other work after each statement, because
   * checking a signature takes milliseconds in a browser.
   */
  *checked(
    statements: readonly Signed<Payload>[]
  ): Task<{ readonly valid: readonly Signed<Payload>[]; readonly refused: number }> {
    const valid: Signed<Payload>[] = []
    const fresh = statements.filter(each => this.#isNew(each))
    for (const statement of fresh) {
      // The bytes are copied, because the statement outlives the network frame that it came in.
      if (this.#isValid(statement))
        valid.push({
          ...statement,
          signature: statement.signature.slice(),
          ticket: statement.ticket.slice()
        })
      else this.io.count('refused.ERR_FORBIDDEN')
      yield* this.io.sleep(0)
    }
    return { valid, refused: fresh.length - valid.length }
  }

  /**
   * Takes verified statements. They take effect at once, and are sent to the other members when
   * their write to this peer's storage has ended.
   */
  take(statements: readonly Signed<Payload>[], done?: () => void): void {
    const { gate } = this.dependencies
    const kind = this.kind
    const rows: MemberRows[] = []
    const fresh: Signed<Payload>[] = []
    for (const statement of statements) {
      if (!this.#isNew(statement)) continue
      const { peer } = statement
      const forgotten = this.#add(statement)
      // A full list may evict the new statement itself.
      if (forgotten === peer) continue
      if (forgotten !== undefined) rows.push(this.#deletionOf(forgotten))
      rows.push({
        peer,
        batch: [{ type: 'put', key: kind.rowKey(peer), value: kind.row.encode(statement) }]
      })
      fresh.push(statement)
      kind.took(statement)
      this.#timer.by(this.nowMs + compareEveryMs)
    }
    this.#writer.write(rows, () => {
      if (gate.isClient) return
      for (const member of gate.members.keys()) this.send(member, fresh)
      kind.passedOn?.(fresh)
      done?.()
    })
  }

  forgetOutlived(): void {
    const outlived = [...this.#byPeer.values()].filter(
      statement => this.kind.isOutlived?.(statement) === true
    )
    for (const statement of outlived) this.#remove(statement)
    this.#writer.write(outlived.map(({ peer }) => this.#deletionOf(peer)))
  }

  #deletionOf(peer: PeerId): MemberRows {
    return { peer, batch: [{ type: 'delete', key: this.kind.rowKey(peer) }] }
  }

  #compareWithNextMember(): void {
    const { gate } = this.dependencies
    if (gate.isClient || this.size === 0) return
    this.#timer.after(compareEveryMs)
    const peer = [...gate.members.keys()][this.#roundRobin++ % gate.members.size]
    if (peer !== undefined) this.#sendDigests(peer, false)
  }

  #sendDigests(to: PeerId, isAnswer: boolean): void {
    this.io.send(to, this.kind.messageOf({ notes: [], digests: this.#digests.slice(), isAnswer }))
  }

  *#verifyAndTake(statements: readonly Signed<Payload>[]): Task {
    this.take((yield* this.checked(statements)).valid)
  }

  /**
   * True if an operator has signed the statement. It does not matter whether that operator's ticket
   * has expired or was revoked since. Say that Ada, an operator, revokes Eve, and Ada's ticket then
   * expires. A member that joins later checks the statement for the first time. If it refused the
   * statement, it would admit Eve.
   */
  #isValid(statement: Signed<Payload>): boolean {
    const { configuration, verifier } = this.#options
    const { issuer, ticket, signature } = statement
    try {
      checkTicket(ticket, issuer, configuration, verifier)
      return (
        this.dependencies.gate.isOperator(ticket) &&
        verifier.verify(issuer, this.kind.signedBytes(statement), signature)
      )
    } catch (error) {
      if (!isStoreError(error)) throw error
      return false
    }
  }

  #isNew(statement: Payload): boolean {
    const known = this.#byPeer.get(statement.peer)
    return (
      this.kind.isOutlived?.(statement) !== true &&
      (known === undefined || this.kind.isForgottenBefore(known, statement))
    )
  }

  /** Returns the peer whose statement was evicted from a full list. */
  #add(statement: Signed<Payload>): PeerId | undefined {
    const known = this.#byPeer.get(statement.peer)
    if (known !== undefined) this.#toggleDigest(known)
    this.#byPeer.set(statement.peer, { ...statement, branch: this.#toggleDigest(statement) })
    const first = this.size > this.kind.statementsMax ? this.#firstForgotten() : undefined
    if (first !== undefined) this.#remove(first)
    return first?.peer
  }

  #remove(statement: Payload): void {
    this.#toggleDigest(statement)
    this.#byPeer.delete(statement.peer)
  }

  /** Adds a statement to its branch's digest, or removes it again. Returns the branch. */
  #toggleDigest(statement: Payload): number {
    const hash = sha256(this.kind.signedBytes(statement))
    const branch = (hash[4] ?? 0) % revocationBranches
    const digest = digestAt(this.#digests, branch)
    digest.set(digest.map((byte, index) => byte ^ (hash[index] ?? 0)))
    return branch
  }

  #firstForgotten(): Payload {
    return [...this.#byPeer.values()].reduce((first, other) =>
      this.kind.isForgottenBefore(other, first) ? other : first
    )
  }
}

function digestAt(digests: Uint8Array, branch: number): Uint8Array {
  return digests.subarray(4 * branch, 4 * branch + 4)
}

/**
 * Claims are uniqueness constraints: names that only one action may hold, such as a seat. A claim
 * is a linearizable register (`../agree/agree.ts`) whose value is its *holder*, an action's name in
 * the form `SENDER:ID`.
 *
 * An action takes its claims while the app's `decide` runs. Only afterwards do the back ends agree
 * on its *decision*, which accepts or refuses it. An accepting decision lists the claims that the
 * action has won. So a holder counts only if it was accepted, and this claim is in that list.
 * Decisions expire, so the claims of an accepted action are also written to a key without an
 * expiry.
 *
 * A later action, such as a cancellation, can *release* a claim. That writes a further key without
 * an expiry, which says that this holder has lost this claim. Emptying the register would not do.
 * Say that two back ends run `decide` for Ada's booking, and one of them stalls. The booking is
 * accepted, and later cancelled. The stalled back end then wakes up, finds the register empty, and
 * takes the seat again for the cancelled booking.
 *
 * Only one action may release a holder's claim. Say that two actions cancel Ada's booking, and Ben
 * books the seat after the first. The slower one cannot free Ben's claim. But if it were accepted,
 * its writes to the app's own data would erase his booking there. So an action must first take a
 * second claim, the *right to release*, whose name is made of the claim and its holder.
 */
import { jitteredBackoffMs } from '../../dynamo/core/backoff.ts'
import { reservedKeys } from '../keys/reserved-keys.ts'
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../dynamo/core/bytes/hash.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { claimBytesMax } from '../../dynamo/core/limits.ts'
import { pause } from '../../store/support/pause.ts'
import {
  answersList,
  claimKey,
  decisionKey,
  keptClaimsKey,
  releaseKey
} from '../keys/action-keys.ts'
import { utf8, utf8Bytes } from '../../store/support/text.ts'
import { agreeIn } from '../agree/agree.ts'
import { majorityOf, Proposer, type ProposerDependencies } from '../agree/paxos.ts'
import { anyJson, refused, type Decision } from './stored.ts'

/** How long an action waits for an undecided holder. The timeout breaks deadlocks. */
const holderTimeoutMs = 10_000
const polling = { firstMs: 10, longestMs: 1000 }
const rightPrefix = `${reservedKeys.actions}:release:`

export class Claims {
  readonly #dependencies: ProposerDependencies
  readonly #expiresAt: number

  /** `expiresAt` is the expiry of the decisions that this object writes. */
  constructor(dependencies: ProposerDependencies, expiresAt: number) {
    this.#dependencies = dependencies
    this.#expiresAt = expiresAt
  }

  /**
   * True if `action` holds the claim now. Nobody takes it away while `action` is undecided: a rival
   * action that has waited too long must first get a refusal agreed as the decision of `action`
   * (`#stillHolds`).
   */
  async take(claim: string, action: string): Promise<boolean> {
    const { peer, signal } = this.#dependencies
    // Say that Ada's booking was accepted long ago, and its decision has expired. A modified client
    // sends the same action id again. The seat's register still names that action, so the
    // repetition would seem to win the seat, and be accepted a second time. Therefore an action
    // whose claims `keep` has already stored gets no claim.
    const kept = peer.get(keptClaimsKey(action), { ...majorityOf(peer).read, signal })
    const [{ values }, isHeld] = await Promise.all([kept, this.#take(claim, action)])
    return isHeld && values.length === 0
  }

  async #take(claim: string, action: string): Promise<boolean> {
    // The first pass takes the register only if it is empty. If it names a holder that turns out to
    // have lost the claim, the next pass replaces exactly that holder.
    let staleHolder: string | undefined
    const takeIfFree = (old: string | undefined): string =>
      old === staleHolder ? action : (old ?? action)
    for (;;) {
      const holder = await this.#change(claim, takeIfFree)
      if (holder === action) return true
      if (await this.#stillHolds(holder, claim)) return false
      staleHolder = holder
    }
  }

  /** Returns the claim's holder, `SENDER:ID`, if its ID is `id` and it still holds the claim. */
  async holderOf(claim: string, id: string): Promise<string | undefined> {
    const holder = await this.#change(claim, old => old)
    return holder?.endsWith(`:${id}`) === true && (await this.#stillHolds(holder, claim))
      ? holder
      : undefined
  }

  /**
   * Stores the claims of an accepted action without an expiry. Call it once the decision is agreed.
   */
  async keep(action: string, claims: readonly string[]): Promise<void> {
    const { peer, signal } = this.#dependencies
    const key = keptClaimsKey(action)
    const { read, write } = majorityOf(peer)
    await peer.update(key, () => anyJson.encode(claims), { ...read, ...write, signal })
  }

  /**
   * Releases a claim, by writing a key that names both the claim and its holder. If this call is
   * repeated after Ben has taken the claim from Ada, it therefore does not free his claim.
   */
  async release(claim: string, holder: string): Promise<void> {
    const { peer, signal } = this.#dependencies
    const { read, write } = majorityOf(peer)
    await peer.update(releaseOf(claim, holder), () => '', { ...read, ...write, signal })
  }

  /**
   * Frees the rights to release that an action holds. Call it when the action is *abandoned*: it
   * was accepted, but will never be completed, and so never use them. A later action can then take
   * them.
   */
  async giveUpRights(action: string, claims: readonly string[]): Promise<void> {
    for (const claim of claims) if (claim.startsWith(rightPrefix)) await this.release(claim, action)
  }

  /**
   * True if `holder` has been accepted with this claim, and has not released it. It waits a while
   * for a holder that is undecided.
   */
  async #stillHolds(holder: string, claim: string): Promise<boolean> {
    const { peer, environment, signal } = this.#dependencies
    const options = { ...majorityOf(peer).read, signal }
    if ((await peer.get(releaseOf(claim, holder), options)).values.length > 0) return false
    // The loop below waits for the holder to be decided. If `keep` has stored the holder's claims,
    // they settle the question. An answer for the holder's device only shows that it has been
    // decided, so its decision is read below. The same happens after the timeout.
    const at = holder.lastIndexOf(':')
    const sender = holder.slice(0, at)
    const id = holder.slice(at + 1)
    const deadlineMs = environment.monotonicMs() + holderTimeoutMs
    for (let poll = 1; ; poll++) {
      const [kept] = (await peer.get(keptClaimsKey(holder), options)).values
      if (kept !== undefined) return (anyJson.decode(kept) as readonly string[]).includes(claim)
      const { values: answers } = await peer.get([answersList(sender), id], options)
      if (answers.length > 0 || environment.monotonicMs() >= deadlineMs) break
      await pause(environment, jitteredBackoffMs(environment, poll, polling), signal)
    }
    // This reads the holder's decision. If the holder has none yet, a refusal is agreed for it
    // here. Otherwise the holder could be accepted later, with a claim that the caller has taken
    // from it meanwhile.
    const decision = await new Proposer<Decision>(
      this.#dependencies,
      decisionKey(holder),
      this.#expiresAt
    ).propose(old => old ?? refused('conflict', 'Somebody else asked for it at the same time.'))
    return decision.refusal === undefined && decision.claims.includes(claim)
  }

  #change<Next extends string | undefined>(
    claim: string,
    change: (holder: string | undefined) => Next
  ): Promise<Next> {
    const { peer, environment, signal } = this.#dependencies
    return agreeIn<Next>(environment, peer, claimKey(claim), change, { signal })
  }
}

export function checkClaim(claim: string): void {
  if (typeof claim !== 'string' || claim === '' || utf8Bytes(claim) > claimBytesMax)
    throw new StoreError('ERR_OPTIONS', `A claim must be a text of 1..${claimBytesMax} bytes.`)
  if (claim.startsWith(rightPrefix))
    throw new StoreError('ERR_OPTIONS', `A claim must not begin with ${rightPrefix}`)
}

/** The claim that an action needs to release this claim of this holder. */
export function rightToRelease(claim: string, holder: string): string {
  return rightPrefix + hashOf(releaseOf(claim, holder))
}

function releaseOf(claim: string, holder: string): string {
  return releaseKey(holder, hashOf(claim))
}

function hashOf(text: string): string {
  return toHex(sha256(utf8(text)))
}

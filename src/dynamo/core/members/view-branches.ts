/**
 * A two-level Merkle tree over a membership view. The root hash identifies the whole view. Members
 * are grouped into branches by a hash of their ids, and the branch hashes tell two peers with large
 * views which members to compare.
 *
 * Each hash is the sum of its records' hashes (`trie-sum.ts`), so the cost of an update does not
 * grow with the number of members. The code calls a hash a *sum* while it is held as two 32-bit
 * *words*, and a *digest* once it is encoded for other peers.
 *
 * A *view* is a peer's list of the cluster's members, with one record for each. Views are
 * immutable, and each change makes a new one, with a new `ViewHashes`. The root hash is computed at
 * once. The branch hashes are computed only on demand, because most views are replaced before
 * anybody needs them. Until then, the new object only stores the change, as a *delta* on the
 * previous object.
 */
import { encodeUtf8 } from '../bytes/codec.ts'
import { sha256 } from '../bytes/hash.ts'
import { viewBranchesMax } from '../limits.ts'
import { memberContentHash, type MemberRecord } from './member-record.ts'
import { addWords, subtractWords, type SumWords } from '../merkle/sum-words.ts'

/** Target number of members per branch. */
const BRANCH_MEMBERS = 16
/** Bytes of a branch's digest. */
export const branchDigestBytes = 8

/** A record's hash and its branch. */
interface Summand extends Readonly<SumWords> {
  /** Its branch at the maximum branch count. */
  readonly branch: number
}

const summands = new WeakMap<MemberRecord, Summand>()

/** A delta: the previous sums, and the records added and removed since. */
interface Delta {
  readonly before: ViewHashes
  readonly added: readonly MemberRecord[]
  readonly removed: readonly MemberRecord[]
  /** Number of deltas since the branch sums were last computed. */
  readonly length: number
}

/** Deltas after which branch sums are computed even if unused. Bounds the chain held in memory. */
const DELTAS_MAX = 64

/**
 * The root hash (`#total`) and the branch hashes of one view.
 */
export class ViewHashes {
  readonly #total: Readonly<SumWords>
  /**
   * The sum of each of the `viewBranchesMax` branches, as its high and its low word. For a tree
   * with fewer branches, `branchDigests` adds several of these sums together.
   */
  #words: Uint32Array | undefined
  #delta: Delta | undefined

  constructor(total: Readonly<SumWords> = { high: 0, low: 0 }, delta?: Delta) {
    this.#total = total
    this.#delta = delta
    if (delta === undefined || delta.length > DELTAS_MAX) this.#branchWords()
  }

  /** The sums after adding and removing records. */
  changed(added: readonly MemberRecord[], removed: readonly MemberRecord[] = []): ViewHashes {
    const total = { ...this.#total }
    for (const { high, low } of added.map(summandOf)) addWords(total, high, low)
    for (const { high, low } of removed.map(summandOf)) subtractWords(total, high, low)
    return new ViewHashes(total, {
      before: this,
      added,
      removed,
      length: 1 + (this.#delta?.length ?? 0)
    })
  }

  /** Hash of all records together: 64 bits as 16 hexadecimal digits. */
  digest(): string {
    const { high, low } = this.#total
    return high.toString(16).padStart(8, '0') + low.toString(16).padStart(8, '0')
  }

  /** The digests of `count` branches, one after the other. */
  branchDigests(count: number): Uint8Array {
    const words = this.#branchWords()
    const sums = new Uint32Array(count * 2)
    for (let branch = 0; branch < viewBranchesMax; branch++) {
      const high = words[branch * 2] ?? 0
      const low = words[branch * 2 + 1] ?? 0
      if (high !== 0 || low !== 0)
        updateBranch(sums, { branch: branch & (count - 1), high, low }, addWords)
    }
    const digests = new Uint8Array(count * branchDigestBytes)
    const out = new DataView(digests.buffer)
    for (const [index, word] of sums.entries()) out.setUint32(index * 4, word)
    return digests
  }

  /**
   * Computes the branch sums on first use: goes back along the deltas to the last view that has its
   * sums, and applies the deltas to a copy. Addition commutes, so their order does not matter.
   */
  #branchWords(): Uint32Array {
    if (this.#words !== undefined) return this.#words
    const steps: Delta[] = []
    let known: Uint32Array | undefined
    for (let step = this.#delta; step !== undefined; step = step.before.#delta) {
      steps.push(step)
      known = step.before.#words
    }
    const words = known === undefined ? new Uint32Array(viewBranchesMax * 2) : known.slice()
    for (const { added, removed } of steps) {
      for (const record of added) updateBranch(words, summandOf(record), addWords)
      for (const record of removed) updateBranch(words, summandOf(record), subtractWords)
    }
    this.#words = words
    this.#delta = undefined
    return words
  }
}

/** Branches for a view of this size: a power of two, 1 for a small one. */
export function branchCount(members: number): number {
  let count = 1
  while (count < viewBranchesMax && count * BRANCH_MEMBERS < members) count *= 2
  return count
}

/**
 * A member's branch at the maximum branch count. For a smaller power of two, take the remainder.
 */
export function branchOf(record: MemberRecord): number {
  return summandOf(record).branch
}

/**
 * A bitmap of the branches whose digests differ, lowest first. Both inputs have the same number of
 * branches.
 */
export function differingBranches(a: Uint8Array, b: Uint8Array): Uint8Array {
  const count = Math.min(a.length, b.length) / branchDigestBytes
  const differing = new Uint8Array(Math.ceil(count / 8))
  for (let index = 0; index < count * branchDigestBytes; index++) {
    if (a[index] === b[index]) continue
    const branch = Math.floor(index / branchDigestBytes)
    differing[branch >> 3] = (differing[branch >> 3] as number) | (1 << (branch & 7))
  }
  return differing
}

/** Whether the bit of `branch` is set. */
export function isBranchIn(bits: Uint8Array, branch: number): boolean {
  return (((bits[branch >> 3] ?? 0) >> (branch & 7)) & 1) === 1
}

function summandOf(record: MemberRecord): Summand {
  const known = summands.get(record)
  if (known !== undefined) return known
  const hash = memberContentHash(record)
  const words = new DataView(hash.buffer, hash.byteOffset)
  const branch = (sha256(encodeUtf8(record.peerId))[0] ?? 0) & (viewBranchesMax - 1)
  const summand = { branch, high: words.getUint32(0), low: words.getUint32(4) }
  summands.set(record, summand)
  return summand
}

function updateBranch(
  words: Uint32Array,
  { branch, high, low }: Summand,
  operation: typeof addWords
): void {
  const sum = { high: words[branch * 2] as number, low: words[branch * 2 + 1] as number }
  operation(sum, high, low)
  words[branch * 2] = sum.high
  words[branch * 2 + 1] = sum.low
}

/**
 * Anti-entropy for membership, which repairs lost gossip: two peers compare their views, and each
 * sends the records that the other lacks.
 *
 * They begin with the digests of the whole views. If those differ, small views are compared member
 * by member. Large views are first compared by branch (`view-branches.ts`), so a few differences
 * among a thousand members cost one kilobyte instead of fifty.
 *
 * A *branch* is a hash bucket of members. A `view-summary` has either `branches`, a digest for each
 * bucket, or `entries`, the versions of members. The opening digest is sent as `branches` too, with
 * the whole view as one bucket. With entries, `covers` says which branches they are from, and is
 * empty for the whole view.
 */
import { equalBytes, fromHex } from '../../core/bytes/bytes.ts'
import type { MemberRecord } from '../../core/members/member-record.ts'
import type { MembershipView } from '../../core/members/membership-view.ts'
import {
  branchCount,
  branchDigestBytes,
  differingBranches
} from '../../core/members/view-branches.ts'
import type { Message, MessageOf } from '../wire/messages.ts'

const NOTHING: Uint8Array = new Uint8Array(0)

/** Begins a comparison. */
export function viewDigest(view: MembershipView): Message {
  return {
    type: 'view-summary',
    entries: [],
    branches: fromHex(view.digest) ?? NOTHING,
    covers: NOTHING
  }
}

/** The reply to a digest that differs. */
export function summaryOf(view: MembershipView): Message {
  const count = branchCount(view.size)
  return count === 1
    ? wholeSummary(view)
    : { type: 'view-summary', entries: [], branches: view.branchDigests(count), covers: NOTHING }
}

/**
 * Replies with a more detailed summary, or with the records that the other peer lacks and a request
 * for its newer ones.
 */
export function answerSummary(
  view: MembershipView,
  summary: MessageOf<'view-summary'>
): MessageOf<'view-summary' | 'view-records'> {
  if (summary.branches.length > 0) return detailedSummary(view, summary.branches)
  const theirs = new Map(summary.entries.map(entry => [entry.peerId, entry]))
  const compared = covered(view, summary.covers)
  const lacking = compared.filter(record => compareVersions(theirs.get(record.peerId), record) < 0)
  const wanted = summary.entries
    .filter(entry => compareVersions(entry, view.get(entry.peerId)) > 0)
    .map(entry => entry.peerId)
  // If no version differs although the digests did, some member has two different records under one
  // version. The summary cannot show which member, so all compared records are sent.
  return {
    type: 'view-records',
    records: lacking.length + wanted.length === 0 ? compared : lacking,
    wanted
  }
}

/** Compares versions; an unknown one is older than any. */
export function compareVersions(
  a: { readonly incarnation: number; readonly sequence: number } | undefined,
  b: { readonly incarnation: number; readonly sequence: number } | undefined
): number {
  if (a === undefined || b === undefined)
    return (a === undefined ? 0 : 1) - (b === undefined ? 0 : 1)
  return a.incarnation - b.incarnation || a.sequence - b.sequence
}

/** Lists the members of the branches that differ, or all members if no branch does. */
function detailedSummary(view: MembershipView, branches: Uint8Array): MessageOf<'view-summary'> {
  const count = branches.length / branchDigestBytes
  const covers = differingBranches(branches, view.branchDigests(count))
  if (covers.every(byte => byte === 0)) return wholeSummary(view)
  return {
    type: 'view-summary',
    entries: view.inBranches(covers, count).map(versionOf),
    branches: NOTHING,
    covers: coverOf(count, covers)
  }
}

function wholeSummary(view: MembershipView): MessageOf<'view-summary'> {
  return {
    type: 'view-summary',
    entries: view.all().map(versionOf),
    branches: NOTHING,
    covers: NOTHING
  }
}

function covered(view: MembershipView, covers: Uint8Array): readonly MemberRecord[] {
  if (covers.length === 0) return view.all()
  return view.inBranches(covers.subarray(1), 2 ** (covers[0] ?? 0))
}

/**
 * Encodes `covers`. The view is divided into `count` branches. The first byte is log2(`count`), and
 * `bits` follows, in which each covered branch has its bit set.
 */
function coverOf(count: number, bits: Uint8Array): Uint8Array {
  const covers = new Uint8Array(1 + bits.length)
  covers[0] = Math.log2(count)
  covers.set(bits, 1)
  return covers
}

function versionOf({
  peerId,
  incarnation,
  sequence
}: MemberRecord): MessageOf<'view-summary'>['entries'][number] {
  return { peerId, incarnation, sequence }
}

/**
 * False for a known or older record, which is not worth a signature check. A record with the known
 * version but another issuer or signature is a different record, so it gives true.
 */
export function mayBeNewer(record: MemberRecord, known: MemberRecord | undefined): boolean {
  const compared = compareVersions(record, known)
  return (
    compared > 0 ||
    (compared === 0 &&
      !(known?.issuer === record.issuer && equalBytes(known.signature, record.signature)))
  )
}

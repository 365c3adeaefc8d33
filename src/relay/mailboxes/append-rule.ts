/**
 * Decides whether an append to a mailbox succeeds. The relay on Node.js (`catalog.ts`) and the one
 * on Cloudflare (`stored-mailbox.ts`) both apply this rule to their own storage.
 *
 * A *mailbox* is a group's log of encrypted *segments*, and its *listing* is the names of those
 * segments in order. An append is a compare-and-swap: the segment's header has a digest of the
 * listing that its writer has seen, and that must be the current listing. Say that Ada and Ben have
 * both seen segments 1 to 6, and each sends a segment 7. Ada's arrives first, and is stored. Ben
 * gets `'conflict'`, because he has not seen hers.
 */
import type { AppendResult } from '../../dynamo/ports/mailbox.ts'
import type { SegmentHeader } from '../../relay-formats/envelope.ts'
import { listingDigest, nextSegmentNumber, segmentNumberOf } from '../../relay-formats/listing.ts'
import { refusal } from './refusal.ts'

/**
 * Checks the append of the segment `name` to a mailbox whose listing is `names`.
 *
 * An append may also delete older segments, as a compaction does. Its header then lists their
 * numbers in `replaces`, and `keptDigest` is the digest of the listing without them.
 *
 * Returns `'next'` if the caller must store the segment, and `kept` then has the older segments
 * that stay. After `'stored'` or `'conflict'`, the caller changes nothing. Throws a refusal if the
 * header contradicts the listing.
 */
export function checkAppend(
  names: readonly string[],
  header: SegmentHeader,
  name: string
): AppendResult | { readonly status: 'next'; readonly kept: ReadonlySet<string> } {
  // This very segment is stored already. A browser repeats a request by itself when a reused
  // connection breaks, and the repeat must not be answered with a conflict.
  if (name === names.at(-1)) return { status: 'stored' }
  if (header.previousDigest !== listingDigest(names)) return { status: 'conflict' }
  const replaced = new Set(header.replaces)
  const kept = names.filter(each => !replaced.has(segmentNumberOf(each)))
  if (header.number !== nextSegmentNumber(names) || header.keptDigest !== listingDigest(kept))
    throw refusal('malformed')
  return { status: 'next', kept: new Set(kept) }
}

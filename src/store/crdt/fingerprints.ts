/**
 * A compact deduplication set inside a CRDT value, so that a retried edit counts once. For its
 * latest requests, the value records what each added to its counters (`attempts.ts`), so a merge
 * can subtract a request that ran twice. Of thousands of older requests it keeps only a
 * *fingerprint*, a short hash of the request's id. That is enough for a retry to see that it has
 * nothing to do, but not to subtract a duplicate afterwards.
 *
 * Fingerprints are stored in *blocks* of up to 128. The CRDT is a tree whose nodes hold tuples of
 * the type `Dotted`, and each block is stored as one such tuple, with its own meaning for the four
 * fields: `[checksum, fromMs, untilMs, json]`. The checksum of the fingerprints identifies the
 * block. The times are those of its first and its last edit. The JSON is one string, in which the
 * fingerprints follow each other without a separator.
 *
 * Merging two values takes the union of their blocks. The next edit then drops the duplicate
 * fingerprints, and the oldest ones.
 */
import { toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { crc32 } from '../../dynamo/core/bytes/crc32.ts'
import { sha256 } from '../../dynamo/core/bytes/hash.ts'
import { requestFingerprintsMax } from '../../dynamo/core/limits.ts'
import type { DotNode, Dotted } from '../api/data-types.ts'
import { utf8 } from '../support/text.ts'
import { byTime, childOf, FINGERPRINTS_NODE, JSON_TEXT, leafOf, withChildren } from './dot-store.ts'

/**
 * Ten characters of base64 are 60 bits. A lookup is a substring search in each block, so it can
 * also match by chance across two neighbouring fingerprints. Even so, a full set mistakes a new
 * request for an old one only once in 28 trillion edits.
 */
const fingerprintLength = 10
const eachFingerprint = /.{10}/g
const blockLengthMax = 128 * fingerprintLength

export function hasFingerprint(root: DotNode, request: string): boolean {
  const { values } = childOf(root, FINGERPRINTS_NODE)
  return values.length > 0 && isIn(values, fingerprintOf(request))
}

/**
 * Adds a fingerprint for each request in `timesMs`, which maps a request's id to the time of its
 * edit. Also drops duplicates, and the oldest blocks beyond the limit.
 */
export function withFingerprints(root: DotNode, timesMs: ReadonlyMap<string, number>): DotNode {
  if (timesMs.size === 0 && !root.children.has(FINGERPRINTS_NODE)) return root
  const blocks = [
    ...childOf(root, FINGERPRINTS_NODE).values,
    ...[...timesMs].map(([request, timeMs]) => blockOf(fingerprintOf(request), timeMs, timeMs))
  ]
  const remaining: Dotted[] = []
  let lengthLeft = requestFingerprintsMax * fingerprintLength
  for (const block of blocks.sort(byTime).reverse()) {
    const rest = without(remaining, block)
    if (lengthLeft > 0 && fingerprintsOf(rest) !== '') remaining.unshift(rest)
    lengthLeft -= fingerprintsOf(rest).length
  }
  return withChildren(root, [[FINGERPRINTS_NODE, leafOf(...joined(remaining))]])
}

/**
 * Returns the block without the fingerprints that later blocks have. Only blocks whose times
 * overlap with it are searched, and usually there are none.
 */
function without(later: readonly Dotted[], block: Dotted): Dotted {
  const [, fromMs, untilMs] = block
  const overlapping = later.filter(([, otherFromMs]) => otherFromMs <= untilMs)
  if (overlapping.length === 0) return block
  const unique = fingerprintsOf(block).replace(eachFingerprint, fingerprint =>
    isIn(overlapping, fingerprint) ? '' : fingerprint
  )
  return blockOf(unique, fromMs, untilMs)
}

/**
 * Joins neighbouring blocks that fit into one. Blocks are filled from the oldest on, so new
 * fingerprints go into the newest block, and a block that is full is not rewritten.
 */
function joined(blocks: readonly Dotted[]): readonly Dotted[] {
  const all: Dotted[] = []
  for (const block of blocks) {
    const last = all.at(-1)
    const both = last === undefined ? '' : fingerprintsOf(last) + fingerprintsOf(block)
    if (last === undefined || both.length > blockLengthMax) {
      all.push(block)
      continue
    }
    const [, lastFromMs] = last
    const [, fromMs, untilMs] = block
    all[all.length - 1] = blockOf(both, Math.min(lastFromMs, fromMs), untilMs)
  }
  return all
}

function blockOf(fingerprints: string, fromMs: number, untilMs: number): Dotted {
  return [`~${crc32(utf8(fingerprints))}`, fromMs, untilMs, `"${fingerprints}"`]
}

function fingerprintsOf(block: Dotted): string {
  return block[JSON_TEXT].slice(1, -1)
}

function isIn(blocks: readonly Dotted[], fingerprint: string): boolean {
  return blocks.some(block => block[JSON_TEXT].includes(fingerprint))
}

/**
 * Hashes a request's id. Taking ten characters of the id itself would not do: callers may number
 * their ids, and such ids have most of their characters in common.
 */
function fingerprintOf(request: string): string {
  return toBase64Url(sha256(utf8(request))).slice(0, fingerprintLength)
}

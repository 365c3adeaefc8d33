/**
 * A compact deduplication set inside a CRDT value, so that a retried edit counts once. For its
 * latest requests, the value records what each added to its counters (`attempts.ts`), so a merge
 * can subtract a request that ran twice. Of thousands of older requests it keeps only a
 * *fingerprint*, a short hash of the request's name. That is enough for a retry to see that it has
 * nothing to do, but not to subtract a duplicate afterwards.
 *
 * Fingerprints are stored in *blocks*. A block takes the form of any value in the CRDT's tree, a
 * tuple of four fields: `[name, fromMs, untilMs, json]`. The name is a checksum of the block's
 * fingerprints, the times are those of its first and its last edit, and the JSON is one string of
 * all its fingerprints. Merging two values takes the union of their blocks. The next edit then
 * drops the duplicate fingerprints, and the oldest ones.
 */
import { toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { crc32 } from '../../dynamo/core/bytes/crc32.ts'
import { sha256 } from '../../dynamo/core/bytes/hash.ts'
import { requestFingerprintsMax } from '../../dynamo/core/limits.ts'
import type { DotNode, Dotted } from '../api/data-types.ts'
import { utf8 } from '../support/text.ts'
import { byTime, childOf, FINGERPRINTS_NODE, JSON_TEXT, leafOf, withChildren } from './dot-store.ts'

/**
 * Ten characters are 60 bits, and they may match at any place of a block. So a full set mistakes a
 * new request for an old one once in 28 trillion edits.
 */
const fingerprintLength = 10
const eachFingerprint = /.{10}/g
const blockLengthMax = 128 * fingerprintLength

export function hasFingerprint(root: DotNode, request: string): boolean {
  const { values } = childOf(root, FINGERPRINTS_NODE)
  return values.length > 0 && isIn(values, fingerprintOf(request))
}

/**
 * Adds a fingerprint for each request in `timesMs`, which maps a request's name to the time of its
 * edit. Also drops duplicates, and the oldest blocks beyond the limit.
 */
export function withFingerprints(root: DotNode, timesMs: ReadonlyMap<string, number>): DotNode {
  const blocks = [
    ...childOf(root, FINGERPRINTS_NODE).values,
    ...[...timesMs].map(([request, timeMs]) => blockOf(fingerprintOf(request), timeMs, timeMs))
  ]
  if (blocks.length === 0) return root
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
 * Neighbours that fit into one block become one, the oldest first. So a full block stays as it is.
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
 * Hashes a request's name. Callers may number their ids, so a mere part of the name could collide.
 */
function fingerprintOf(request: string): string {
  return toBase64Url(sha256(utf8(request))).slice(0, fingerprintLength)
}

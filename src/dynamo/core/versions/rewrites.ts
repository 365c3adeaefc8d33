/**
 * A write that changes no value wins over nothing. Such a *rewrite* dismisses a conflict, stores an
 * upgrade, or encrypts with a new key. Say that Ada rewrites "milk", while Ben deletes it offline.
 * Her write is concurrent with his delete, and would bring the entry back.
 *
 * So a rewrite names the writes that it *restates*, each by a *marker* in its list of superseded
 * writes (`record.ts`). A replica drops the rewrite once a delete lists all of those writes, since
 * its writer has then seen all that the rewrite says. If Ben has missed Cem's edit, which Ada's
 * rewrite contains, the rewrite stays, as that edit would have. The dropped dot stays in the
 * context, so all other replicas drop it in an ordinary merge, also those of earlier releases.
 *
 * A marker has the form of a request id. Later writes inherit it, so it says whose it is:
 *
 * | digits | are |
 * | --- | --- |
 * | 12 | a hash of the rewrite's request id |
 * | 10 | a hash of the restated write's request id |
 * | 1 | how many markers the rewrite has. If its bounded list has lost one, it is an ordinary write |
 * | 1 | 1 if it yields to any write, and 0 if only to a delete |
 * | 8 | "same" in ASCII |
 */
import { toHex } from '../bytes/bytes.ts'
import { encodeUtf8 } from '../bytes/codec.ts'
import { sha256 } from '../bytes/hash.ts'
import { requestOf, type RequestId } from '../identifiers.ts'
import { isExpiryMarker } from './expiry-origins.ts'
import { maximalSiblings, type Sibling, type StoredRecord, type SupersededWrite } from './record.ts'

/**
 * What a rewrite gives way to. That of a data type merges with a concurrent edit, and does no harm
 * there. That of a codec could win over the edit, by last-write-wins.
 */
export type YieldsTo = 'a delete' | 'any write'

interface Rewrite {
  /** The hashes of the request ids of the writes that it restates. */
  readonly restated: readonly string[]
  readonly yieldsTo: YieldsTo
}

const tag = '73616d65'
/** A write names only `seenWritesMax` others, and its markers must leave room for real ones. */
const restatedMax = 4

const hashOf = (request: RequestId, digits: number): string =>
  toHex(sha256(encodeUtf8(request))).slice(0, digits)

export const isRewriteMarker = (request: RequestId): boolean => request.endsWith(tag)

/** The markers for the rewrite of `record` that has this stored request id. */
export function rewriteMarkers(
  record: StoredRecord,
  request: RequestId,
  yieldsTo: YieldsTo
): readonly RequestId[] {
  // If Ada dismisses two conflicts in a row, her second rewrite restates what her first one does.
  const restated = new Set(
    maximalSiblings(record)
      .filter(({ value }) => value !== undefined)
      .flatMap(sibling => rewriteOf(sibling)?.restated ?? hashOf(sibling.request, 10))
  )
  if (restated.size > restatedMax) return []
  const end = `${restated.size}${yieldsTo === 'any write' ? 1 : 0}${tag}`
  return [...restated].map(hash => `${hashOf(request, 12)}${hash}${end}` as RequestId)
}

function rewriteOf({ request, superseded }: Sibling): Rewrite | undefined {
  const all = superseded.map(write => write.request).filter(isRewriteMarker)
  if (all.length === 0) return undefined
  const own = hashOf(request, 12)
  const markers = [...new Set(all.filter(marker => marker.startsWith(own)))]
  const [first] = markers
  if (first === undefined || Number(first[22]) !== markers.length) return undefined
  return {
    restated: markers.map(marker => marker.slice(12, 22)),
    yieldsTo: first[23] === '1' ? 'any write' : 'a delete'
  }
}

/** Drops each rewrite that yields to another sibling. Returns `record` itself if there is none. */
export function withoutYieldingRewrites(record: StoredRecord): StoredRecord {
  if (record.siblings.length < 2) return record
  const rewrites = record.siblings.map(rewriteOf)
  if (rewrites.every(each => each === undefined)) return record
  // No rewrite yields to another, or two replicas could each drop one of them.
  const others = record.siblings.filter((_sibling, at) => rewrites[at] === undefined)
  const siblings = record.siblings.filter((sibling, at) => {
    const rewrite = rewrites[at]
    return rewrite === undefined || !others.some(other => yields(sibling, rewrite, other))
  })
  return siblings.length === record.siblings.length ? record : { ...record, siblings }
}

function yields(sibling: Sibling, { restated, yieldsTo }: Rewrite, other: Sibling): boolean {
  // A retry gives the rewrite a second dot, whose list may have lost a marker.
  if (other.request === sibling.request) return false
  const seen = other.superseded.map(({ request }) => hashOf(request, 10))
  if (!restated.every(hash => seen.includes(hash))) return false
  return yieldsTo === 'any write' || other.value === undefined || hasSeenDelete(other, sibling)
}

/**
 * True if `other` follows a delete that the rewrite has not seen. Ben has then made a new entry
 * under the same id, and a merge would put the old one's counts and elements into it.
 */
function hasSeenDelete(other: Sibling, rewrite: Sibling): boolean {
  return other.superseded.some(
    write => namesDelete(write) && !rewrite.superseded.some(seen => seen.request === write.request)
  )
}

/** The id of a delete ends in zeros. So does the marker of an expiry at a round time. */
export function namesDelete(write: SupersededWrite): boolean {
  return write.request === requestOf(write.request, undefined) && !isExpiryMarker(write)
}

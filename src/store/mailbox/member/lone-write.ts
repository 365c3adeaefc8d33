/**
 * Appends one value to a group's mailbox without running a peer. A page can so write at once, while
 * its engine, the large part of the library, is still loading. To the others it looks like the
 * write of a member who wrote once and never returned.
 *
 * A *mailbox* is the group's log at a relay. It consists of signed *segments*, and its *listing* is
 * their names. Each segment signs the listing before it. It also has a *summary*, which tells
 * whether the mailbox as a whole has all of the group's data, and whether it was erased.
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import {
  identifierBytes,
  requestOf,
  type ReplicaId,
  type RequestId
} from '../../../dynamo/core/identifiers.ts'
import { actorOf } from '../../../dynamo/core/actor-names.ts'
import { emptyContext, withDots } from '../../../dynamo/core/versions/causal-context.ts'
import { hybridTime } from '../../../dynamo/core/versions/hybrid-clock.ts'
import { encodeRecord } from '../../../dynamo/core/versions/record-writing.ts'
import type { WholeRecord } from '../../../dynamo/core/versions/record.ts'
import type { MailboxPort } from '../../../dynamo/ports/mailbox.ts'
import { listingDigest, nextSegmentNumber, segmentBytesOf } from '../../../relay-formats/listing.ts'
import type { Environment } from '../../support/environment.ts'
import { nonceBytes, sealSegment } from '../format/body.ts'
import type { MailboxCipher } from '../format/cipher.ts'
import { entryCodec } from '../format/entry-fields.ts'
import { SegmentReader, type SegmentSource } from './segment-reader.ts'

/**
 * The write must read the newest segment first. If that segment is larger than this, the engine
 * would load sooner, so the write is left to the engine.
 */
const headBytesMax = 256 * 1024

export interface LoneWriter extends Pick<SegmentSource, 'isSigned'> {
  readonly environment: Environment
  readonly port: Pick<MailboxPort, 'list' | 'read'>
  readonly cipher: MailboxCipher
}

/**
 * Returns the segment that adds `value` to the mailbox as it is now. `key` must be a key that
 * nobody has written. Only a key's newest entry in a mailbox counts, and this function does not
 * merge with an older one, so that older value would be hidden.
 *
 * The segment repeats the summary of the newest segment, since one more key changes nothing about
 * whether the mailbox has all of the group's data. The result is `undefined` for an empty mailbox,
 * which has no summary to repeat, and for one that a member has erased.
 */
export async function loneSegment(
  { environment, port, cipher, isSigned }: LoneWriter,
  key: Uint8Array,
  value: Uint8Array
): Promise<Uint8Array | undefined> {
  // `list` takes the digest of the listing that the caller knows, which is here the empty one. It
  // gives `undefined` if the mailbox's listing is the same.
  const names = (await port.list(listingDigest([]))) ?? []
  const source = { clock: environment, cipher, isSigned, fetch: (name: string) => port.read(name) }
  // The reader authenticates the listing, which the new segment is going to sign.
  const reader = new SegmentReader(source, names, encoded => encoded)
  const head = names.at(-1)
  if (head === undefined || segmentBytesOf(head) > headBytesMax) return undefined
  const { summary, historyBits } = await reader.read(head)
  if (summary.isErased) return undefined
  const digest = listingDigest(names)
  // The segment only adds. So the listing that it follows (`previousDigest`) and the listing that
  // it keeps (`keptDigest`) are the same, and it replaces no segment.
  const header = {
    number: nextSegmentNumber(names),
    previousDigest: digest,
    keptDigest: digest,
    replaces: [],
    usesReserve: false
  }
  const record = encodeRecord(firstRecordOf(value, environment))
  const entries = [entryCodec.encode({ key, place: undefined, record })]
  const body = { summary, entries, historyBits }
  return sealSegment(cipher, header, body, environment.randomBytes(nonceBytes))
}

/**
 * Versions the value as a replica would. Its *dot*, the id of the write, has a random actor of its
 * own, so that no replica can ever give the same dot to another write.
 */
function firstRecordOf(value: Uint8Array, environment: Environment): WholeRecord {
  const replica = toHex(environment.randomBytes(identifierBytes.replica)) as ReplicaId
  const dot = { actor: actorOf(replica, 0), counter: 1 }
  const request = requestOf(replica.padEnd(2 * identifierBytes.request, '0') as RequestId, value)
  const wallTime = hybridTime(environment.wallMs(), [])
  return {
    context: withDots(emptyContext, [dot]),
    siblings: [{ dot, request, wallTime, clusterMs: 0, value, superseded: [] }]
  }
}

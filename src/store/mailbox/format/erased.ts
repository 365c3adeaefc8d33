/**
 * Reads and writes the mark of an erased mailbox, without a running peer. Such a mailbox has one
 * empty segment that is flagged `isErased`, which tells every member to stop uploading.
 */
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import type { MailboxPort } from '../../../dynamo/ports/mailbox.ts'
import { readEnvelope, type SegmentHeader } from '../../../relay-formats/envelope.ts'
import { segmentBytesOf } from '../../../relay-formats/listing.ts'
import { isSignedFor } from '../../../relay-formats/signature.ts'
import { openBody, sealSegment } from './body.ts'
import { portableCipher } from './cipher.ts'
import type { MailboxKeys } from './keys.ts'

/** The mark has a few hundred bytes, so a larger segment need not be fetched. */
const markBytesMax = 1024

export function erasedSegment(
  keys: MailboxKeys,
  header: SegmentHeader,
  { replicaId, peerId }: { readonly replicaId: string; readonly peerId: string },
  nonce: Uint8Array
): Promise<Uint8Array> {
  const source = { origin: replicaId, keys: 0, awaited: replicaId }
  const summary = { source, writer: peerId as PeerId, wallMs: 0, isErased: true }
  return sealSegment(portableCipher(keys), header, { summary, entries: [] }, nonce)
}

/** True if the listing `names` is just a mark that a member has signed. */
export async function isErased(
  port: MailboxPort,
  keys: MailboxKeys,
  [name, ...others]: readonly string[],
  signal?: AbortSignal
): Promise<boolean> {
  if (name === undefined || others.length > 0 || segmentBytesOf(name) > markBytesMax) return false
  const segment = await port.read(name, signal)
  const envelope = segment && readEnvelope(segment)
  if (segment === undefined || envelope === undefined) return false
  const body = await openBody(portableCipher(keys), envelope)
  return body?.summary.isErased === true && isSignedFor(keys.id, segment)
}

/**
 * Detects messages that are well-formed, but that no honest peer sends: they have impossibly many
 * siblings or hints, or a clock that is impossibly high. `../roles/common-peer.ts` checks every
 * message from another member here. It drops a forged one, and reports its sender.
 *
 * The rules need no state, and are the same at every peer. That is why the sender can be blamed: if
 * Ada sends Ben a message with a forged record, Ben drops it. He never passes the record on to Cy,
 * so Cy never accuses him of Ada's forgery.
 */
import { forgedMin } from '../../core/ceiling.ts'
import { heldSiblingsMax, replicasMax } from '../../core/limits.ts'
import { highestStamp } from '../../core/versions/causal-context.ts'
import type { StoredRecord } from '../../core/versions/record.ts'
import type { Misconduct } from '../machine/misconduct.ts'
import type { KeyCopy, Message } from '../wire/messages.ts'
import { copiesIn } from '../wire/pages.ts'

type Forgery = Pick<Misconduct, 'kind' | 'evidence'> & { readonly key?: Uint8Array | undefined }

/** Returns what is forged in a message, or `undefined` if it passes the checks. */
export function forgeryIn(message: Message): Forgery | undefined {
  switch (message.type) {
    case 'replicate':
      // `hintFor` lists the owners for which the receiver is to keep the write (hinted handoff). A
      // key has at most N owners, or 2N while the ring changes from one set of owners to another.
      if (message.hintFor.length > 2 * replicasMax)
        return {
          kind: 'hint-flood',
          evidence: `One write asks for ${message.hintFor.length} hints.`,
          key: message.key
        }
      // `isOwn` says that the sender has just made this write, so it has one sibling.
      return inCopies(copiesIn(message), message.isOwn ? 1 : heldSiblingsMax)
    case 'fetched':
      return message.record && inRecord(message.record, heldSiblingsMax)
    case 'fetched-range':
      return inCopies(message.entries, heldSiblingsMax)
    case 'handoff':
      // Read repair sends the siblings of several replicas together, which may be more than one
      // replica can hold. So their number is not checked here.
      return inCopies(message.entries, Number.POSITIVE_INFINITY)
    case 'put-result':
      return inStamp(message.more.reduce((most, { stamp }) => Math.max(most, stamp), message.stamp))
    case 'ping':
    case 'pong':
      return message.timeMs < forgedMin
        ? undefined
        : { kind: 'forged-time', evidence: `It tells the cluster time ${message.timeMs} ms.` }
    default:
      return undefined
  }
}

function inCopies(copies: readonly KeyCopy[], siblingsMax: number): Forgery | undefined {
  return copies
    .map(({ key, record }) => inRecord(record, siblingsMax, key))
    .find(found => found !== undefined)
}

function inRecord(
  { context, siblings }: StoredRecord,
  siblingsMax: number,
  key?: Uint8Array
): Forgery | undefined {
  if (siblings.length <= siblingsMax) return inStamp(highestStamp(context), key)
  return {
    kind: 'sibling-flood',
    evidence: `A record has ${siblings.length} siblings, where at most ${siblingsMax} can be.`,
    key
  }
}

/** A *stamp* is a logical clock that rises with each write. None reaches `forgedMin` honestly. */
function inStamp(stamp: number, key?: Uint8Array): Forgery | undefined {
  return stamp < forgedMin
    ? undefined
    : {
        kind: 'forged-context',
        evidence: `A context claims that its key had ${stamp} writes.`,
        key
      }
}

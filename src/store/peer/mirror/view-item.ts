/**
 * The items of a watched list, in the form that a tab needs to show and to edit them. The tab's
 * copy of the list (`mirror.ts`) holds only the record of each item. The siblings are copied out of
 * that record for each reader, and are not kept.
 *
 * The running peer (the *engine*) sends the changes of a list as *patches*. An *early* patch was
 * read straight from the database, before the engine had started. A *name* is a key's bytes as a
 * string (`toMapKey`).
 */
import { fromMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import type { ReplicaId } from '../../../dynamo/core/identifiers.ts'
import { seenByWriter } from '../../../dynamo/core/versions/beginning.ts'
import {
  sealContext,
  sealWithKey,
  type ContextSeal
} from '../../../dynamo/core/versions/context-seal.ts'
import { compareDots } from '../../../dynamo/core/versions/dot.ts'
import {
  maximalSiblings,
  valueBytes,
  type WholeRecord
} from '../../../dynamo/core/versions/record.ts'
import type { Context } from '../../api/keys.ts'
import type { RangeEntry, SiblingInfo } from '../../api/requests.ts'
import { seenEarly, siblingInfos } from '../../sync/requests/read-results.ts'
import type { EngineLink } from '../service/engine-link.ts'
import type { RangePatch, RecordReader, ShownItem } from '../../sync/watch/patches.ts'

export type ViewItem = Pick<RangeEntry, 'item' | 'siblings' | 'context'>

/** An item that the running peer has sent. */
export interface ReceivedItem extends ViewItem {
  /** `item` as a name. */
  readonly name: string
  /** The size of its values. */
  readonly bytes: number
}

export interface ReceivedPatch extends Omit<RangePatch, 'changed' | 'reader'> {
  readonly changed: readonly ReceivedItem[]
}

/** `prefix` is what the keys of the list begin with, as a name. */
export function received(engineLink: EngineLink, prefix: string, patch: RangePatch): ReceivedPatch {
  const decoder = new PatchDecoder(engineLink, prefix, patch.reader)
  return { ...patch, changed: patch.changed.map(item => new ListItem(item, decoder)) }
}

/**
 * True if both items show the same writes. An engine that starts sends again each item that the page
 * has read early. Those are compared by their records, because `siblings` copies every value.
 */
export function isSameVersion(a: ReceivedItem, b: ReceivedItem): boolean {
  if (a instanceof ListItem && b instanceof ListItem) return a.hasWritesOf(b)
  return areSameWrites(
    a.siblings,
    b.siblings,
    (one, other) => one.dot === other.dot && one.requestId === other.requestId
  )
}

/**
 * Compares two lists of writes by their ids, and by whether each is a delete. The ids alone would
 * not do: a value that has expired keeps its dot, and shows as a delete.
 */
function areSameWrites<Write extends { readonly value: Uint8Array | undefined }>(
  a: readonly Write[],
  b: readonly Write[],
  haveSameIds: (one: Write, other: Write) => boolean
): boolean {
  const isSame = (one: Write, other: Write): boolean =>
    haveSameIds(one, other) && (one.value === undefined) === (other.value === undefined)
  return a.length === b.length && a.every((one, index) => isSame(one, b[index] as Write))
}

class ListItem implements ReceivedItem {
  readonly name: string
  readonly #record: WholeRecord
  readonly #decoder: PatchDecoder
  #context: Context | undefined

  constructor({ name, record }: ShownItem, decoder: PatchDecoder) {
    this.name = name
    this.#record = record
    this.#decoder = decoder
  }

  get item(): Uint8Array {
    return fromMapKey(this.name)
  }

  get bytes(): number {
    return valueBytes(this.#record)
  }

  get siblings(): readonly SiblingInfo[] {
    return siblingInfos(this.#record, this.#decoder)
  }

  get context(): Context {
    return (this.#context ??= this.#decoder.contextOf(this.name, this.#record))
  }

  hasWritesOf(item: ListItem): boolean {
    return areSameWrites(
      maximalSiblings(this.#record),
      maximalSiblings(item.#record),
      (one, other) => compareDots(one.dot, other.dot) === 0 && one.request === other.request
    )
  }
}

/**
 * Turns the records of one patch into what an app sees: the peer behind each write, and each item's
 * context. All items of the patch share one decoder.
 */
class PatchDecoder {
  readonly #engineLink: EngineLink
  readonly #prefix: string
  readonly #reader: RecordReader
  #seal: ContextSeal | undefined

  constructor(engineLink: EngineLink, prefix: string, reader: RecordReader) {
    this.#engineLink = engineLink
    this.#prefix = prefix
    this.#reader = reader
  }

  ofReplica(replica: ReplicaId): { readonly peerId: string } | undefined {
    const peerId = this.#reader.writers.get(replica)
    return peerId === undefined ? undefined : { peerId }
  }

  /**
   * Makes the token that a caller passes to a write of this item. The *seal* is the key that
   * authenticates such tokens.
   */
  contextOf(name: string, record: WholeRecord): Context {
    const { seal, isEarly } = this.#reader
    const serversMs = this.#engineLink.clock.wallMs() - this.#engineLink.clockLeadMs
    this.#seal ??= sealWithKey(seal.cluster, seal.tag, seal.key)
    // `seen` is what the context says that its holder has read. For a value that can expire, `seen`
    // also says when the value was created, which tells an edit of the old value from a new value
    // under the same key. If the value has expired, a write would begin a new one, so that time is
    // now. It goes by the servers' clocks: this device's time, less how far its clock is ahead of
    // theirs. An early read comes before the engine has started, and leaves that time out.
    const seen = isEarly ? seenEarly(record) : seenByWriter(record, serversMs)
    return sealContext(this.#seal, fromMapKey(this.#prefix + name), seen)
  }
}

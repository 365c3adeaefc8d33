/**
 * An item as a tab needs it, to show it and to make an edit to it. A mirror holds only the record
 * of a list's item. Its siblings are copies that are made for each reader, and are not kept.
 */
import { fromMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import type { ReplicaId } from '../../../dynamo/core/identifiers.ts'
import { seenByWriter } from '../../../dynamo/core/versions/beginning.ts'
import {
  sealContext,
  sealWithKey,
  type ContextSeal
} from '../../../dynamo/core/versions/context-seal.ts'
import { valueBytes, type WholeRecord } from '../../../dynamo/core/versions/record.ts'
import type { Context } from '../../api/keys.ts'
import type { RangeEntry, SiblingInfo } from '../../api/requests.ts'
import { seenEarly, siblingInfos } from '../../sync/requests/read-results.ts'
import type { Link } from '../service/link.ts'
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
export function received(link: Link, prefix: string, patch: RangePatch): ReceivedPatch {
  const results = new Results(link, prefix, patch.reader)
  return { ...patch, changed: patch.changed.map(item => new ListItem(item, results)) }
}

class ListItem implements ReceivedItem {
  readonly name: string
  readonly #record: WholeRecord
  readonly #results: Results
  #context: Context | undefined

  constructor({ name, record }: ShownItem, results: Results) {
    this.name = name
    this.#record = record
    this.#results = results
  }

  get item(): Uint8Array {
    return fromMapKey(this.name)
  }

  get bytes(): number {
    return valueBytes(this.#record)
  }

  get siblings(): readonly SiblingInfo[] {
    return siblingInfos(this.#record, this.#results)
  }

  get context(): Context {
    return (this.#context ??= this.#results.contextOf(this.name, this.#record))
  }
}

/** What the items of one patch share. */
class Results {
  readonly #link: Link
  readonly #prefix: string
  readonly #reader: RecordReader
  #seal: ContextSeal | undefined

  constructor(link: Link, prefix: string, reader: RecordReader) {
    this.#link = link
    this.#prefix = prefix
    this.#reader = reader
  }

  ofReplica(replica: ReplicaId): { readonly peerId: string } | undefined {
    const peerId = this.#reader.writers.get(replica)
    return peerId === undefined ? undefined : { peerId }
  }

  contextOf(name: string, record: WholeRecord): Context {
    const { seal, isEarly } = this.#reader
    const serversMs = this.#link.clock.wallMs() - this.#link.clockLeadMs
    this.#seal ??= sealWithKey(seal.cluster, seal.tag, seal.key)
    const seen = isEarly ? seenEarly(record) : seenByWriter(record, serversMs)
    return sealContext(this.#seal, fromMapKey(this.#prefix + name), seen)
  }
}

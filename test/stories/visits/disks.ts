/**
 * The reference model of where each edit is stored. It watches the rows that become durable, and
 * recognises an edit by its *mark*, a unique tag in its value (`../devices/app.ts`), and a delete by
 * the dot of its tombstone.
 *
 * It also checks that a replica only moves forward: a version that it has dropped must never return.
 * That finds a false sibling even where a data type would merge it away.
 */
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { covers } from '../../../src/dynamo/core/versions/causal-context.ts'
import { formatDot, type Dot } from '../../../src/dynamo/core/versions/dot.ts'
import type { StoredRecord, WholeRecord } from '../../../src/dynamo/core/versions/record.ts'
import type { BatchOperation } from '../../../src/dynamo/protocol/machine/effect.ts'
import { keyOfRow, prefixes } from '../../../src/dynamo/protocol/machine/storage-layout.ts'
import { gravesIn } from '../../../src/dynamo/protocol/replica/grave-rows.ts'
import type { StorageSnapshot } from '../../../src/simulation/cluster/simulated-storage.ts'
import { storedRow } from '../../../src/simulation/cluster/stored-copy.ts'
import { keyText } from '../../../src/simulation/cluster/trace.ts'
import { marksIn } from '../devices/app.ts'
import { keyOf, type Edit } from '../devices/edits.ts'
import type { Scene } from '../devices/scene.ts'

/** All that one disk has stored so far. */
interface DiskHistory {
  /** When this disk first had each edit. */
  readonly storedAtMs: Map<Edit, number>
  /** The edits that were made on this disk. */
  readonly own: Set<Edit>
  /** By key: the versions that have a value now. A version is named by its dot and its key. */
  readonly current: Map<string, readonly string[]>
  /** The versions that the disk had, and has since replaced or deleted. None of them may return. */
  readonly dropped: Set<string>
}

/** A copy of a browser's profile. */
export interface DiskImage {
  readonly rows: StorageSnapshot
  readonly history: DiskHistory
}

/** The kinds of rows that hold data. Any other rows with marks are caches. */
const dataPrefixes = [prefixes.row, prefixes.value, prefixes.outbox]

export class Disks {
  /** By device: the copy of its profile on a second machine, which is switched off now. */
  readonly twins: Map<PeerId, DiskImage> = new Map()
  readonly #scene: Scene
  readonly #histories = new Map<PeerId, DiskHistory>()
  readonly #arrivals = new Map<Edit, Map<PeerId, number>>()
  readonly #tombstones = new Map<Edit, Dot>()
  readonly #seenTombstones = new Set<string>()

  constructor(scene: Scene) {
    this.#scene = scene
  }

  of(peer: PeerId): DiskHistory {
    const history = this.#histories.get(peer) ?? copyOf({})
    this.#histories.set(peer, history)
    return history
  }

  /** When each peer first stored an edit, whatever became of its disk. */
  arrivalsOf(edit: Edit): ReadonlyMap<PeerId, number> {
    return this.#arrivals.get(edit) ?? new Map()
  }

  /** The edits whose marks are on a peer's disk now. */
  editsOn(peer: PeerId): ReadonlySet<Edit> {
    const { cluster, edits } = this.#scene
    const rows = dataPrefixes.flatMap(prefix => cluster.peer(peer).storage.rows(prefix))
    return new Set(rows.flatMap(({ value }) => edits.marked(marksIn(value))))
  }

  /** The edits whose marks are in a record, and the deletes that it has seen. */
  editsIn({ context, siblings }: WholeRecord): readonly Edit[] {
    const marks = siblings.flatMap(({ value }) => (value === undefined ? [] : marksIn(value)))
    const deletes = [...this.#tombstones].filter(([, dot]) => covers(context, dot))
    return [...this.#scene.edits.marked(marks), ...deletes.map(([edit]) => edit)]
  }

  imageOf(peer: PeerId): DiskImage {
    const rows = this.#scene.cluster.peer(peer).storage.snapshot()
    return { rows, history: copyOf(this.of(peer)) }
  }

  /** Replaces a disk, by default with an empty one. Returns the edits that no disk has any more. */
  replace(peer: PeerId, image?: DiskImage): readonly Edit[] {
    const before = [...this.of(peer).storedAtMs.keys()]
    this.#scene.cluster.peer(peer).storage.restore(image?.rows ?? new Map())
    this.#histories.set(peer, copyOf(image?.history ?? {}))
    const ofTwins = [...this.twins.values()].map(({ history }) => history)
    const remaining = [...this.#histories.values(), ...ofTwins]
    return before.filter(edit => !remaining.some(({ storedAtMs }) => storedAtMs.has(edit)))
  }

  /** Updates the model with a batch that has become durable on a peer's disk. */
  stored(peer: PeerId, batch: readonly BatchOperation[]): void {
    for (const operation of batch) {
      const { key } = operation
      const value = operation.type === 'put' ? operation.value : undefined
      const isOf = (prefix: Uint8Array): boolean => key[0] === prefix[0]
      if (isOf(prefixes.row))
        this.#storedRecord(peer, keyText(keyOfRow(key)), value && storedRow(value).record)
      if (value === undefined) continue
      if (dataPrefixes.some(isOf)) this.#storedMarks(peer, marksIn(value))
      if (isOf(prefixes.grave))
        for (const { record } of gravesIn([{ key, value }])) this.#storedDeletes(peer, record)
    }
  }

  #storedMarks(peer: PeerId, marks: readonly string[]): void {
    const inRow = this.#scene.edits.marked(marks)
    for (const edit of inRow) {
      const isNew = !this.of(peer).storedAtMs.has(edit)
      if (isNew) this.#storedEdit(peer, edit)
      // Ada edits one entry in two tabs. Until the first edit is written, her device may merge the
      // second into it, so the first may then carry the second's mark. `mayCarry` records that.
      if (peer === edit.device && (isNew || edit.outcome === 'under way'))
        for (const other of inRow) if (other.tab !== edit.tab) edit.mayCarry.add(other)
    }
  }

  /**
   * Compares a key's new versions with its last ones. `record` is `undefined` if the row was
   * deleted.
   */
  #storedRecord(peer: PeerId, key: string, record: StoredRecord | undefined): void {
    const { current, dropped } = this.of(peer)
    const siblings = record?.siblings ?? []
    const versions = siblings
      .filter(({ value }) => value !== undefined)
      .map(({ dot }) => `${formatDot(dot)} of ${key}`)
    for (const version of current.get(key) ?? [])
      if (!versions.includes(version)) dropped.add(version)
    current.set(key, versions)
    for (const version of versions)
      if (dropped.delete(version))
        this.#scene.found('UNDELETED', `${peer} had dropped ${version}, and stores it again`)
    for (const { dot, value, expiresAtMs } of siblings)
      if (value === undefined && expiresAtMs === undefined) this.#sawTombstone(peer, key, dot)
    if (record !== undefined) this.#storedDeletes(peer, record)
  }

  /**
   * A delete has no value, and so no mark. But its tombstone first appears on the disk of the
   * device that made it. So a new tombstone on Ada's disk belongs to her last delete of that key.
   */
  #sawTombstone(peer: PeerId, key: string, dot: Dot): void {
    if (this.#seenTombstones.has(formatDot(dot))) return
    this.#seenTombstones.add(formatDot(dot))
    const edit = this.#scene.edits
      .by(peer)
      .findLast(each => each.kind === 'delete' && keyOf(each) === key)
    if (edit !== undefined && !this.#tombstones.has(edit)) this.#tombstones.set(edit, dot)
  }

  /**
   * A disk has a delete once the causal context of its record covers the dot of that delete's
   * tombstone.
   */
  #storedDeletes(peer: PeerId, { context }: StoredRecord): void {
    for (const [edit, dot] of this.#tombstones)
      if (covers(context, dot) && !this.of(peer).storedAtMs.has(edit)) this.#storedEdit(peer, edit)
  }

  #storedEdit(peer: PeerId, edit: Edit): void {
    const { nowMs, cluster } = this.#scene
    this.of(peer).storedAtMs.set(edit, nowMs)
    if (this.arrivalsOf(edit).has(peer)) return
    this.#arrivals.set(edit, new Map(this.arrivalsOf(edit)).set(peer, nowMs))
    if (cluster.peer(peer).parts.profile.durable === true) edit.holders.set(peer, nowMs)
    if (peer !== edit.device) return
    edit.storedAtMs = nowMs
    this.of(peer).own.add(edit)
  }
}

function copyOf({ storedAtMs, own, current, dropped }: Partial<DiskHistory>): DiskHistory {
  return {
    storedAtMs: new Map(storedAtMs),
    own: new Set(own),
    current: new Map(current),
    dropped: new Set(dropped)
  }
}

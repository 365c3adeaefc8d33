/**
 * Resumable downloads of the large files (*segments*) of a *mailbox*, the encrypted log of a
 * group's data at a relay. If Ada opens the app for a few seconds at a time on a slow link, a large
 * segment would otherwise never arrive. The bytes of a slow download are stored as they arrive, in
 * rows by offset, so that the next visit asks only for the rest. The rows are only a cache. A
 * segment's name contains its hash, so any damage is detected.
 */
import { concatBytes, toMapKey, wordAsHex } from '../../../dynamo/core/bytes/bytes.ts'
import type { StorageOperation } from '../../../dynamo/ports/storage.ts'
import { metaKey } from '../../../dynamo/protocol/machine/storage-layout.ts'
import { intactRows } from '../../engine/disk/intact-rows.ts'
import type { Run } from '../../engine/driver/run.ts'
import { Mutex } from '../../support/mutex.ts'
import { socketSegmentBytesMax } from '../../../relay-formats/frames.ts'
import { isIntact, segmentBytesOf } from '../../../relay-formats/listing.ts'
import type { MailboxClient } from './mailbox-client.ts'

/** A download that ends sooner than this writes nothing. */
const storeEveryMs = 500

export class PartialSegments {
  readonly #run: Pick<Run, 'storage' | 'clock'>
  readonly #client: Pick<MailboxClient, 'read'>
  readonly #prefix: string
  readonly #writes = new Mutex()
  /** For each segment, the offsets of its rows. `undefined` before the first {@link keepOnly}. */
  #offsets: Map<string, number[]> | undefined

  constructor(
    run: Pick<Run, 'storage' | 'clock'>,
    client: Pick<MailboxClient, 'read'>,
    checkpointName: string
  ) {
    this.#run = run
    this.#client = client
    this.#prefix = `partial-${checkpointName}/`
  }

  /** The whole segment, or `undefined` if it is gone. */
  async fetch(name: string): Promise<Uint8Array | undefined> {
    // A segment that is small enough for a WebSocket message is read in one piece, without rows.
    if (segmentBytesOf(name) <= socketSegmentBytesMax) return this.#client.read(name)
    // `start` is the stored beginning of the segment, and `rest` is downloaded after it.
    const start = await this.#storedPrefix(name)
    const isWhole = start.length >= segmentBytesOf(name)
    const rest = isWhole ? new Uint8Array() : await this.#download(name, start.length)
    // A quick download from offset 0 stores no rows. `rest` is then the whole segment.
    if (rest === undefined || this.#offsets?.has(name) !== true) return rest
    const segment = concatBytes(start, rest)
    if (isIntact(name, segment)) return segment
    await this.discard(name)
    // The segment is damaged. If stored bytes went into it, those may be the wrong ones, so it is
    // downloaded again from its start. Otherwise the relay is to blame, which the caller finds out.
    return start.length === 0 ? segment : this.fetch(name)
  }

  /** Deletes the stored bytes of every segment that is not in `names`. */
  async keepOnly(names: readonly string[]): Promise<void> {
    this.#offsets ??= await this.#scan()
    for (const name of this.#offsets.keys()) if (!names.includes(name)) await this.discard(name)
  }

  async discard(name: string): Promise<void> {
    const offsets = this.#offsets?.get(name)
    if (offsets === undefined) return
    this.#offsets?.delete(name)
    await this.#write(offsets.map(offset => ({ type: 'delete', key: this.#keyOf(name, offset) })))
  }

  /** Downloads a segment from `offset` on, and stores what has arrived every `storeEveryMs`. */
  async #download(name: string, offset: number): Promise<Uint8Array | undefined> {
    const { clock } = this.#run
    let arrived: Uint8Array = new Uint8Array()
    let storedBytes = 0
    let cancelTimer: (() => void) | undefined
    const store = (): void => {
      cancelTimer = undefined
      if (arrived.length > storedBytes)
        this.#store(name, offset + storedBytes, arrived.slice(storedBytes))
      storedBytes = arrived.length
    }
    const progressed = (bytes: Uint8Array): void => {
      arrived = bytes
      cancelTimer ??= clock.schedule(storeEveryMs, store)
    }
    try {
      return await this.#client.read(name, { offset, progressed })
    } finally {
      cancelTimer?.()
      // A download that has finished before it stored a row needs no rows. Any other download
      // stores the bytes that are left.
      const hasNoRows = offset + storedBytes === 0
      const wasQuick = hasNoRows && arrived.length === segmentBytesOf(name)
      if (!wasQuick) store()
    }
  }

  #store(name: string, offset: number, value: Uint8Array): void {
    this.#offsets?.set(name, [...(this.#offsets.get(name) ?? []), offset])
    void this.#write([{ type: 'put', key: this.#keyOf(name, offset), value }])
  }

  /** The stored bytes up to the first gap, which a failed write or a damaged row leaves. */
  async #storedPrefix(name: string): Promise<Uint8Array> {
    if (this.#offsets?.has(name) !== true) return new Uint8Array()
    await this.#writes.settled()
    const start = new Uint8Array(segmentBytesOf(name))
    let length = 0
    const prefix = metaKey(`${this.#prefix}${name}/`)
    for await (const { key, value } of intactRows(this.#run.storage, { prefix }, () => undefined)) {
      const { offset } = fieldsOf(key)
      const isAfterGap = offset > length
      if (isAfterGap || offset + value.length > start.length) break
      start.set(value, offset)
      length = Math.max(length, offset + value.length)
    }
    return start.subarray(0, length)
  }

  async #scan(): Promise<Map<string, number[]>> {
    const offsets = new Map<string, number[]>()
    const add = (key: Uint8Array): void => {
      const { name, offset } = fieldsOf(key)
      offsets.set(name, [...(offsets.get(name) ?? []), offset])
    }
    const prefix = metaKey(this.#prefix)
    for await (const { key } of intactRows(this.#run.storage, { prefix }, add)) add(key)
    return offsets
  }

  /** A failure, as on a full disk, only costs a later visit some bytes. */
  #write(batch: readonly StorageOperation[]): Promise<void> {
    return this.#writes.run(() => this.#run.storage.write(batch)).catch(() => undefined)
  }

  #keyOf(name: string, offset: number): Uint8Array {
    return metaKey(`${this.#prefix}${name}/${wordAsHex(offset)}`)
  }
}

function fieldsOf(key: Uint8Array): { readonly name: string; readonly offset: number } {
  const [name = '', offset = ''] = toMapKey(key).split('/').slice(-2)
  return { name, offset: Number.parseInt(offset, 16) }
}

/**
 * A bucket with authenticated encryption, for the continuous backup (`format.ts`). An object's name
 * is its associated data, so an object that was moved or swapped fails to decrypt. The *label* is
 * the object that names the backup's format and cluster.
 *
 * A *stream* is one server's log, and a *segment* is one numbered batch of its commits. An object
 * holds a *span* of consecutive segments, each as one encrypted *frame*.
 */
import { concatBytes, equalBytes, toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Bucket } from '../support/bucket.ts'
import { isTransient } from '../support/bucket-calls.ts'
import { textOf, utf8 } from '../support/text.ts'
import {
  decodeRows,
  deleted,
  encodeRows,
  framesIn,
  joinFrames,
  names,
  segmentName,
  streamFormat,
  type Segment,
  type SegmentHead,
  type Row,
  type Span
} from './format.ts'
import { streamsIn, type ListedStream } from './listing.ts'

/** Compresses and encrypts. Bytes open only under the name with which they were sealed. */
export interface Cipher {
  seal(name: string, bytes: Uint8Array): Promise<Uint8Array>
  /** `undefined` for damaged bytes, and for those of another secret. */
  open(name: string, sealed: Uint8Array): Promise<Uint8Array | undefined>
}

const firstLine = `dynamesh stream ${streamFormat}\n`
/** The most folders that `backupBelow` searches. */
const foldersMax = 100

export class SealedBucket {
  readonly bucket: Bucket
  readonly cipher: Cipher
  /** True for a bucket whose `create` overwrites. `ensureLabel` finds that out. */
  ignoresConditions = false

  constructor(bucket: Bucket, cipher: Cipher) {
    this.bucket = bucket
    this.cipher = cipher
  }

  /**
   * Returns the name of the cluster whose backup this is, or `undefined` if the bucket has no
   * label. A label is one plain line with the format's number, and then the encrypted name. If the
   * label is damaged but the secret is right, the name is taken to be `expected`.
   *
   * @throws `ERR_CONFIG` for another secret, `ERR_STORE_CLUSTER`, `ERR_STORE_VERSION`
   */
  async readLabel(expected?: string): Promise<string | undefined> {
    const { location } = this.bucket
    const label = await this.bucket.read(names.label)
    // A missing label is no error, unless the bucket has segments that do not decrypt. Those show
    // that the secret is wrong, which is thrown below.
    if (label === undefined && (await this.#canDecryptSegments()) !== false) return undefined
    const labelStart = toMapKey(label?.subarray(0, 32) ?? deleted)
    const format = Number(/^dynamesh stream (\d+)/.exec(labelStart)?.[1])
    if (format > streamFormat)
      throw new StoreError(
        'ERR_STORE_VERSION',
        `The backup in ${location} is of a newer dynamesh. Install that version.`
      )
    const opened = label && (await this.cipher.open(names.label, label.subarray(firstLine.length)))
    // If the label does not decrypt but the segments do, the secret is right and the label is
    // damaged.
    if (opened === undefined && (await this.#canDecryptSegments()) === true) return expected
    if (opened === undefined)
      throw new StoreError(
        'ERR_CONFIG',
        `The backup in ${location} was made with another secret. Check DYNAMESH_BACKUP_SECRET. ` +
          'To change the secret, name an empty place in DYNAMESH_BACKUP, on a server that has the data.'
      )
    const cluster = textOf(opened)
    if (expected === undefined || cluster === expected) return cluster
    throw new StoreError(
      'ERR_STORE_CLUSTER',
      `The backup in ${location} is of the cluster ${JSON.stringify(cluster)}, and not of ` +
        `${JSON.stringify(expected)}. Give each app its own place in DYNAMESH_BACKUP.`
    )
  }

  /** Whether the secret decrypts the latest segments. `undefined` if the bucket has none. */
  async #canDecryptSegments(): Promise<boolean | undefined> {
    const stream = (await this.streams()).findLast(({ spans }) => spans.length > 0)
    return (
      stream && (await this.lastHead({ ...stream, spans: stream.spans.slice(-3) })) !== undefined
    )
  }

  /**
   * Searches the folders below the bucket's configured location, and returns one that has a backup
   * of this cluster under this secret.
   */
  async backupBelow(cluster: string): Promise<string | undefined> {
    const folders = ['']
    for (const folder of folders) {
      try {
        const label = folder === '' ? undefined : await this.bucket.read(folder + names.label)
        const opened =
          label && (await this.cipher.open(names.label, label.subarray(firstLine.length)))
        if (opened !== undefined && textOf(opened) === cluster) return folder.slice(0, -1)
        const room = foldersMax - folders.length
        if (room > 0) folders.push(...((await this.bucket.folders?.(folder)) ?? []).slice(0, room))
      } catch (error) {
        // A folder of somebody else, such as lost+found, may be closed to this user.
        if (isTransient(error)) throw error
      }
    }
    return undefined
  }

  /**
   * Creates the label if there is none. It then tries to create the label once more. A bucket that
   * honours conditional writes refuses that, so a success shows that this bucket ignores them.
   */
  async ensureLabel(cluster: string): Promise<void> {
    if ((await this.readLabel(cluster)) === undefined && !(await this.createLabel(cluster)))
      await this.readLabel(cluster)
    this.ignoresConditions = await this.createLabel(cluster)
  }

  /** Resolves to false if there is a label already. */
  async createLabel(cluster: string): Promise<boolean> {
    const sealed = await this.cipher.seal(names.label, utf8(cluster))
    return this.bucket.create(names.label, concatBytes(utf8(firstLine), sealed))
  }

  async streams(): Promise<readonly ListedStream[]> {
    return streamsIn(await this.bucket.list(names.streams))
  }

  /** Encodes and encrypts rows as one frame of an object. */
  async sealRows(name: string, head: object, rows: Iterable<Row>): Promise<Uint8Array> {
    return joinFrames([await this.cipher.seal(name, encodeRows(head, rows))])
  }

  /**
   * Creates a segment, or returns false if another process has written it. The same bytes count as
   * a success, because an earlier attempt may have lost its answer.
   */
  async createSegment(stream: number, number: number, bytes: Uint8Array): Promise<boolean> {
    if (this.ignoresConditions) return this.#createBetweenReads(stream, number, bytes)
    const name = segmentName(stream, number)
    if (await this.bucket.create(name, bytes)) return true
    const stored = await this.bucket.read(name)
    if (stored !== undefined) return equalBytes(stored, bytes)
    throw new StoreError(
      'ERR_IO',
      `${this.bucket.location} refuses to create ${name}, which it does not have. Check that the ` +
        'bucket, and any proxy before it, handles If-None-Match.'
    )
  }

  /**
   * Emulates a conditional write, for a bucket that lacks them. It reads the segment's name before
   * the write, and the next segment's name after it.
   *
   * Say that server A finds segment 7 free, and is frozen before it writes. Server B takes over
   * meanwhile, and writes the empty segments 7 and 8 (`lease.ts`). A wakes up and overwrites 7,
   * which had no rows. A then finds 8, and so learns that it has lost the stream.
   */
  async #createBetweenReads(stream: number, number: number, bytes: Uint8Array): Promise<boolean> {
    const name = segmentName(stream, number)
    const stored = await this.bucket.read(name)
    if (stored === undefined) await this.bucket.replace(name, bytes)
    else if (!equalBytes(stored, bytes)) return false
    return (await this.bucket.read(segmentName(stream, number + 1))) === undefined
  }

  /**
   * The segments of an object from the number `first` on. A missing or damaged segment is
   * `undefined`.
   */
  async *segments(stream: number, span: Span, first: number): AsyncGenerator<Segment | undefined> {
    const frames = await this.frames(names.segments(stream, span))
    for (let number = first; number <= span.last; number++) {
      const opened = await this.openRows(segmentName(stream, number), frames[number - span.first])
      yield opened && { ...(opened.head as SegmentHead), number, rows: opened.rows }
    }
  }

  async frames(name: string): Promise<readonly Uint8Array[]> {
    const bytes = await this.bucket.read(name)
    return bytes === undefined ? [] : framesIn(bytes)
  }

  async openRows(
    name: string,
    frame: Uint8Array | undefined
  ): Promise<ReturnType<typeof decodeRows> | undefined> {
    const bytes = frame && (await this.cipher.open(name, frame))
    return bytes && decodeRows(bytes)
  }

  /** The head of the last segment that can be read. */
  async lastHead({ id, spans }: ListedStream): Promise<SegmentHead | undefined> {
    for (const span of spans.toSorted((one, other) => other.last - one.last))
      for await (const segment of this.segments(id, span, span.last))
        if (segment !== undefined) return segment
    return undefined
  }
}

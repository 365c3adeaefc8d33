/** The rows of one stream as they were at one moment: a base, with the pieces after it on top. */
import { StoreError } from '../../dynamo/core/errors.ts'
import { names, pieceName, rowKinds, type Base, type Piece, type Row } from './format.ts'
import { lastPieceOf, spanWith, type Listed } from './listing.ts'
import type { SealedBucket } from './sealed-bucket.ts'

/** What a replay needs of a `Map`. Its rows may come in any order. */
export interface RowMap extends Iterable<Row> {
  get(key: string): Uint8Array | undefined
  set(key: string, value: Uint8Array): unknown
  delete(key: string): unknown
  clear(): void
}

export interface Reading {
  readonly sealed: SealedBucket
  /** Where the rows of the pieces wait for their base. @default a `Map` */
  readonly newRowMap?: (() => RowMap) | undefined
  /** @default the last moment */
  readonly atMs?: number | undefined
  /** A restore takes the accounts of `atMs` too, and not the latest. */
  readonly takesOldAccounts?: boolean | undefined
  /** Goes on past what is damaged or missing, and tells of it as a gap. */
  readonly skipsDamage?: boolean | undefined
  readonly signal?: AbortSignal | undefined
  /** Is told of all that the result may lack. */
  readonly gap: (message: string) => void
}

export const timeText = (ms: number): string => new Date(ms).toISOString()

export function mustGoOn({ signal }: Reading): void {
  if (signal?.aborted === true) throw new StoreError('ERR_ABORTED', 'Interrupted.')
}

/** An object that cannot be read may be intact, and skipping it would lose its data. */
export const mendFirst =
  'If a warning has named a cause, such as a permission, mend that and try again.'

/** Throws `ERR_BACKUP_CORRUPT`, unless the operator has accepted the gap. */
export function damage({ sealed, skipsDamage, gap }: Reading, what: string, goodMs?: number): void {
  const fact = `${what} is damaged or missing in ${sealed.bucket.location}.`
  if (skipsDamage === true) return gap(`${fact} It was left out.`)
  const earlier =
    goodMs === undefined ? '' : ` --at ${timeText(goodMs)} for a moment before it, or with`
  throw new StoreError(
    'ERR_BACKUP_CORRUPT',
    `${fact} ${mendFirst} If the server still has its folder, restart it, and it sends a new copy. Otherwise ` +
      `run "dynamesh restore" with${earlier} --at now --skip-damaged for all that can be read.`
  )
}

export class Replay {
  /** The last piece that was read. */
  reached: Pick<Piece, 'atMs' | 'mark'> | undefined
  /** From this time on, something may be missing. */
  gapAtMs = Infinity
  readonly #reading: Reading
  readonly #base: Base
  /** The last version of each row in the pieces. */
  readonly #changed: RowMap
  /** The large values of the base's current record. */
  readonly #values = new Map<string, Uint8Array>()
  #stream: Listed
  #number: number

  constructor(reading: Reading, stream: Listed, base: Base) {
    const gap = (message: string): void => {
      this.gapAtMs = Math.min(this.gapAtMs, this.reached?.atMs ?? 0)
      reading.gap(message)
    }
    this.#reading = { ...reading, gap }
    this.#changed = reading.newRowMap?.() ?? new Map()
    this.#stream = stream
    this.#base = base
    this.#number = base.from
  }

  get id(): number {
    return this.#stream.id
  }

  async readPieces(): Promise<void> {
    const { sealed } = this.#reading
    const last = lastPieceOf(this.#stream)
    for (let listedAt = -1; this.#number < last;) {
      mustGoOn(this.#reading)
      const outcome = await this.#readObject()
      if (outcome === 'reached') return
      if (listedAt === this.#number) this.#skipPiece()
      else if (outcome === 'unreadable') {
        // The server may have merged this piece into another object a moment ago.
        listedAt = this.#number
        this.#stream = (await sealed.streams()).find(({ id }) => id === this.id) ?? this.#stream
      }
    }
  }

  /** Reads on in the object that has the next piece, until the wanted moment is reached. */
  async #readObject(): Promise<'read' | 'reached' | 'unreadable'> {
    const { sealed, atMs = Infinity } = this.#reading
    const span = spanWith(this.#stream, this.#number + 1)
    if (span === undefined) return 'unreadable'
    for await (const piece of sealed.pieces(this.id, span, this.#number + 1)) {
      if (piece === undefined) return 'unreadable'
      const isAfterBase = piece.number > this.#base.until
      if (isAfterBase && piece.atMs > atMs) this.#tellOfSilence(piece, atMs)
      if (isAfterBase && (piece.atMs > atMs || !this.#follows(piece))) return 'reached'
      // A view would keep the whole piece in memory.
      for (const [key, value] of piece.rows) this.#changed.set(key, new Uint8Array(value))
      this.#number = piece.number
      this.reached = { atMs: piece.atMs, mark: piece.mark }
      if (piece.atMs === atMs) return 'reached'
    }
    return 'read'
  }

  /** The wanted moment may lie in a time in which the server took writes, and sent no piece. */
  #tellOfSilence(next: Piece, wantedMs: number): void {
    const { atMs, mark } = this.reached ?? { ...this.#base, mark: undefined }
    if (next.mark === 'late' || (mark !== 'stopped' && wantedMs - atMs > next.takeoverMs))
      this.#reading.gap(
        `The backup has no moment between ${timeText(atMs)} and ${timeText(next.atMs)}: the server ` +
          'was down, or ran without the backup. This is the moment before, so the changes of that ' +
          'time are missing.'
      )
  }

  #follows({ mark, atMs }: Piece): boolean {
    const { gap } = this.#reading
    const before = this.reached ?? { ...this.#base, mark: undefined }
    if (mark === 'replaced')
      gap(
        `A server began with other data at ${timeText(atMs)}, and had not sent all of them. This is ` +
          'the moment before.'
      )
    else if (mark === 'late' || (mark === 'resumed' && before.mark !== 'stopped'))
      gap(
        `Changes between ${timeText(before.atMs)} and ${timeText(atMs)} may be missing: the server ` +
          'had crashed or could not reach the backup, and had not caught up yet.'
      )
    return mark !== 'replaced'
  }

  #skipPiece(): void {
    const next = this.#number + 1
    const span = spanWith(this.#stream, next)
    const goodMs = next > this.#base.until ? this.reached?.atMs : this.#earlierMs()
    damage(this.#reading, `The piece ${next} (${span?.name ?? pieceName(this.id, next)})`, goodMs)
    const later = this.#stream.spans.find(({ first }) => first > next)
    this.#number = span === undefined ? (later?.first ?? Infinity) - 1 : next
  }

  /** A moment that needs only an earlier base. */
  #earlierMs(): number | undefined {
    return this.#stream.bases.findLast(({ from }) => from < this.#base.from)?.atMs
  }

  /** A large value of the record that `rows` has just given. */
  valueAt(key: string): Uint8Array | undefined {
    const value = this.#changed.get(key) ?? this.#values.get(key)
    return value?.length === 0 ? undefined : value
  }

  /** Each row once, but no large values. Revocations and graves come before the records. */
  async *rows(): AsyncGenerator<Iterable<Row>> {
    const changed = this.#changed
    function* ofPieces(isWanted: (key: string) => boolean): Iterable<Row> {
      for (const row of changed) if (row[1].length > 0 && isWanted(row[0])) yield row
    }
    yield ofPieces(key => !key.startsWith(rowKinds.record) && !key.startsWith(rowKinds.value))
    for await (const block of this.#blocks()) yield this.#current(block)
    yield ofPieces(key => key.startsWith(rowKinds.record))
    changed.clear()
  }

  *#current(block: readonly Row[]): Iterable<Row> {
    for (const [key, value] of block) {
      const newer = this.#changed.get(key)
      if (key.startsWith(rowKinds.value)) this.#values.set(key, value)
      else if (key.startsWith(rowKinds.record)) {
        // The newer record may still have a large value that only the base has.
        if (newer?.length !== 0) yield [key, newer ?? value]
        if (newer !== undefined) this.#changed.delete(key)
        if (this.#values.size > 0) this.#values.clear()
      } else if (newer === undefined) yield [key, value]
    }
  }

  async *#blocks(): AsyncGenerator<readonly Row[]> {
    const { sealed } = this.#reading
    const { from, blocks, atMs } = this.#base
    const listed = new Set(this.#stream.blocks.map(({ name }) => name))
    const goodMs = this.#earlierMs() && atMs - 1
    const end = names.base(this.id, this.#base)
    const proof = await sealed.bucket.read(end)
    if (!proof || !(await sealed.cipher.open(end, proof))) damage(this.#reading, end, goodMs)
    let frames: Uint8Array[] = []
    for (let block = 0; block < blocks; block++) {
      mustGoOn(this.#reading)
      const name = names.blocks(this.id, from, block)
      if (listed.has(name)) frames = [...(await sealed.frames(name))]
      const opened = await sealed.openRows(name, frames.shift())
      if (opened !== undefined) yield opened.rows
      else {
        damage(this.#reading, `The block ${name}`, goodMs)
        this.gapAtMs = 0
      }
    }
  }
}

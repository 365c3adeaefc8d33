/**
 * A write-through cache of a device's *rows*, which are the metadata of its files (`device.ts`).
 * With it, a change need not read all rows from the disk. Each tab tells the others which row it
 * has changed. A tab may be closed before it can tell the others, so each tab reads all rows again
 * now and then. It does so whenever the changes since its last full read reach an eighth of the
 * number of rows, which keeps the cost per change constant.
 */
import { Mutex } from '../store/support/mutex.ts'
import { closedError, type Device, type Row } from './device.ts'

export class RowCache {
  readonly #device: Device
  readonly #onChange: (before: Row | undefined, after: Row | undefined) => void
  readonly #rows: Map<string, Row>
  readonly #reading = new Mutex()
  /** The number of changes since all rows were last read. */
  #changes = 0
  /** True after a failed read, until all rows have been read again. */
  #isStale = false
  #isCleared = false

  constructor(
    device: Device,
    rows: readonly Row[],
    onChange: (before: Row | undefined, after: Row | undefined) => void
  ) {
    this.#device = device
    this.#onChange = onChange
    this.#rows = new Map(rows.map(row => [row.path, row]))
  }

  get(path: string): Row | undefined {
    return this.#rows.get(path)
  }

  all(): Row[] {
    return [...this.#rows.values()]
  }

  /**
   * All rows, after the reads that are under way have ended. Rejects while the disk cannot be read.
   */
  async current(): Promise<Row[]> {
    await this.#reading.settled()
    if (this.#isStale) await this.reread()
    return this.all()
  }

  read(path: string): ReturnType<Device['read']> {
    return this.#device.read(path)
  }

  async add(row: Row, blob: Blob): Promise<void> {
    // A download that ends after a sign-out must not store its bytes.
    if (this.#isCleared) throw closedError()
    await this.#device.add(row, blob)
    await this.#changed(row.path)
  }

  async change(path: string, change: (row: Row) => Row | undefined): Promise<void> {
    await this.#device.change(path, change)
    await this.#changed(path)
  }

  /**
   * Deletes all files, as for a sign-out. `check` gets the stored rows first, and can prevent the
   * deletion by throwing.
   */
  async clear(check: (rows: readonly Row[]) => void): Promise<void> {
    await this.#device.clear(rows => {
      check(rows)
      this.#isCleared = true
    })
  }

  /** Reads one row from the disk again, or all rows if no path is given. */
  reread(path?: string): Promise<void> {
    const read = this.#reading.run(() => this.#reread(path))
    read.catch(() => (this.#isStale = true))
    return read
  }

  async #reread(path: string | undefined): Promise<void> {
    if (path !== undefined) this.#changes += 1
    const isFullReadDue = this.#isStale || this.#changes >= this.#rows.size / 8
    if (path !== undefined && !isFullReadDue) {
      // `read` loads the file's bytes with its row, and may fail if those are lost. The full read
      // below loads only rows, and so still works.
      const found = await this.#device.read(path).catch(() => 'unreadable' as const)
      if (found !== 'unreadable') return this.#set(path, found?.row)
    }
    const rows = new Map((await this.#device.rows()).map(row => [row.path, row]))
    this.#changes = 0
    this.#isStale = false
    for (const rowPath of new Set([...this.#rows.keys(), ...rows.keys()]))
      this.#set(rowPath, rows.get(rowPath))
  }

  #set(path: string, row: Row | undefined): void {
    const before = this.#rows.get(path)
    if (JSON.stringify(before) === JSON.stringify(row)) return
    if (row === undefined) this.#rows.delete(path)
    else this.#rows.set(path, row)
    this.#onChange(before, row)
  }

  /**
   * Tells the other tabs of a change, and updates this cache. The change is durable already, so
   * this never rejects.
   */
  async #changed(path: string): Promise<void> {
    try {
      this.#device.broadcast({ kind: 'row', path })
    } catch {
      // The device was closed meanwhile, and with it the channel to the other tabs.
    }
    await this.reread(path).catch(() => {})
  }
}

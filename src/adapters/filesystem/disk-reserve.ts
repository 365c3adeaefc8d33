/**
 * The share of its disk that a storage leaves free, so that a full disk still takes deletes.
 *
 * Uploads and logs on the same disk heed no reserve. So once the disk runs low, half of the reserve
 * is held in a ballast file. When they have taken the rest, that file is cut by as much as the
 * storage needs. Given up at once, its room would go to a log that keeps growing.
 */
import { randomBytes } from 'node:crypto'
import { rm, stat, truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { StoreError } from '../../dynamo/core/errors.ts'
import { diskReserveBytesDefault } from '../../dynamo/core/limits.ts'
import { diskSpace } from './disk-space.ts'
import { unlessMissing } from './filesystem-error.ts'

const RESERVE_FILE = 'RESERVE'
/** With less than this free, the file is held, and each commit looks at the disk. */
const LOW_BYTES = 1024 ** 3
/** Otherwise so many bytes are committed between two looks, or so much time passes. */
const LOOK_AFTER = { bytes: 1024 * 1024, ms: 10_000 } as const
/** What a commit may need beyond its rows. */
const SPARE_BYTES = 64 * 1024
/** When LevelDB opens, it writes up to two logs of 4 MiB into tables. */
const OPENING_BYTES = 10 * 1024 * 1024

export class DiskReserve {
  readonly #bytes: number
  readonly #fileBytes: number
  #folder = ''
  #freeBytes = 0
  #heldBytes = 0
  #bytesUntilLook = 0
  #lookAtMs = 0

  constructor(bytes: number) {
    this.#bytes = bytes
    this.#fileBytes = Math.floor(Math.min(bytes, diskReserveBytesDefault) / 2)
  }

  /** True if the last look has found less than two reserves free. */
  get isNear(): boolean {
    return this.#lookAtMs > 0 && this.#freeBytes < 2 * Math.max(this.#bytes, OPENING_BYTES)
  }

  get #file(): string {
    return join(this.#folder, RESERVE_FILE)
  }

  async beforeOpening(folder: string): Promise<void> {
    this.#folder = folder
    this.#heldBytes = (await unlessMissing(stat(this.#file)))?.size ?? 0
    this.#bytesUntilLook = 0
    if (this.#heldBytes === 0) return
    await this.#look()
    await this.#makeRoom(OPENING_BYTES)
  }

  async beforeCommit(): Promise<void> {
    const isDue = this.#bytesUntilLook <= 0 || performance.now() >= this.#lookAtMs
    if (!isDue && this.#freeBytes >= Math.max(LOW_BYTES, this.#bytes)) return
    await this.#look()
    const isLow = this.#freeBytes < LOW_BYTES && this.#freeBytes >= this.#bytes
    if (isLow && this.#heldBytes < this.#fileBytes) await this.#hold()
  }

  /** Why the storage may not grow, or `undefined` when it may. */
  refuse(growth: number, reserveShare: number): StoreError | undefined {
    const neededBytes = (1 - reserveShare) * this.#bytes
    return this.#freeBytes + this.#heldBytes >= neededBytes ? undefined : this.#noRoom(growth)
  }

  /**
   * Makes room for a commit of so many bytes, or throws. After a failed commit LevelDB must be opened
   * again, which a full disk does not allow, and then no row could be read any more.
   */
  async take(bytes: number): Promise<void> {
    if (bytes + SPARE_BYTES > this.#freeBytes) await this.#makeRoom(bytes + 2 * SPARE_BYTES)
    if (bytes + SPARE_BYTES > this.#freeBytes) throw this.#noRoom(bytes)
    this.#bytesUntilLook -= Math.max(LOOK_AFTER.bytes / 256, bytes)
  }

  async #look(): Promise<void> {
    this.#freeBytes = (await diskSpace(this.#folder)).freeBytes
    this.#bytesUntilLook = LOOK_AFTER.bytes
    this.#lookAtMs = performance.now() + LOOK_AFTER.ms
  }

  async #makeRoom(freeBytes: number): Promise<void> {
    const bytes = Math.max(this.#heldBytes - (freeBytes - this.#freeBytes), 0)
    if (bytes >= this.#heldBytes) return
    await unlessMissing(truncate(this.#file, bytes))
    this.#heldBytes = bytes
    await this.#look()
  }

  async #hold(): Promise<void> {
    try {
      // A file system that compresses would give zeros no room.
      await writeFile(this.#file, randomBytes(this.#fileBytes))
      this.#heldBytes = this.#fileBytes
    } catch {
      await rm(this.#file, { force: true })
      this.#heldBytes = 0
    }
    await this.#look()
  }

  #noRoom(growth: number): StoreError {
    const folder = this.#folder
    const reserveBytes = this.#bytes
    const message = `The disk of the storage ${folder} has less than ${Math.max(reserveBytes, growth)} bytes left. Free some space on it, or delete something.`
    return new StoreError('ERR_QUOTA', message, { details: { folder, reserveBytes, growth } })
  }
}

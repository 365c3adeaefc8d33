/**
 * Keeps a share of the disk free, the *reserve*, so that a full disk still takes deletes. In
 * LevelDB a delete is itself a write, so on a disk without any space nobody could delete rows to
 * make some. `filesystem-storage.ts` calls this class around each opening of LevelDB and before
 * each commit.
 *
 * Other writers on the same disk, such as uploads and log files, ignore the reserve. So once the
 * disk runs low, half of the reserve is held in a *ballast* file of random bytes. When other
 * writers have filled the disk, the ballast shrinks by just as much as the storage needs. If the
 * whole ballast were released at once, a growing log file would take that space too.
 *
 * Only a compaction frees the space of deleted rows, and it needs space itself. So new values are
 * also refused when they would leave too little for a compaction.
 */
import { randomBytes } from 'node:crypto'
import { appendFile, rm, stat, truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { StoreError } from '../../dynamo/core/errors.ts'
import { diskReserveBytesDefault } from '../../dynamo/core/limits.ts'
import { diskSpace } from './disk-space.ts'
import { unlessMissing } from './filesystem-error.ts'

const RESERVE_FILE = 'RESERVE'
/**
 * The disk counts as *low* with less free space than this. The ballast file is then created, and
 * each commit checks the free space.
 */
const LOW_BYTES = 1024 ** 3
/**
 * While the disk is not low, the free space is checked only after so many committed bytes or so
 * much time, whichever comes first.
 */
const CHECK_AFTER = { bytes: 1024 * 1024, ms: 10_000 } as const
/** The disk space that a commit may need beyond the bytes of its rows. */
const OVERHEAD_BYTES = 64 * 1024
/** When LevelDB opens, it writes up to two logs of 4 MiB into tables. */
const OPENING_BYTES = 10 * 1024 * 1024
/**
 * After LevelDB has opened, the ballast grows back to this size, so that LevelDB can open once
 * more.
 */
const REOPENING_BYTES = 5 * 1024 * 1024

export class DiskReserve {
  readonly #reserveBytes: number
  /** The full size of the ballast. */
  readonly #ballastBytesMax: number
  #folder = ''
  #freeBytes = 0
  #ballastBytes = 0
  /** The space that LevelDB's next compaction may need. It is 0 until the disk runs low. */
  #compactionBytes = 0
  #bytesUntilCheck = 0
  #checkAtMs = 0

  constructor(bytes: number) {
    this.#reserveBytes = bytes
    this.#ballastBytesMax = Math.floor(Math.min(bytes, diskReserveBytesDefault) / 2)
  }

  /**
   * True if new values will soon be refused: the last check has found less free space than about
   * twice the reserve, or than the reserve plus what a compaction needs.
   */
  get isNear(): boolean {
    const marginBytes = Math.max(this.#reserveBytes, OPENING_BYTES)
    const hasChecked = this.#checkAtMs > 0
    return (
      hasChecked && this.#freeBytes < marginBytes + Math.max(marginBytes, this.#compactionBytes)
    )
  }

  /**
   * False if the disk has so little space that a compaction would fail. LevelDB would then have to
   * be opened again, which uses up the ballast.
   */
  async mayCompact(): Promise<boolean> {
    return (await diskSpace(this.#folder)).freeBytes >= OPENING_BYTES
  }

  /**
   * With less free space than this, counting the ballast, an ordinary write may not grow the
   * storage.
   */
  get #fullAtBytes(): number {
    return Math.max(this.#reserveBytes, this.#ballastBytesMax + this.#compactionBytes)
  }

  get #file(): string {
    return join(this.#folder, RESERVE_FILE)
  }

  /** Shrinks the ballast, if need be, so that LevelDB has the space to open. */
  async beforeOpening(folder: string): Promise<void> {
    this.#folder = folder
    this.#ballastBytes = (await unlessMissing(stat(this.#file)))?.size ?? 0
    this.#bytesUntilCheck = 0
    if (this.#ballastBytes === 0) return
    await this.#checkFreeSpace()
    await this.#shrinkBallast(OPENING_BYTES)
  }

  /**
   * Grows the ballast back, up to `REOPENING_BYTES`. Opening has freed space, by deleting the
   * output of a compaction that had failed on the full disk. LevelDB will retry that compaction,
   * which may fill the disk again. The ballast then has the space for the next opening.
   */
  async afterOpening(): Promise<void> {
    const bytes = Math.min(REOPENING_BYTES, this.#ballastBytesMax) - this.#ballastBytes
    if (bytes <= 0 || (await unlessMissing(stat(this.#file))) === undefined) return
    // If the disk fills meanwhile, the part that fitted stays.
    await appendFile(this.#file, randomBytes(bytes)).catch(() => undefined)
    this.#ballastBytes = (await stat(this.#file)).size
  }

  /** Checks the free space if that is due, and creates the ballast once the disk runs low. */
  async beforeCommit(engine: { compactionBytes(): number }): Promise<void> {
    const isDue = this.#bytesUntilCheck <= 0 || performance.now() >= this.#checkAtMs
    const hadPlenty = this.#freeBytes >= Math.max(LOW_BYTES, this.#reserveBytes)
    if (!isDue && hadPlenty) return
    await this.#checkFreeSpace()
    this.#compactionBytes =
      this.#reserveBytes > 0 && this.#freeBytes < LOW_BYTES ? engine.compactionBytes() : 0
    const isLow = this.#freeBytes < LOW_BYTES
    const hasSpaceForBallast = this.#freeBytes >= this.#reserveBytes
    if (isLow && hasSpaceForBallast && this.#ballastBytes < this.#ballastBytesMax)
      await this.#createBallast()
  }

  /**
   * Returns the error that refuses a write which makes the storage larger, or `undefined` if the
   * write may go ahead. Only the space that is left decides. `growth`, the bytes that the write
   * adds, is just reported in the error.
   *
   * `reserveShare` is the fraction of the reserve that the write may use up. It is 0 for an
   * ordinary write, 7/8 for the tombstone of a delete, and 1 for the rows that the peer needs in
   * order to keep running (`store/engine/disk/reserve-use.ts`).
   */
  refuse(growth: number, reserveShare: number): StoreError | undefined {
    const neededBytes =
      reserveShare > 0 ? (1 - reserveShare) * this.#reserveBytes : this.#fullAtBytes
    return this.#freeBytes + this.#ballastBytes >= neededBytes
      ? undefined
      : this.#noSpaceError(growth)
  }

  /**
   * Frees space for a commit of so many bytes by shrinking the ballast, or throws. Refusing the
   * commit here is better than letting it fail in LevelDB. After a failed commit LevelDB must be
   * opened again, which a full disk does not allow, and then no row could be read any more.
   */
  async take(bytes: number): Promise<void> {
    if (bytes + OVERHEAD_BYTES > this.#freeBytes)
      await this.#shrinkBallast(bytes + 2 * OVERHEAD_BYTES)
    if (bytes + OVERHEAD_BYTES > this.#freeBytes) throw this.#noSpaceError(bytes)
    // A small commit counts as 4 KiB, so a check comes after 256 commits at the latest.
    this.#bytesUntilCheck -= Math.max(CHECK_AFTER.bytes / 256, bytes)
  }

  async #checkFreeSpace(): Promise<void> {
    this.#freeBytes = (await diskSpace(this.#folder)).freeBytes
    this.#bytesUntilCheck = CHECK_AFTER.bytes
    this.#checkAtMs = performance.now() + CHECK_AFTER.ms
  }

  /** Shrinks the ballast until the disk has `freeBytes` free, or the ballast is used up. */
  async #shrinkBallast(freeBytes: number): Promise<void> {
    const missingBytes = freeBytes - this.#freeBytes
    const bytes = Math.max(this.#ballastBytes - missingBytes, 0)
    if (bytes >= this.#ballastBytes) return
    await unlessMissing(truncate(this.#file, bytes))
    this.#ballastBytes = bytes
    await this.#checkFreeSpace()
  }

  async #createBallast(): Promise<void> {
    try {
      // A file system that compresses would allocate no space for zeros.
      await writeFile(this.#file, randomBytes(this.#ballastBytesMax))
      this.#ballastBytes = this.#ballastBytesMax
    } catch {
      await rm(this.#file, { force: true })
      this.#ballastBytes = 0
    }
    await this.#checkFreeSpace()
  }

  #noSpaceError(growth: number): StoreError {
    const folder = this.#folder
    const reserveBytes = this.#reserveBytes
    const message = `The disk of the storage ${folder} has less than ${Math.max(this.#fullAtBytes, growth)} bytes left. Free some space on it, or delete something.`
    return new StoreError('ERR_QUOTA', message, { details: { folder, reserveBytes, growth } })
  }
}

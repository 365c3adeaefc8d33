/**
 * The quotas of *albums*, each of which holds one group's files, and the grace period before an
 * unneeded file is deleted.
 */

/** How much a relay keeps in albums, and for how long. A file counts as at least 16 KiB. */
export interface FileLimits {
  /** Bytes in one file. @default 32 MiB */
  readonly fileBytesMax: number
  /**
   * Bytes in the files that one group needs. With its deleted files, it may have twice as many. A
   * file counts as at least 16 KiB, and an unfinished upload counts in full. In a Worker, an album
   * is one Durable Object, which holds 1 GB on the free plan and 10 GB on the paid plan. So keep
   * this below 400 MiB or 4 GiB.
   * @default 1 GiB, and 256 MiB in a Worker
   */
  readonly albumBytesMax: number
  /** Bytes in the files of one address. @default 2 GiB, and 512 MiB in a Worker */
  readonly addressStoredBytesMax: number
  /** Bytes in all files. @default 16 GiB, and 1 GiB in a Worker */
  readonly storedBytesMax: number
  /**
   * Days for which a file is kept after its group has stopped needing it. The file frees its
   * album's quota at once. Its bytes stay so that an undo still has its photo, and go with the
   * group's next visit after the grace.
   * @default 30
   */
  readonly graceDays: number
}

export const fileLimitDefaults: FileLimits = {
  fileBytesMax: 32 * 2 ** 20,
  albumBytesMax: 2 ** 30,
  addressStoredBytesMax: 2 * 2 ** 30,
  storedBytesMax: 16 * 2 ** 30,
  graceDays: 30
}

export const dayMs = 86_400_000

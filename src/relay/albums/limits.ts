/**
 * The quotas of *albums*, each of which holds one group's files, and the grace period before an
 * unneeded file is deleted.
 */

/** How much a relay keeps in albums, and for how long. A file counts as at least 16 KiB. */
export interface FileLimits {
  /** Bytes in one file. @default 32 MiB */
  readonly fileBytesMax: number
  /**
   * Bytes in the files that one group needs. A file counts as at least 16 KiB, and an unfinished
   * upload counts in full. Deleted files stay for `graceDays`, and together with them the group's
   * album may take twice this limit.
   *
   * In a Worker, an album is one Durable Object, which holds 1 GB on the free plan and 10 GB on the
   * paid plan. Twice the limit must fit in there, so keep it below 400 MiB on the free plan, and
   * below 4 GiB on the paid plan.
   * @default 1 GiB, and 256 MiB in a Worker
   */
  readonly albumBytesMax: number
  /** Bytes in the files of one IP address. @default 2 GiB, and 512 MiB in a Worker */
  readonly addressStoredBytesMax: number
  /** Bytes in all files. @default 16 GiB, and 1 GiB in a Worker */
  readonly storedBytesMax: number
  /**
   * Days for which a file is kept after its group has stopped needing it, so that an undo still
   * finds its photo. The file stops counting as needed for `albumBytesMax` at once. The relay
   * deletes it at the group's first visit after these days.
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

/** The public types of storage quotas. */

/** The option `space` of a model. With `{}`, space is counted, and only `setSpace` limits it. */
export interface SpaceBounds {
  /**
   * The bytes of a team's entries, shared text and files together. The team's history has a
   * separate quota of the same size. Files in a team with a quota count for that team alone, also
   * after their uploader has left. Other files count against `userBytesMax` of the server's option
   * `files`.
   *
   * The server warns when a history has used 80 % of its quota, and when it is full, once a day
   * each. A full history refuses no write. But its new records lack the values before and after the
   * change, and say so with `lacksValues`. Raise the quota with `setSpace` then. Shortening the
   * history's `keepMs` frees no space, because it applies only to new records.
   * @default no quota
   */
  readonly teamBytesMax?: number | undefined
  /** The same for a user's private collections, with their files. @default no quota */
  readonly userBytesMax?: number | undefined
  /**
   * The same for all public collections that pages may write, together. Without it, only `itemsMax`
   * limits each list, and a page can make any number of lists.
   * @default no quota
   */
  readonly publicBytesMax?: number | undefined
  /**
   * How many teams one user may found from a page. A team counts for as long as it exists, even if
   * she has left it. With 0, only the back end founds teams.
   *
   * Past the limit, founding fails with `ERR_LIST_FULL`. If her device cannot tell that she is past
   * it, the call succeeds, and the server's refusal is reported to her later as a problem.
   *
   * She can fill a team that she has founded offline before the server knows of it. All such teams
   * of hers share one quota of `teamBytesMax`, apart from the quotas of her other teams.
   * @default as many as she can be a member of
   */
  readonly foundedMax?: number | undefined
}

/** How much space a team or a user takes. */
export interface Space {
  /** An entry counts as its stored bytes, its name and 256 more, and a file as 64 KiB or more. */
  readonly bytes: number
  /** `undefined` if there is no quota. */
  readonly bytesMax: number | undefined
}

/** How much space a team or a user takes, as a page last heard of it. */
export interface SpaceState extends Space {
  /** False until the first read, and in an app without the option `space`. */
  readonly isKnown: boolean
}

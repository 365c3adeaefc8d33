/** The public types of storage quotas. */

/** The option `space` of a model. With `{}`, space is counted, and only `setSpace` limits it. */
export interface SpaceBounds {
  /**
   * The bytes of a team's entries, shared text and files together. Its history may take as many
   * again. Files in a team with a quota count for that team alone, also after their uploader has
   * left. Other files count against `userBytesMax` of the server's option `files`.
   *
   * The server warns when a history has used 80 % of its quota, and when it is full, once a day
   * each. A full history refuses no write, but its new records have `lacksValues`. Raise the quota
   * with `setSpace` then, because a shorter `keepMs` applies only to new records.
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
   * The existing teams that one user may have founded from a page, also if she has left them. With
   * 0, only the back end founds teams. The teams that she has founded offline, and that the server
   * does not know yet, share one further `teamBytesMax`. If only the server can tell that she is
   * past the limit, she gets a problem in place of `ERR_LIST_FULL`.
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

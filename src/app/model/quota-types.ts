/** The public types of storage quotas. */

/** The option `space` of a model. With `{}`, space is counted, and only `setSpace` limits it. */
export interface SpaceBounds {
  /**
   * The bytes of a team's entries, shared text and files together. Its history may take as many again.
   * @default no quota
   */
  readonly teamBytesMax?: number | undefined
  /** The same for a user's private collections. @default no quota */
  readonly userBytesMax?: number | undefined
  /** The same for all public collections that pages may write, together. @default no quota */
  readonly publicBytesMax?: number | undefined
  /**
   * The existing teams that one user may have founded from a page, also if she has left them. With
   * 0, only the back end founds teams.
   * @default as many as she can be a member of
   */
  readonly foundedMax?: number | undefined
}

/** How much space a team or a user takes. */
export interface Space {
  /** An entry counts as its bytes and 256 more, and a file as 64 KiB or more. */
  readonly bytes: number
  /** `undefined` if there is no quota. */
  readonly bytesMax: number | undefined
}

/** How much space a team or a user takes, as a page last heard of it. */
export interface SpaceState extends Space {
  /** False until the first read, and in an app without the option `space`. */
  readonly isKnown: boolean
}

/** Where the handler keeps files. A path is `user/group/id`, and is written once. */

/** What a device says of a file before it sends the bytes. */
export interface Announced {
  readonly path: string
  readonly bytes: number
  readonly hash: string
}

/** The result of `folderStorage` or `s3Storage`. */
export interface FileStorage {
  /** True if the whole file is there for good. */
  readonly has: (path: string) => Promise<boolean>
  /** The bytes of each file of a user, by its path. */
  readonly sizes: (user: string) => Promise<Map<string, number>>
  /** The bytes, a URL that has them, or `undefined`. */
  readonly read: (path: string) => Promise<ReadableStream<Uint8Array> | URL | undefined>
  /** A storage either takes the bytes from the handler, or signs a URL that takes them. */
  readonly upload:
    | { readonly write: (file: Announced, body: AsyncIterable<Uint8Array>) => Promise<void> }
    | {
        readonly sign: (
          file: Announced
        ) => Promise<{ url: string; headers: Record<string, string> }>
      }
  /** Deletes the files of all users in a group. */
  readonly deleteGroup: (group: string) => Promise<void>
}

/** An upload must begin within this time of its announcement. */
export const permitMs: number = 15 * 60_000

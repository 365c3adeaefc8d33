/** The values that have lost to a concurrent edit of their field. */

/** A value of a field, with who wrote it and when. Nothing proves either. */
export interface WrittenValue<Value = unknown> {
  readonly value: Value
  /**
   * The writer's `peerId`. It is missing for a value of an upgrade or of a release before 0.11.0.
   * It may be missing after such a release has edited the entry.
   */
  readonly writer?: string
  /** In milliseconds since 1970, by the writer's clock. */
  readonly wallTimeMs: number
}

/** A value that somebody wrote without having seen the one that its field shows. */
export interface Conflict<Value = unknown> extends WrittenValue<Value> {
  /** The names of the fields and keys that lead to the field, such as `['address', 'city']`. */
  readonly path: readonly string[]
  /** The value that the field shows. */
  readonly shown: WrittenValue<Value>
}

/**
 * The conflicts of an entry by field, the latest first. A nested field is named like
 * `'address.city'`, and an entry that is a single value like `''`.
 */
export type Conflicts<Value = unknown> = {
  readonly [Field in keyof Value & string]?: readonly Conflict<Value[Field]>[]
} & { readonly [path: string]: readonly Conflict[] | undefined }

/** What `resolveConflicts`, or the writer of a derived list, asks of an update. */
export interface Resolution {
  readonly conflicts: readonly Conflict[]
  /** The new value of their one field. Without it, each field keeps its value. */
  readonly choice?: { readonly value: unknown } | undefined
  /** Writes each field like one of `lastWriteWins`, so that no conflict arises among such updates. */
  readonly isLastWriteWins?: true
}

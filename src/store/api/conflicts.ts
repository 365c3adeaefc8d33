/** The values that have lost to a concurrent edit of their field. */

/**
 * A value of a field, with who wrote it and when. The writer and the time are as the writing device
 * has stated them, and are not verified.
 */
export interface WrittenValue<Value = unknown> {
  readonly value: Value
  /**
   * The writer's `peerId`. It is missing for a value that was written by a release before 0.11.0,
   * and may be missing after such a release has edited the entry. It may also be missing for a
   * value that the app's `upgrade` function has made.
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
 * The conflicts of an entry by field, the latest first. A nested field has a name such as
 * `'address.city'`. If the whole entry is a single value, its conflicts are under the name `''`.
 * If keys with dots would give two fields one name, each is named by the JSON of its `path`.
 */
export type Conflicts<Value = unknown> = {
  readonly [Field in keyof Value & string]?: readonly Conflict<Value[Field]>[]
} & { readonly [path: string]: readonly Conflict[] | undefined }

/**
 * Tells an update how to treat conflicts. `resolveConflicts` passes it to end some, and the writer
 * of a derived list passes it to cause none.
 */
export interface Resolution {
  /** The conflicts that the update ends. */
  readonly conflicts: readonly Conflict[]
  /**
   * The value to write. With a choice, all `conflicts` must be of the same field. Without one, each
   * field keeps the value that it shows.
   */
  readonly choice?: { readonly value: unknown } | undefined
  /**
   * Writes each field as if its type were wrapped in `lastWriteWins`. Of two such updates that are
   * concurrent, the later one wins, and no conflict is reported.
   */
  readonly isLastWriteWins?: true
}

/**
 * What a device remembers between two garbage collections of its group's files (`kept-files.ts`).
 *
 * A relay has a photo, and no entry on Ada's device refers to it. If her device has once seen a
 * reference, the entry was deleted, and the photo can go. If it never has, the entry may be Ben's
 * and still on its way, so the photo must stay. This memory tells the two cases apart.
 *
 * An *album* is the group's file store at one relay. `needed` is the app's function that lists the
 * files which its entries refer to.
 */

/**
 * What one call of `needed` has returned, and what it has read to find that out. A file that a
 * later call returns again moves to that call's `NamedFiles`.
 *
 * The sources guard against a wrong deletion. Say that Ada's app has named a photo from an
 * encrypted list. She then opens an older version of the app, whose `needed` does not read that
 * list. The photo is no longer named, but its sources show that its entry may still exist.
 */
export interface NamedFiles {
  readonly files: readonly string[]
  /** The lists and keys that the call has read (`stored-references.ts`). */
  readonly sources: readonly string[]
}

/** A key of a history's record, by the name of a file. */
export type RecordKeys = Readonly<Record<string, readonly [list: string, item: string]>>

export interface FileMemory {
  /** The replica that this memory is about. A storage that was emptied begins with no memory. */
  readonly replicaId: string
  /** The relays whose album this replica has listed at least once. */
  readonly relays: readonly string[]
  /**
   * The files that `needed` has ever returned on this device. A file is forgotten once `needed` no
   * longer returns it and no album has it.
   */
  readonly named: readonly NamedFiles[]
  /**
   * The files that an album already had when this replica first listed it, and to which the replica
   * has never had a reference. Their entries may be with members whom it has yet to hear from.
   */
  readonly unexplained: readonly string[]
  /**
   * The files that the group's history refers to, which `needed` does not cover. For each, the last
   * search of all stored values has noted the key of one record that refers to it.
   */
  readonly recordKeys?: RecordKeys | undefined
}

/** Stores what `change` returns, in one transaction with the read, and resolves to it. */
export type ChangeMemory = (
  change: (before: FileMemory | undefined) => FileMemory
) => Promise<FileMemory>

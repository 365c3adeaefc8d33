/**
 * What a device remembers of its group's files between two garbage collections (`kept-files.ts`). A
 * reference that this device once saw and no longer sees is evidence that its file can go. A
 * reference that it never saw may be in an entry that has yet to arrive. An *album* is the group's
 * file store at one relay.
 */

/** Files that one call of the option `needed` has named, and no later call. */
export interface NamedFiles {
  readonly files: readonly string[]
  /** The lists and keys that the call has read (`stored-references.ts`). */
  readonly sources: readonly string[]
}

export interface FileMemory {
  /** The replica that this memory is about. A storage that was emptied begins with no memory. */
  readonly replicaId: string
  /** The relays whose album this replica has looked at. */
  readonly relays: readonly string[]
  /** The files that the option `needed` has named on this device, while an album has them. */
  readonly named: readonly NamedFiles[]
  /**
   * The files that an album had at this replica's first look, and to which the replica has never had
   * a reference. Their entries may be with members whom this device has yet to hear from.
   */
  readonly unexplained: readonly string[]
  /** The files that the last search has found in the records of a history, and when that was. */
  readonly recorded?: { readonly files: readonly string[]; readonly wallMs: number } | undefined
}

/** Stores what `change` returns, in one transaction with the read, and resolves to it. */
export type ChangeMemory = (
  change: (before: FileMemory | undefined) => FileMemory
) => Promise<FileMemory>

/**
 * The effect of one write on an entry of a collection. The validator of an app's model queries it,
 * to decide whether the write is allowed. `../peer/collections/write-effect.ts` computes it.
 *
 * An entry's *siblings* are its concurrent values. A collection stores them either through a
 * *codec*, such as JSON, or as a *data type*, which is a CRDT. A data type's *register* is a field
 * that holds one value. If Ada and Ben set it concurrently, it shows one of their values, and keeps
 * the other as the *losing value* of a conflict. A register's *stamps* are small version vectors,
 * by which a merge tells such a conflict from an overwrite.
 */
import type { SiblingInfo } from './requests.ts'

/** The siblings of an entry before and after a write. `after` includes the `written` sibling. */
export interface EntryChange {
  readonly before: readonly SiblingInfo[]
  readonly after: readonly SiblingInfo[]
  readonly written: SiblingInfo
}

/** A type error: a part of a value that does not fit the collection's type. */
export interface Misfit {
  /**
   * True if the type has no such part. False if it has the part, but the value is invalid there.
   */
  readonly isUnknown: boolean
  /**
   * True if the fault is in what the CRDT keeps beside the shown value. For example, a stamp is
   * malformed, a register has too many concurrent values, or one of those has the wrong type. A
   * shown value of the wrong type is also reported without this flag.
   */
  readonly isMetadata?: true
  /** The fields and keys that lead to the faulty part. */
  readonly path: readonly string[]
}

/**
 * An entry as it was written under an earlier `version` of its collection. `upgraded` is what the
 * collection's `upgrade` function makes of that `value`.
 */
export interface Original {
  readonly version: number
  readonly value: unknown
  readonly upgraded: unknown
}

/**
 * Each method decodes only what it needs. Check `isReadable` before you call `version`, or any
 * method that is declared below it.
 */
export interface WriteEffect {
  /**
   * The merged value before the write, without the siblings that cannot be decoded. It has not been
   * checked against a schema.
   */
  before(): unknown
  /**
   * False if the entry that the write leaves cannot be decoded. An older sibling that cannot be
   * decoded does not count against the write.
   */
  isReadable(): boolean
  /**
   * The merged value after the write. If a concurrent delete wins under `'last-write-wins'`, it is
   * the written value instead.
   */
  after(): unknown
  /** What the entry would be if the losing values that this write adds had won their conflicts. */
  losers(): readonly unknown[]
  /**
   * What the entry would be if the losing values that this write *dismisses* had won. To dismiss a
   * value is to end its conflict and keep the shown value: Ada keeps "Oat milk" and drops Ben's
   * "Soy milk". `before` and `after` are then equal, and only this result has "Soy milk".
   */
  dismissed(): readonly unknown[]
  /**
   * The values that must fit the schema. With a data type, they are `after` and the `losers`. With
   * a codec, they are `after` and the written value.
   */
  valuesToFit(): readonly unknown[]
  /** The `version` of the written value. */
  version(): number
  /**
   * The entry as it was before its upgrade, as that is stored before or after the write. It is
   * `undefined` if the collection has no `upgrade`, or the entry was created in the present
   * version. It is also `undefined` if that earlier state was not kept, as when it was too large.
   */
  original(when: 'before' | 'after'): Original | undefined
  /** The type errors that the write introduces. */
  misfits(): readonly Misfit[]
  /**
   * The stored names of the fields that this write of the peer `peerId` sets. A field counts even
   * if it is set to its old value, because that can still override a concurrent edit.
   */
  statedFields(peerId: string): readonly string[]
  /**
   * What the entry's field `storedName` holds after the write: one text for each value, element and
   * key in it, without dots and times.
   */
  leavesOf(storedName: string): readonly string[]
  /**
   * Detects a forged causal context: true if this write of the peer `peerId` claims to have seen
   * edits of other devices that the entry lacks.
   */
  speaksForOthers(peerId: string): boolean
  /**
   * The entry's size after the write, for comparison with the limit `bytesMax`. Stamps do not
   * count, nor does the CRDT metadata that the entry had already. If the entry is within the limit
   * even with those, the result includes them, which saves decoding it.
   */
  bytesBeyond(bytesMax: number): number
  /** The entry's size before the write, also without its stamps and CRDT metadata. */
  bytesBefore(): number
}

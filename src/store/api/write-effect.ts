/**
 * The effect of one write on an entry of a collection. The validator of an app's model queries it,
 * to decide whether the write is allowed. An entry's *siblings* are its concurrent values.
 */
import type { SiblingInfo } from './requests.ts'

/** An entry as it is, and as a write would leave it. `after` has `written` too. */
export interface EntryChange {
  readonly before: readonly SiblingInfo[]
  readonly after: readonly SiblingInfo[]
  readonly written: SiblingInfo
}

/** A type error: a part of a value that its type lacks, or defines with other values. */
export interface Misfit {
  readonly isUnknown: boolean
  /** True if only stamps or the number of a register's values are at fault. */
  readonly isMetadata?: true
  /** The fields and keys that lead to it. */
  readonly path: readonly string[]
}

/** An entry as it was written in an earlier version, and what `upgrade` makes of that. */
export interface Original {
  readonly version: number
  readonly value: unknown
  readonly upgraded: unknown
}

/** Each function decodes only what it needs. From `version` on, they need a readable value. */
export interface WriteEffect {
  /** The merged value, without the siblings that cannot be read. No schema has seen it. */
  before(): unknown
  isReadable(): boolean
  after(): unknown
  /** The entry as it would be if the losing values that the write adds had won. */
  losers(): readonly unknown[]
  /** The entry as it would be with the losing values that the write ends without an edit. */
  dismissed(): readonly unknown[]
  /** The values that must fit the schema: `after`, the `losers`, and the written one of a codec. */
  valuesToFit(): readonly unknown[]
  /** The `version` of the written value. */
  version(): number
  /** `undefined` if the collection has no `upgrade`, or the entry has no original. */
  original(when: 'before' | 'after'): Original | undefined
  /** The type errors that the write introduces. */
  misfits(): readonly Misfit[]
  /** The stored fields of which the write says something new, even if they show their old value. */
  statedFields(peerId: string): readonly string[]
  /** What a record stores under this name after the write, as texts without dots and times. */
  leavesOf(storedName: string): readonly string[]
  /** True if its causal context claims edits of other devices that the entry lacks. */
  speaksForOthers(peerId: string): boolean
  /**
   * The stored bytes of the entry, less its stamps and the CRDT metadata that it had. A result of up
   * to `bytesMax` may be an overestimate.
   */
  bytesBeyond(bytesMax: number): number
  /** The same before the write. */
  bytesBefore(): number
}

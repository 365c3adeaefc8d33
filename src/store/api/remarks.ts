/**
 * What a read says about an entry beside its value. Whatever builds an entry from a read copies and
 * compares these members here, so that a new one reaches every screen.
 */
import { isSameData } from '../support/same-data.ts'
import type { Conflicts } from './conflicts.ts'
import type { Authorship } from './data-types.ts'

/** What a collection's schema or type finds wrong with an entry. */
export interface SchemaIssue {
  /** The fields, keys and indexes that lead to the fault. */
  readonly path: readonly string[]
  /** The schema's own message, or one that says that a stored value is not shown. */
  readonly message: string
  /** The stored value that the field does not show, unless that is a set, a map or a record. */
  readonly stored?: unknown
}

/** What a read says about an entry beside its value. Each is only there if it applies. */
export interface Remarks<Value> {
  /**
   * Only there if the entry was written with a higher `version` than this collection has: that
   * version. The entry may then have fields that this app does not show.
   */
  readonly newerVersion?: number
  /** Who has changed the entry last. Only there once it was written with a type of `authored`. */
  readonly lastChange?: Authorship
  /**
   * Only there while concurrent edits of a field differ: the values that `value` does not show. They
   * stay until somebody changes that field, or calls `resolveConflicts`.
   */
  readonly conflicts?: Conflicts<Value>
  /**
   * Only there while `value` breaks the collection's `schema`, because it is older than that or was
   * merged from valid edits, or while a stored value does not fit its field's type, and so is not
   * shown. It lists up to 100 faults.
   */
  readonly issues?: readonly SchemaIssue[]
  /** Only there if the entry expires: that time. To undo its delete, pass this to `put`. */
  readonly expiresAt?: number
}

const names = ['newerVersion', 'lastChange', 'conflicts', 'issues', 'expiresAt'] as const

/** The remarks that a read has, without its other members. */
export function remarksOf<Value>(read: Remarks<Value>): Remarks<Value> {
  const remarks: Record<string, unknown> = {}
  for (const name of names) if (read[name] !== undefined) remarks[name] = read[name]
  return remarks
}

export function hasSameRemarks<Value>(a: Remarks<Value>, b: Remarks<Value>): boolean {
  return names.every(name => isSameData(a[name], b[name]))
}

/**
 * What a read says about an entry beside its value. Whatever builds an entry from a read copies and
 * compares these members here, so that a new one reaches every screen.
 */
import { isSameData } from '../support/same-data.ts'
import type { Annotations } from './collections.ts'

const names = ['newerVersion', 'lastChange', 'conflicts', 'issues'] as const

/** The annotations that a read has, without its other members. */
export function annotationsOf<Value>(read: Annotations<Value>): Annotations<Value> {
  const annotations: Record<string, unknown> = {}
  for (const name of names) if (read[name] !== undefined) annotations[name] = read[name]
  return annotations
}

export function hasSameAnnotations<Value>(a: Annotations<Value>, b: Annotations<Value>): boolean {
  return names.every(name => isSameData(a[name], b[name]))
}

/**
 * The names of the scopes of `sync()`, which the running peer and the following tabs share. A page
 * loads this file before the engine.
 */
import { toMapKey } from '../../core/bytes.ts'
import { documentOf } from '../../core/document-log.ts'
import { listPrefix, partsOf } from '../../core/ring/two-part-key.ts'
import type { SyncState } from '../api/sync.ts'
import type { CheckedScope } from '../input/call-input.ts'

/**
 * What has changed among the states of all scopes. The first news name every scope whose state is
 * not `rest`.
 */
export interface SyncNews {
  readonly rest: SyncState
  /** By the name of their scope. One without a state has `rest` from now on. */
  readonly states: readonly (readonly [name: string, state: SyncState | undefined])[]
}

/** The name of a scope, followed by those of all scopes in which its writes count too. */
export function scopesOf({ key, list }: CheckedScope): readonly [own: string, ...others: string[]] {
  if (key === undefined) return list === undefined ? ['*'] : [`*${toMapKey(listPrefix(list))}`, '*']
  const [[ofList] = [], document] = [partsOf(key), documentOf(key)]
  return [
    `=${toMapKey(key)}`,
    ...scopesOf(ofList ? { list: ofList } : {}),
    ...(document ? scopesOf({ key: document }) : [])
  ]
}

/**
 * The name that is `'saving'` while the list with this name is being cleared, and so stands for all
 * of its keys.
 */
export function clearOf(name: string): string {
  return `!${name}`
}

/** The names that are `'saving'` during a clear. */
export function scopesOfClear(lists: readonly Uint8Array[]): readonly string[] {
  return lists.map(list => scopesOf({ list })).flatMap(names => [...names, clearOf(names[0])])
}

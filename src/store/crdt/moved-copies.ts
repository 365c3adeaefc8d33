/**
 * Recognises an erased entry under another key. Ben moves a customer to the archive offline, while
 * she is erased. His write creates a key that has no lock. But the value of a data type names the key
 * at which it began, and the writes that it goes back to. A hash of each such pair is an *ancestor*,
 * and the lock lists those of the erased value (`app/erasure/entry-locks.ts`). A new entry under the
 * same id has other ancestors.
 */
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../dynamo/core/bytes/hash.ts'
import type { EntryPath } from '../../dynamo/core/move-traces.ts'
import { arrivalOf, originOf } from './arrivals.ts'
import { lineageOf } from './lineage.ts'
import { decodeStore, type DotStore } from './dot-store.ts'
import { ancestorsOf } from './common-history.ts'
import { utf8 } from '../support/text.ts'

/** For each of a value's three kinds of ancestors. A map may have thousands. */
const ancestorsMax = 32

/** The ancestors of the entry at `path`. */
export function ancestorsAt(path: EntryPath, value: Uint8Array): readonly string[] {
  const store = storeIn(value)
  return store === undefined ? [] : hashedAncestors(store, originOf(store, path))
}

/** The ancestors of a value that has been moved, and none for any other. */
export function ancestorsIfMoved(value: Uint8Array): readonly string[] {
  const store = storeIn(value)
  const origin = store && arrivalOf(store)?.origin
  return store === undefined || origin === undefined ? [] : hashedAncestors(store, origin)
}

function hashedAncestors(store: DotStore, origin: string): readonly string[] {
  // `ancestorsOf` names the registers' writes only for a store without editors, and one of two
  // copies may have got its first editor since they parted.
  const ofRegisters = ancestorsOf({ ...store, seen: new Map() })
  const kinds = [ancestorsOf(store), ofRegisters, lineageOf(store).runs]
  const names = new Set(kinds.flatMap(kind => [...new Set(kind)].slice(0, ancestorsMax)))
  return Array.from(names, name => toHex(sha256(utf8(`${origin} ${name}`)).subarray(0, 8)))
}

/** `undefined` for the value of a codec, and for an encrypted one. */
function storeIn(value: Uint8Array): DotStore | undefined {
  try {
    return decodeStore(value)
  } catch {
    return undefined
  }
}

/** A write can fail in the calling tab, before the running peer has heard of it. The sync state must still tell. */
import { isStoreError } from '../../core/errors.ts'
import type { Link } from './link.ts'

/** Runs `prepare`, which checks a write of `key` or makes its value. */
export function preparing<Value>(link: Link, key: Uint8Array, prepare: () => Value): Value {
  try {
    return prepare()
  } catch (error) {
    if (isStoreError(error)) link.call('writeFailed', {}, key)
    throw error
  }
}

/**
 * Makes `peer.sync()` show a write that has failed before it was even sent. Say that Ada saves a
 * value that its codec rejects. The call throws in her own tab, and the running peer, which keeps
 * the sync states, never hears of the write. Without a report, her app would go on saying that
 * everything is on the server.
 */
import { isStoreError } from '../../../dynamo/core/errors.ts'
import type { CheckedScope } from '../../engine/input/call-input.ts'
import { keyBytes, partBytes } from '../../support/key-input.ts'
import type { EngineLink } from './engine-link.ts'

/**
 * Runs `prepare`, which checks a write of `key` or makes its value. If it throws a `StoreError`,
 * the running peer is told, and the error is thrown on. `key` is still unchecked, and may itself be
 * what `prepare` rejects.
 */
export function preparing<Value>(
  engineLink: EngineLink,
  key: unknown,
  prepare: () => Value
): Value {
  try {
    return prepare()
  } catch (error) {
    if (isStoreError(error)) engineLink.call('writeFailed', {}, scopeOf(key))
    throw error
  }
}

/**
 * Returns what the failure is reported for. That is usually the key. If the key itself is invalid,
 * it is the key's list, and if the list's name is invalid too, it is the whole peer.
 */
function scopeOf(key: unknown): CheckedScope {
  let scope: CheckedScope = {}
  try {
    if (Array.isArray(key)) scope = { list: partBytes(key[0]) }
    return { key: keyBytes(key) }
  } catch {
    return scope
  }
}

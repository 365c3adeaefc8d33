/**
 * A three-way merge of plain values: rebases an edit onto a newer value, by its data type's rules.
 */
import type { DataType } from '../api/data-types.ts'
import type { DotStore } from './dot-store.ts'
import { edited } from './edit.ts'
import { mergeStores } from './merge.ts'

/**
 * Applies the edit that turned `before` into `after` to a newer value, `now`.
 *
 * It builds a CRDT state from `before`, lets two made-up actors edit that state concurrently, one
 * to `now` and one to `after`, and merges the results. So a counter changes by the difference, a
 * set keeps what others have added, and a register that the edit did not change keeps its newer
 * value.
 */
export function rebased<Value>(
  type: DataType<Value>,
  { before, after, now }: Readonly<Record<'before' | 'after' | 'now', Value>>
): Value {
  // Makes one actor's only edit. The states are never stored, so their version is simply 1, and the
  // callbacks that track real writes do nothing.
  const write = (
    stored: DotStore | undefined,
    value: Value,
    actor: string,
    wallMs: number
  ): DotStore =>
    edited(type, stored, 1, value, {
      wallMs,
      isPut: false,
      request: undefined,
      nextDot: () => ({ actor, counter: 1 }),
      expectTrace: () => undefined,
      hasSucceeded: () => true
    })
  // The times 1, 2 and 3 make `after` the latest, so it wins a register that both have changed.
  const common = write(undefined, before, 'before', 1)
  return type.read(
    mergeStores([write(common, now, 'now', 2), write(common, after, 'after', 3)]).root
  )
}

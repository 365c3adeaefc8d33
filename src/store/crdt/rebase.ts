/**
 * A three-way merge of plain values: rebases an edit onto a newer value, by its data type's rules.
 */
import type { DataType } from '../api/data-types.ts'
import type { DotStore } from './dot-store.ts'
import { edited } from './edit.ts'
import { mergeStores } from './merge.ts'

/**
 * What `now` becomes by the edit that turned `before` into `after`. The edit is replayed as a
 * concurrent and later one. So a counter changes by the difference, a set keeps what others have
 * added, and a register that the edit did not change keeps its newer value.
 */
export function rebased<Value>(
  type: DataType<Value>,
  { before, after, now }: Readonly<Record<'before' | 'after' | 'now', Value>>
): Value {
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
  const common = write(undefined, before, 'before', 1)
  return type.read(
    mergeStores([write(common, now, 'now', 2), write(common, after, 'after', 3)]).root
  )
}

/**
 * Loads large values from storage, for the reply to a read (`../requests/replica-server.ts`) or for
 * a handoff to another peer (`../handoff/hinted-handoff.ts`).
 *
 * A key may have several concurrent values, its *siblings*. When they are too large for one storage
 * row, some get rows of their own, and the key's record keeps only their sizes (`value-rows.ts`). A
 * sibling is *at hand* (`isAtHand`) if its value is in memory. This file fetches the others, with a
 * limit on the number of reads at a time.
 */
import { valueReadsMax } from '../../core/limits.ts'
import { formatDot, type Dot } from '../../core/versions/dot.ts'
import { withoutEvent } from '../../core/versions/held-records.ts'
import { isAtHand } from '../../core/versions/record-values.ts'
import type { Sibling } from '../../core/versions/record.ts'
import { Machine } from '../machine/io.ts'
import { valueKey, type LocalRow } from '../machine/storage-layout.ts'
import { all, Semaphore, spawn, type Task } from '../machine/task.ts'
import type { RowChange } from './row-operation.ts'

export class ValueReader extends Machine<{
  readonly replica: {
    update(key: Uint8Array, apply: (row: LocalRow | undefined) => RowChange): Task<boolean>
  }
  copyLost(key: Uint8Array): void
}> {
  readonly #reads = new Semaphore(valueReadsMax);

  /**
   * Returns the siblings with their values loaded. The caller chooses no more than fit into one
   * message. The result is `undefined` if a value is gone or unreadable, as when the key was
   * overwritten after the caller had read its record.
   */
  *read(key: Uint8Array, siblings: readonly Sibling[]): Task<readonly Sibling[] | undefined> {
    if (siblings.every(isAtHand)) return siblings
    const found = yield* this.#reads.run(all(siblings, sibling => this.#withValue(key, sibling)))
    return found.every(isAtHand) ? found : undefined
  }

  /**
   * Call when the row with the value of the write `dot` is gone or damaged.
   *
   * If the key's record still refers to that row, the record forgets that write: `dot` is removed
   * from its siblings, and from its context too. If the context still covered `dot`, another
   * owner's intact copy would look superseded, and the value could never come back.
   *
   * If the record does not refer to the row, the row is only deleted.
   */
  lose({ key, dot }: { readonly key: Uint8Array; readonly dot: Dot }): Task<boolean> {
    return this.dependencies.replica.update(key, row => {
      const isNamed =
        row?.record.siblings.some(
          sibling => formatDot(sibling.dot) === formatDot(dot) && !isAtHand(sibling)
        ) === true
      if (row === undefined || !isNamed)
        return { row, operations: [{ type: 'delete', key: valueKey(key, dot) }] }
      this.dependencies.copyLost(key)
      const record = withoutEvent(row.record, dot)
      return { row: record.siblings.length === 0 ? undefined : { ...row, record } }
    })
  }

  *#withValue(key: Uint8Array, sibling: Sibling): Task<Sibling> {
    const rows = isAtHand(sibling) ? undefined : yield* this.io.read([valueKey(key, sibling.dot)])
    const value = rows?.[0]
    if (rows !== undefined && value === undefined) spawn(this.lose({ key, dot: sibling.dot }))
    // A faulty member can send two values under one dot, and one may have replaced the other since
    // the caller read the record. A value of another size is not the one that was asked for, so the
    // sibling stays unloaded.
    return value?.length === sibling.value?.length ? { ...sibling, value } : sibling
  }
}

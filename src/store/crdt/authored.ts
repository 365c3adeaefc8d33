/**
 * Records who has changed an entry last, inside the entry's value. The writer of a sibling would
 * not do, because whoever stores a merge, an upgrade or a moved entry becomes that writer.
 *
 * The state of a data type is a tree of named nodes (`dot-store.ts`). The data type `record`, an
 * object with fixed fields, has one child node for each field. `authored` adds one more child
 * beside them, `REGISTER_NODE`, which is a last-write-wins register. It holds the text `"TIME
 * PEER"`, and merges like any other register.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { Authorship, DataType, DotNode } from '../api/data-types.ts'
import { lastWriteWins, text } from './data-types.ts'
import { isSameJson, REGISTER_NODE } from './dot-store.ts'

/**
 * A {@link record} that remembers which peer has changed it last, and when. Give it to a collection
 * as `of`, and entries have a `lastChange` beside their `value`. A merge, an upgrade or a move is no
 * change. Like the author of a commit in git, the writer is not signed.
 *
 * @example const { lastChange } = await peer.collection('costs', { of: authored(record({ title: text() })) }).get('pizza')
 */
export function authored<Value>(type: DataType<Value>): DataType<Value> {
  // Only a record's type has `fallbackOf`.
  if (!('fallbackOf' in Object(type)))
    throw new StoreError(
      'ERR_OPTIONS',
      'authored needs a record, as in authored(record({ title: text() })).'
    )
  const stamp = lastWriteWins(text())
  const lastChange = (node: DotNode): Authorship | undefined => {
    const [, time, writer] = /^(\d{1,15}) (\S{1,128})$/.exec(stamp.read(node)) ?? []
    return writer === undefined ? undefined : { writer, wallTimeMs: Number(time) }
  }
  return {
    ...type,
    lastChange,
    // The check of a value's types asks this about children that are no fields. The added register
    // fits if its text is well formed. For any other child, `undefined` says that it is unknown.
    leafFits: (node, name) => (name === REGISTER_NODE ? lastChange(node) !== undefined : undefined),
    write: (node, value, edit) => {
      const written = type.write(node, value, edit)
      const isChange = edit.isNew || !isSameJson(type.read(node), type.read(written))
      return isChange && edit.peerId !== undefined
        ? stamp.write(written, `${edit.wallMs} ${edit.peerId}`, edit)
        : written
    }
  }
}

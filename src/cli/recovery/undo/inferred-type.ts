/**
 * Infers an entry's CRDT type from its stored states, which are self-describing. So `dynamesh undo`
 * can edit an entry back to its value in a backup, even without the app's model.
 */
import type { CollectionOptions } from '../../../store/api/collections.ts'
import type { DataType, DotNode } from '../../../store/api/data-types.ts'
import type { Json } from '../../../store/api/json.ts'
import { counter, map, record, register, set } from '../../../store/crdt/data-types.ts'
import { childOf, decodeStore } from '../../../store/crdt/dot-store.ts'
import { appKindOf } from '../../data/entries/overwrite-guard.ts'

/**
 * Returns the options of a collection that fits these values. Returns `undefined` if a value is not
 * a collection's entry, or if the values have different schema versions: only the app's `upgrade`
 * function can convert between those.
 */
export function inferredOptions(
  values: readonly Uint8Array[]
): CollectionOptions<unknown> | undefined {
  if (!values.every(value => appKindOf(value) === 'entry')) return undefined
  const stores = values.map(decodeStore)
  const [version, other] = new Set(stores.map(store => store.version))
  return other === undefined ? { of: typeOf(stores.map(({ root }) => root)), version } : undefined
}

/**
 * Builds a type that fits all these states. A state is a tree, and the first character of a child's
 * name says what the child is (`dot-store.ts`): `.` a field of a record, which is an object with
 * fixed fields, `/` a key of a map, `+` an element of a set, and `#` a part of a counter.
 */
function typeOf(nodes: readonly DotNode[]): DataType<unknown> {
  const children = nodes.flatMap(node => [...node.children])
  const ofKind = (kind: string) => children.filter(([name]) => name.startsWith(kind))
  const fields = [...new Set(ofKind('.').map(([name]) => name))]
  if (fields.length > 0)
    return record(
      Object.fromEntries(
        fields.map(name => [name.slice(1), typeOf(nodes.map(node => childOf(node, name)))])
      )
    )
  if (ofKind('/').length > 0) return map(typeOf(ofKind('/').map(([, child]) => child)))
  if (ofKind('+').length > 0) return set<string | number>()
  return ofKind('#').length > 0 ? counter() : register<Json>(null)
}

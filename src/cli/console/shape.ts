/**
 * Describes the CRDT type of an entry as a `Shape`, from which the *console*, the web page of
 * `dynamesh browse`, builds a form. A `DataType` does not say which kind it is, so the kind is
 * inferred from its members (duck typing). The first rule that matches counts:
 *
 * - A record, which is an object with fixed fields, has `fallbackOf`.
 * - A map has `typeOf`.
 * - A wrapper of another type, such as `multiValue`, has `leafFits`. It is edited as JSON.
 * - A set and a counter have `needsDots`.
 * - Each remaining type is told by its blank value, which is what it reads from an empty state.
 */
import type { DataType } from '../../store/api/data-types.ts'
import { emptyNode } from '../../store/crdt/dot-store.ts'
import type { Shape } from './questions.ts'

/** `type` is `undefined` for a collection that has a codec instead. That is edited as JSON. */
export function shapeOf(type: DataType<unknown> | undefined): Shape {
  if (type === undefined) return { kind: 'json', blank: {} }
  const blank = type.read(emptyNode)
  if (type.fallbackOf !== undefined) {
    const names = Object.keys(blank as object)
    return {
      kind: 'record',
      blank,
      fields: names.map(name => [name, shapeOf(type.typeOf?.(name))])
    }
  }
  if (type.typeOf !== undefined) return { kind: 'map', blank, of: shapeOf(type.typeOf('')) }
  if (type.leafFits !== undefined) return { kind: 'json', blank }
  if (type.needsDots) return { kind: Array.isArray(blank) ? 'set' : 'counter', blank }
  if (typeof blank === 'string') return { kind: 'text', blank }
  if (typeof blank === 'number') return { kind: 'number', blank }
  return { kind: typeof blank === 'boolean' ? 'flag' : 'json', blank }
}

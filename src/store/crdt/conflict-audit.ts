/**
 * The part of a write's audit (`audit.ts`) that concerns conflicts. The audit inspects the raw CRDT
 * state, so that a modified client cannot hide a change from a validator.
 *
 * A *register* is the node of one plain value, such as a title. It keeps all concurrent values, and
 * shows the latest. A user's value has a *stamp*, which says what it has replaced (`stamps.ts`).
 * Without changing the shown title, Ben could add a losing value, which Ada would see as a
 * conflict. Or he could alter a stamp, so that a merge drops her edit as replaced. So a validator
 * must judge the losing values and the stamps too.
 */
import type { DataType, DotNode, Dotted } from '../api/data-types.ts'
import type { Misfit } from '../api/write-effect.ts'
import { isStoredStamp, type PlainNode } from './compact-stamps.ts'
import { isUnset } from './conflicts.ts'
import {
  ACTOR,
  childOf,
  emptyNode,
  JSON_TEXT,
  parsed,
  REGISTER_NODE,
  storedTree,
  WRITERS_NODE,
  type DotStore
} from './dot-store.ts'
import { isStamped, isWellFormed, liveValues, versionOf } from './stamps.ts'

/**
 * Bounds on a register's values, because the time to list its conflicts grows with the square of
 * their number. `added` limits one write, and `all` the total. An edit adds only one value, but a
 * move or an undo brings along all the values that the register had.
 */
const valuesMax = { added: 64, all: 1024 } as const

/**
 * Identifies a value across a write. An unstamped value is known by its time and JSON alone,
 * because inside a map, a release before 0.11.0 gives it a new dot at each edit of its key.
 */
const identityOf = (value: Dotted): string => String(isStamped(value) ? value : value.slice(2))

function missingFrom(others: readonly Dotted[], values: readonly Dotted[]): readonly Dotted[] {
  const known = new Set(others.map(identityOf))
  return values.filter(value => !known.has(identityOf(value)))
}

/**
 * Lists the registers in which the write has added something that an honest client would not: too
 * many values, a malformed stamp, a stamp of a later schema version than the entry's, or a stamped
 * value that the field's type does not accept.
 */
export function malformedIn(
  rootType: DataType<unknown>,
  after: DotStore,
  before?: DotStore
): readonly Misfit[] {
  const misfits: Misfit[] = []
  const visit = (type: DataType<unknown>, node: DotNode, old: DotNode, path: string[]): void => {
    const { values } = childOf(node, REGISTER_NODE)
    const added = missingFrom(childOf(old, REGISTER_NODE).values, values)
    const isMalformed = (value: Dotted): boolean => {
      if (!isStamped(value)) return false
      // Only an `authored` record has `lastChange`. It notes its last writer in a register of its
      // own, whose values are never stamped.
      if (type.lastChange || !isWellFormed(value) || versionOf(value) > after.version) return true
      // In an earlier version, the field may have had another type.
      return (
        versionOf(value) === after.version && type.accepts?.(parsed(value[JSON_TEXT])) === false
      )
    }
    const isOverfull =
      added.length > valuesMax.added || (added.length > 0 && values.length > valuesMax.all)
    if (isOverfull || added.some(isMalformed))
      misfits.push({ isUnknown: false, isMetadata: true, path })
    for (const [name, child] of node.children) {
      const inner = type.typeAt?.(name)
      if (inner)
        visit(inner, child, childOf(old, name), [...path, type.fieldAt?.(name) ?? name.slice(1)])
    }
  }
  visit(rootType, after.root, before?.root ?? emptyNode, [])
  return misfits
}

/** The stored bytes of a store's stamps, and of its list of writers. */
export function stampBytes({ root }: DotStore): number {
  const inChild = (name: string, [values, children]: PlainNode): number => {
    const stamps =
      name === REGISTER_NODE ? values.map(([actor]) => actor).filter(isStoredStamp) : []
    return children.reduce((sum, child) => sum + inChild(...child), stamps.join('').length)
  }
  const tree = storedTree(root)
  const writers = tree[1].find(([name]) => name === WRITERS_NODE)
  return inChild('', tree) + (writers ? JSON.stringify(writers).length : 0)
}

/** A register's values around a write. `original` has them as they were before an upgrade. */
interface RegisterChange {
  readonly before: readonly Dotted[]
  readonly after: readonly Dotted[]
  readonly original: readonly Dotted[]
}

/**
 * True if a register has gained or lost a value that a user wrote, or has another stamp. If Ben may
 * edit only `done`, this keeps him from adding or dismissing a conflict of the title.
 */
export function changesValues(
  type: DataType<unknown> | undefined,
  { before, after, original }: RegisterChange,
  upgraders: ReadonlyMap<string, unknown>
): boolean {
  const isUpgrade = (value: Dotted): boolean => upgraders.has(value[ACTOR])
  const isEdit = (value: Dotted): boolean => !isUpgrade(value) && !(type && isUnset(type, value))
  // An upgrade takes the place of the unstamped value that it converts.
  const isConverted = (value: Dotted): boolean => !isStamped(value) && after.some(isUpgrade)
  // An upgrade is made again when an old app's edit arrives late. That brings back the values from
  // before the upgrade (`original`), so those do not count as gained.
  const gained = missingFrom([...before, ...original], liveValues(after))
  const lost = missingFrom(after, liveValues(before))
  return gained.some(isEdit) || lost.some(value => isEdit(value) && !isConverted(value))
}

/**
 * The part of a write's audit (`audit.ts`) that concerns the values which a register does not show.
 * A reader lists such a *loser* as a conflict, and its stamp (`stamps.ts`) decides which later
 * arrivals a merge drops. So a validator must judge both.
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
 * Bounds on a register's values, because the time to list its conflicts grows with their square. An
 * edit adds one, and a move or an undo those that its entry had.
 */
const valuesMax = { added: 64, all: 1024 } as const

/** Inside a map, a release before 0.11.0 gives an unstamped value a new dot at each edit of its key. */
const identityOf = (value: Dotted): string => String(isStamped(value) ? value : value.slice(2))

function missingFrom(others: readonly Dotted[], values: readonly Dotted[]): readonly Dotted[] {
  const known = new Set(others.map(identityOf))
  return values.filter(value => !known.has(identityOf(value)))
}

/** The registers to which `after` adds what no edit writes. */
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
      // A record's own register is that of `authored`, which has no stamps.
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
  // An upgrade that is made again brings the values of its original back.
  const gained = missingFrom([...before, ...original], liveValues(after))
  const lost = missingFrom(after, liveValues(before))
  return gained.some(isEdit) || lost.some(value => isEdit(value) && !isConverted(value))
}

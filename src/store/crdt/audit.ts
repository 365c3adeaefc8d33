/**
 * Inspects the raw CRDT state of a write (`dot-store.ts`), so that a modified client cannot hide a
 * change from validation. An ordinary read ignores unknown fields, shows the fallback for a value
 * of the wrong type, and sees no timestamps and no dots. A validator must check all of these.
 *
 * `upgraders` are the actors under which schema upgrades write (`upgrades.ts`). Any writer may
 * apply the collection's upgrade, so their values do not count as that writer's edits.
 *
 * Each value in the tree is a tuple of actor, counter, time and JSON. `dot-store.ts` lists the
 * kinds of nodes.
 *
 * A node's name begins with its kind: `.` for a record's field, `/` for a map's entry, and `+` for
 * a set's element. Only a record's type has `fallbackOf`.
 */
import type { DataType, DotNode, Dotted } from '../api/data-types.ts'
import type { Misfit } from '../api/write-effect.ts'
import { hasSeen, originOf } from './actors.ts'
import { reassignedTags } from './byline-audit.ts'
import { changesValues } from './conflict-audit.ts'
import {
  ACTOR,
  ATTEMPTS_NODE,
  childOf,
  COUNTER_NODE,
  emptyNode,
  FINGERPRINTS_NODE,
  hasDot,
  isRemovable,
  isSameJson,
  JSON_TEXT,
  latest,
  list,
  ORIGINAL_NODE,
  parsed,
  plainOf,
  REGISTER_NODE,
  string,
  TIME,
  UPGRADES_NODE,
  type DotStore
} from './dot-store.ts'
import { originalsIn } from './originals.ts'
import { isStamped, tagOf } from './stamps.ts'
import { upgradersOf } from './upgrades.ts'

/** The merged value before and after a write of this device. */
export interface Audited {
  readonly before: DotStore
  readonly after: DotStore
  readonly device: string
  /** True if the collection has an `upgrade`, which any writer may apply. */
  readonly mayUpgrade: boolean
}

/**
 * True for the name of a metadata node. Its first character tells: see the table in `dot-store.ts`.
 */
const isAnnotation = (name: string): boolean => /^[-?!%^<@~]/.test(name)
const fieldsOfTypes = new WeakMap<DataType<unknown>, ReadonlyMap<string, string>>()

/** The fields of a record by the names of their nodes. Any other type has none. */
function fieldsOf(type: DataType<unknown>): ReadonlyMap<string, string> {
  const cached = fieldsOfTypes.get(type)
  if (cached !== undefined) return cached
  const isRecord = type.fallbackOf !== undefined
  const names = isRecord ? Object.keys(type.read(emptyNode) as object) : []
  const fields = new Map(
    names.map(field => [`.${type.typeOf?.(field)?.storedName ?? field}`, field])
  )
  fieldsOfTypes.set(type, fields)
  return fields
}

/** The type errors of `node`, without those that `before` already had. */
export function typeErrorsIn(
  type: DataType<unknown>,
  node: DotNode,
  before: DotNode = emptyNode,
  path: readonly string[] = []
): readonly Misfit[] {
  const errors: Misfit[] = []
  for (const [name, child] of node.children) {
    const key = fieldsOf(type).get(name) ?? name.slice(1)
    const isInner = type.fallbackOf === undefined ? name[0] === '/' : fieldsOf(type).has(name)
    const inner = isInner ? type.typeOf?.(key) : undefined
    const earlier = childOf(before, name)
    if (inner !== undefined) errors.push(...typeErrorsIn(inner, child, earlier, [...path, key]))
    else if (!isAnnotation(name)) {
      // `false` is a value of the wrong type, and `undefined` a node that the type does not know.
      const fits = leafFits(type, node, name)
      if (fits !== true && !isSameJson(contentOf(child), contentOf(earlier)))
        errors.push({
          isUnknown: fits === undefined,
          path: name[0] === '.' ? [...path, key] : path
        })
    }
  }
  return errors
}

/** Returns whether the child `name` fits the type, or `undefined` if the type has no such child. */
function leafFits(type: DataType<unknown>, node: DotNode, name: string): boolean | undefined {
  if (type.leafFits !== undefined) return type.leafFits(node, name)
  if (type.typeOf !== undefined) return undefined
  const { values } = childOf(node, name)
  const isRegister = !type.needsDots
  if (isRegister) {
    if (name !== REGISTER_NODE) return undefined
    return isSameJson(type.read(node), parsed(latest(values)?.[JSON_TEXT] ?? ''))
  }
  const isCounter = typeof type.read(emptyNode) === 'number'
  if (isCounter) {
    if (name !== COUNTER_NODE) return undefined
    return [type.read(node), ...values.map(count => Number(count[JSON_TEXT]))].every(
      Number.isSafeInteger
    )
  }
  const isElementOfSet = name[0] === '+'
  return isElementOfSet ? ['string', 'number'].includes(typeof parsed(name.slice(1))) : undefined
}

/**
 * Returns a node's values without their dots. An edit of a map's entry gives all registers in it
 * new dots, even those that its writer does not know.
 */
function contentOf(node: DotNode): unknown {
  const children = [...node.children].map(([name, child]) => [name, contentOf(child)])
  return [node.values.map(value => value[JSON_TEXT]).sort(), children]
}

/** What a node stores, without dots and times: a text for each value, element and key. */
export function leavesIn(node: DotNode, path = ''): readonly string[] {
  return [...node.children].flatMap(([name, child]) => {
    if (isAnnotation(name)) return []
    const own = isRemovable(name) ? [''] : child.values.map(value => value[JSON_TEXT])
    return [...own.map(json => path + name + json), ...leavesIn(child, path + name)]
  })
}

/**
 * The fields of a record that the write *states*. To state a field is to write it with a new time
 * or dot, even if its value stays the same. A comparison of values would miss that: Ben writes the
 * old address again, while Ada has just changed it offline, and his later time wins over her
 * change. A field also counts as stated if it has gained or lost a conflict, or if one of its values
 * has got another writer.
 */
export function statedFields(
  type: DataType<unknown>,
  { before, after, device, mayUpgrade }: Audited
): readonly string[] {
  const upgraders = mayUpgrade ? upgradersOf(after) : new Map()
  const isStated = (node: DotNode, earlier: DotNode, name: string): boolean => {
    const isWritersEdit = (value: Dotted): boolean => {
      const isUpgrade = upgraders.has(value[ACTOR])
      // A register was stated anew if its time has grown. Each upgrade adds a millisecond to that
      // time, so the value of an upgrade may be later by as many as there are versions.
      if (name === REGISTER_NODE)
        return value[TIME] > (latest(earlier.values)?.[TIME] ?? 0) + (isUpgrade ? after.version : 0)
      if (isUpgrade || hasDot(earlier, value)) return false
      // This node did not have the dot before, so it counts as the writer's edit. That holds even
      // for an old dot, which `before.seen` covers. Otherwise Ben could copy an old dot onto an
      // element unnoticed, and it would keep the element alive after Ada's concurrent removal. An
      // honest write adds old dots in only two cases, which are excused:
      // - In a counter, a device folds its own old counts into a sum under its bare name, `device`.
      // - When an upgrade loses to another, the values that it had replaced come back.
      const mayBeOld = name === COUNTER_NODE || upgraders.size > 0
      return !mayBeOld || (value[ACTOR] !== device && !hasSeen(before.seen, value))
    }
    return (
      node.values.some(isWritersEdit) ||
      [...node.children].some(
        ([below, child]) => !isAnnotation(below) && isStated(child, childOf(earlier, below), below)
      )
    )
  }
  const allUpgraders = mayUpgrade ? upgradersOf(before, after) : upgraders
  const reassigned = reassignedTags(before, after, device)
  const hasOtherWriter = (value: Dotted): boolean =>
    reassigned.size > 0 && isStamped(value) && reassigned.has(tagOf(value))
  const changesRegister = (inner: DataType<unknown> | undefined, nodes: Sides): boolean =>
    namesBelow(nodes).some(name => {
      const below = sidesAt(nodes, name)
      if (name !== REGISTER_NODE) return changesRegister(inner?.typeAt?.(name), below)
      const [now, old, original] = below
      const change = { after: now.values, before: old.values, original: original.values }
      return changesValues(inner, change, allUpgraders) || now.values.some(hasOtherWriter)
    })
  const roots: Sides = [after.root, before.root, originalsIn(before)[0]?.root ?? emptyNode]
  // An `authored` record has a register at its root that says who has changed it last
  // (`authored.ts`). Every edit writes that register, so it does not count as a stated field.
  const isAuthorship = (name: string): boolean =>
    name === REGISTER_NODE && type.lastChange !== undefined
  return namesBelow(roots).flatMap(name => {
    const sides = sidesAt(roots, name)
    const isChanged =
      !isAuthorship(name) &&
      (isStated(sides[0], sides[1], name) || changesRegister(type.typeAt?.(name), sides))
    return isChanged ? (fieldsOf(type).get(name) ?? name.slice(1)) : []
  })
}

/**
 * One node after a write, before it, and in the entry's *original*, which is the copy that an
 * upgraded entry keeps of its state before the upgrade (`originals.ts`).
 */
type Sides = readonly [after: DotNode, before: DotNode, original: DotNode]

const sidesAt = ([after, before, original]: Sides, name: string): Sides => [
  childOf(after, name),
  childOf(before, name),
  childOf(original, name)
]

/**
 * The names of the children that are no metadata, before or after the write. So a field that the
 * write has dropped is included. An element or a key that it has removed is not.
 */
function namesBelow([after, before]: Sides): readonly string[] {
  const omitted = [...before.children.keys()].filter(name => !isRemovable(name))
  return [...new Set([...after.children.keys(), ...omitted])].filter(name => !isAnnotation(name))
}

/**
 * Detects a forged causal context: true if `after` claims edits of other devices that `before`
 * lacks. If Ben's write claims to have seen Ada's edit, but lacks it, a merge would drop her real
 * edit as removed, or as a retry that has counted already.
 */
export function speaksForOthers({ before, after, device, mayUpgrade }: Audited): boolean {
  const isForeign = (actor: string, counter: number): boolean => {
    const origin = originOf(actor)
    // An upgrade makes one edit, under a name without a device.
    if (origin === undefined && counter <= 1) return false
    return (origin?.device ?? actor) !== device && !hasSeen(before.seen, [actor, counter, 0, ''])
  }
  const known = upgradersOf(before)
  // The values of upgraders escape the audit, so a writer could pass off its edits as an upgrade. A
  // new upgrader is therefore false if the collection has no `upgrade`, or if its name is one that
  // ordinary edits use: the empty name, a device's actor, or a register's stamp (`stamps.ts`).
  const isFalseUpgrader = (actor: string): boolean =>
    !known.has(actor) &&
    (!mayUpgrade || actor === '' || originOf(actor) !== undefined || isStamped([actor, 0, 0, '']))
  return (
    [...after.seen].some(([actor, counter]) => isForeign(actor, counter)) ||
    // The annotation by which retries are recognised (`attempts.ts`) also names the dots of edits.
    // Each of its values has the actor as the first item of its JSON.
    childOf(after.root, ATTEMPTS_NODE).values.some(([, counter, , json]) =>
      isForeign(string(list(parsed(json), 2)[0]), counter)
    ) ||
    [...upgradersOf(after).keys()].some(isFalseUpgrader)
  )
}

/**
 * The size of the metadata that records schema upgrades and recognises retries. A write inherits it
 * from earlier writes, so the app's limit on an entry's size makes an allowance for it.
 */
export function metadataBytes({ root }: DotStore): number {
  return JSON.stringify(
    [UPGRADES_NODE, ORIGINAL_NODE, ATTEMPTS_NODE, FINGERPRINTS_NODE].map(name =>
      plainOf(childOf(root, name))
    )
  ).length
}

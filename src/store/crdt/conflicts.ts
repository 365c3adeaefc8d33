/**
 * Lists and ends the conflicts of an entry. A register with concurrent values (`stamps.ts`) shows
 * the latest, its *winner*. Each other value is a *loser*, and is a conflict if it says something
 * else than the winner. A *resolution* ends conflicts: by a *choice* of the field's new value, or by
 * a *dismissal*, which keeps the winner.
 *
 * Each value in the tree is a tuple of actor, counter, time and JSON. `dot-store.ts` lists the
 * kinds of nodes. A *register* is a node for one plain value, such as a title. A user's write there
 * is *stamped*: in place of an actor, it has a small version vector that says which values it has
 * replaced. The values of schema upgrades, of `lastWriteWins` and of releases before 0.11.0 have no
 * stamp.
 */
import type { Conflict, Conflicts, Resolution } from '../api/conflicts.ts'
import type { Authorship, DataType, DotNode, Dotted, Edit, HiddenValue } from '../api/data-types.ts'
import {
  ACTOR,
  childOf,
  emptyNode,
  isEntry,
  isSameJson,
  JSON_TEXT,
  leafOf,
  parsed,
  REGISTER_NODE,
  TIME,
  timeAfter,
  withChildren,
  type DotStore
} from './dot-store.ts'
import { editedKey } from './edited-key.ts'
import { hasPast, hasSeenResult, isStamped, liveValues, replacing, versionOf } from './stamps.ts'
import { upgradersOf, upgradeTimeOf } from './upgrades.ts'
import { bylinesOf, writerOf } from './writers.ts'

type Path = readonly string[]

/** Converts a value of an earlier schema version, which lies at `path`, as `upgrade` would. */
export type Convert = (path: Path, value: unknown, version: number) => unknown

/** One value of a register, and all the concurrent writes that have stated it. */
interface Candidate {
  readonly value: unknown
  /** The latest first. */
  readonly writes: readonly [Dotted, ...Dotted[]]
}

/** A register, as the app's type sees it. */
interface Register {
  readonly type: DataType<unknown>
  /** The node of its field. */
  readonly node: DotNode
  /** The names by which the app knows it, and those of its nodes. */
  readonly path: Path
  readonly nodeNames: Path
}

/** A register, with its concurrent values divided into the winner and the losers. */
interface Contest extends Register {
  readonly winner: Candidate
  readonly losers: readonly Candidate[]
  /** The losing values that the register's type does not accept. */
  readonly misfits: readonly unknown[]
}

/** A quick test for every read: false if no register below `node` has more than one value. */
export function mayHaveConflicts(node: DotNode): boolean {
  for (const [name, child] of node.children)
    if (name === REGISTER_NODE ? child.values.length > 1 : mayHaveConflicts(child)) return true
  return false
}

/**
 * The conflicts of an entry. A value that an upgrade has made has no stamp, so `writerOfResult` is
 * asked for its writer. A loser that its field's type does not accept cannot be chosen, so it is no
 * conflict, and is added to `hidden`.
 */
export function conflictsIn<Value>(
  type: DataType<Value>,
  store: DotStore,
  convert: Convert,
  writerOfResult?: (store: DotStore, path: Path, result: unknown) => string | undefined,
  hidden?: HiddenValue[]
): Conflicts<Value> | undefined {
  const bylines = bylinesOf(store)
  const authorshipOf = (
    { value, writes }: Candidate,
    path: Path
  ): Partial<Authorship> & { wallTimeMs: number } => {
    const stamped = writes.find(isStamped)
    const isResult = !stamped && upgradersOf(store).has(writes[0][ACTOR])
    const writer = isResult
      ? writerOfResult?.(store, path, value)
      : stamped && writerOf(stamped, bylines)
    const wallTimeMs = Math.max(writes[0][TIME], upgradeTimeOf(store, writes[0]))
    return { ...(writer !== undefined && { writer }), wallTimeMs }
  }
  const byField: (readonly [Path, readonly Conflict[]])[] = []
  for (const register of registersIn({ type, node: store.root, path: [], nodeNames: [] }, 2)) {
    const { path, winner, losers, misfits } = contestOf(register, store, convert)
    for (const stored of misfits) hidden?.push({ path, stored })
    if (losers.length === 0) continue
    const shown = { value: winner.value, ...authorshipOf(winner, path) }
    const conflicts = losers.map(each => ({
      path,
      value: each.value,
      ...authorshipOf(each, path),
      shown
    }))
    byField.push([path, conflicts])
  }
  // Keys may have dots, so `['a.b', 'c']` and `['a', 'b.c']` would both be named `a.b.c`. Fields that
  // would share a name are named by the JSON of their paths.
  const isShared = new Map<string, boolean>()
  for (const [path] of byField) isShared.set(path.join('.'), isShared.has(path.join('.')))
  const nameOf = (path: Path): string =>
    isShared.get(path.join('.')) === true ? JSON.stringify(path) : path.join('.')
  const conflicts: Conflicts = Object.fromEntries(byField.map(([path, all]) => [nameOf(path), all]))
  return byField.length === 0 ? undefined : conflicts
}

/** The registers below `parent` that keep their conflicts, and have this many values or more. */
export function* registersIn(parent: Register, valuesMin: number): Iterable<Register> {
  const { type, node, path, nodeNames } = parent
  if (type.keepsNoConflicts === true) return
  if (type.accepts !== undefined && childOf(node, REGISTER_NODE).values.length >= valuesMin)
    yield parent
  for (const [name, child] of node.children) {
    const inner = type.typeAt?.(name)
    // A map's entry without a dot has been removed.
    if (inner === undefined || (isEntry(name) && child.values.length === 0)) continue
    yield* registersIn(
      {
        type: inner,
        node: child,
        path: [...path, type.fieldAt?.(name) ?? name.slice(1)],
        nodeNames: [...nodeNames, name]
      },
      valuesMin
    )
  }
}

/**
 * True for the default with which an entry was created. Ada and Ben both create "milk", and only Ada
 * adds a note. Ben's empty note is no value that anybody has typed, so it is no conflict.
 */
export function isUnset(type: DataType<unknown>, write: Dotted): boolean {
  const isFirst = isStamped(write) ? !hasPast(write) : write[TIME] === 0
  return isFirst && isSameJson(parsed(write[JSON_TEXT]), type.read(emptyNode))
}

function contestOf(register: Register, store: DotStore, convert: Convert): Contest {
  const { type, node, path } = register
  const { values } = childOf(node, REGISTER_NODE)
  const [latest, ...others] = liveValues(values) as Candidate['writes']
  const upgraders = upgradersOf(store)
  const isUpgrade = (write: Dotted): boolean => upgraders.has(write[ACTOR])
  const versionsBehind = (write: Dotted): number =>
    isStamped(write) ? store.version - versionOf(write) : 0
  // If an upgrade has written the winner, the value that it converted may still be in the register:
  // 8 euros beside 800 cents. That is no conflict. This `source` is recognised by its time, because
  // an upgrade dates its result one millisecond later for each version that it advances.
  const source = isUpgrade(latest)
    ? others.find(write => latest[TIME] - write[TIME] <= versionsBehind(write))
    : undefined
  const winner = { value: type.read(node), writes: [latest] as [Dotted, ...Dotted[]] }
  const candidates = [winner]
  const misfits: unknown[] = []
  // What an upgrade has written is normally not listed as a loser. The exception is a result of the
  // latest upgrade that no editor of the register has seen. Ada corrects the cents that an upgrade
  // has made of 800 euros. Then Ben's 80 euros arrive from his old tab, and the upgrade is made
  // again. Its new result carries Ben's edit, which Ada never saw, so it is listed as a conflict.
  const isLateResult = (write: Dotted): boolean =>
    upgraders.get(write[ACTOR]) === Math.max(...upgraders.values()) &&
    versionOf(latest) === store.version &&
    isStamped(latest) &&
    !hasSeenResult(values, write)
  for (const write of [
    ...others.filter(each => !isUpgrade(each)),
    ...values.filter(isLateResult)
  ]) {
    const stored = parsed(write[JSON_TEXT])
    let value = stored
    if (write === source || isUnset(type, write)) value = winner.value
    else if (versionsBehind(write) > 0) value = convert(path, stored, versionOf(write))
    const equal = candidates.find(each => isSameJson(each.value, value))
    if (equal !== undefined) equal.writes.push(write)
    else if (type.accepts?.(value) === true) candidates.push({ value, writes: [write] })
    else if (write[JSON_TEXT] !== latest[JSON_TEXT]) misfits.push(value)
  }
  return { ...register, winner, losers: candidates.slice(1), misfits }
}

/** What a resolution does to one register. */
export interface Ending {
  readonly nodeNames: Path
  readonly isDismissal: boolean
  /** The losing value that is chosen, as it is stored, if it is of an earlier schema version. */
  readonly oldChoice?: { readonly path: Path; readonly value: unknown; readonly version: number }
  /** The values of the register, after the edit. */
  valuesAfter(edit: Edit): readonly Dotted[]
}

/**
 * Plans a resolution. It ends only the writes that its caller has seen. Say that Ada chooses between
 * "Oat milk" and "Soy milk", while Cem's "Rice milk" arrives. His value stays beside her choice.
 */
export function endingsOf(
  type: DataType<unknown>,
  store: DotStore,
  { conflicts, choice }: Resolution,
  convert: Convert
): readonly Ending[] {
  const paths = new Map(conflicts.map(({ path }) => [JSON.stringify(path), path]))
  return [...paths.values()].flatMap(path => {
    const register = registerAt(type, store.root, path)
    if (register === undefined) return []
    const { nodeNames, node } = register
    const { winner, losers } = contestOf(register, store, convert)
    const own = conflicts.filter(each => isSameJson(each.path, path))
    const [latest] = winner.writes
    // The field shows its fallback if the stored winner does not fit its type. To choose that
    // fallback is a change, and a dismissal keeps what is stored.
    const stored = parsed(latest[JSON_TEXT])
    // `isKept` says that the winner's value stays, so only losers can end. `seen` has the values
    // that the caller was shown: the losers that it names and, for a choice, the winner of that
    // time.
    const isKept = choice === undefined || isSameJson(choice.value, stored)
    const seen = choice === undefined ? own : own.flatMap(each => [each, each.shown])
    // A value ends only if the caller has seen its latest write: Cem may have typed it again since.
    const ended = (isKept ? losers : [winner, ...losers]).flatMap(({ value, writes }) =>
      seen.some(each => isSameJson(each.value, value) && writes[0][TIME] <= each.wallTimeMs)
        ? writes
        : []
    )
    if (isKept && ended.length === 0) return []
    const valuesAfter = (edit: Edit): readonly Dotted[] => {
      // A choice is a new write, even if it picks the value that is shown. So if Ada and Ben choose
      // different values concurrently, both choices stay, as a new conflict. A dismissal writes no
      // new value: the winner keeps its identity and time, and only notes that it replaces the
      // losers. So if Ben edits the winner meanwhile, his edit replaces it without a conflict.
      const isReused = choice === undefined && isStamped(latest)
      const replaced = isKept ? [...winner.writes, ...ended] : ended
      const written = isReused
        ? replacing(latest, replaced.slice(1))
        : edit.stamp?.({
            json: JSON.stringify(choice === undefined ? stored : choice.value),
            // A winner without a stamp gets one, but no time that wins over Ben's edit.
            timeMs: timeAfter(latest, choice === undefined ? 0 : edit.wallMs),
            replaced
          })
      const { values } = childOf(node, REGISTER_NODE)
      return written ? [...values.filter(each => !replaced.includes(each)), written] : values
    }
    const old = losers
      .find(({ value }) => choice !== undefined && isSameJson(value, choice.value))
      ?.writes.find(write => isStamped(write) && versionOf(write) < store.version)
    const oldChoice = old && { path, value: parsed(old[JSON_TEXT]), version: versionOf(old) }
    return [
      { nodeNames, isDismissal: choice === undefined, valuesAfter, ...(oldChoice && { oldChoice }) }
    ]
  })
}

/** The register at a path of the app's names, if the entry has a value there. */
export function registerAt(
  root: DataType<unknown>,
  rootNode: DotNode,
  path: Path
): Register | undefined {
  let type: DataType<unknown> | undefined = root
  let node = rootNode
  const nodeNames: string[] = []
  for (const key of path) {
    const inner: DataType<unknown> | undefined = type?.typeOf?.(key)
    const name = type?.fieldAt === undefined ? `/${key}` : `.${inner?.storedName ?? key}`
    nodeNames.push(name)
    node = childOf(node, name)
    type = inner
  }
  const isRegister = type?.accepts !== undefined && node.children.has(REGISTER_NODE)
  return type && isRegister ? { type, node, path, nodeNames } : undefined
}

/**
 * Applies the endings to their registers. A choice marks each map entry around its register as edited
 * by `edit`. A dismissal does not, or it would bring back a key that a friend has removed.
 */
export function withEndings(root: DotNode, endings: readonly Ending[], edit: Edit): DotNode {
  const ended = (node: DotNode, [name, ...below]: Path, ending: Ending): DotNode => {
    if (name === undefined)
      return withChildren(node, [[REGISTER_NODE, leafOf(...ending.valuesAfter(edit))]])
    const child = ended(childOf(node, name), below, ending)
    const isEdited = isEntry(name) && !ending.isDismissal
    return withChildren(node, [[name, isEdited ? editedKey(child, edit) : child]])
  }
  return endings.reduce((node, ending) => ended(node, ending.nodeNames, ending), root)
}

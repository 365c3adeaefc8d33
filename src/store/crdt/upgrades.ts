/**
 * Schema upgrades of CRDT values. An upgrade must not count as an edit. Say that two offline
 * devices both upgrade an entry from kilograms to grams, each from the value that it has. If both
 * upgrades counted, a counter would be converted twice.
 *
 * So an upgrade writes under *actors* (writer ids) of its own, and lists itself in an annotation at
 * the root of the entry's CRDT state, the *store*. When a merge brings several upgrades together,
 * they are ranked: the higher target version comes first, and then the upgrade that was made from
 * the more recently edited value. The first one wins, and the merge drops what the other upgrades
 * wrote. What people edited afterwards is stored under their own actors, and stays.
 *
 * An upgrade has up to two actors. It writes a *register*, the node of one plain value, under the
 * upgrade's own name. It writes counts, a set's elements and everything inside maps under a second
 * actor, which is a hash of those values. An upgrade reads no clock: it dates a register's new
 * value one millisecond after the value that it replaces, and with the time 1 if there was none.
 *
 * `upgraded` writes an upgrade, and `withOneUpgrade` removes the losers' writes after a merge.
 *
 * | word | means |
 * | --- | --- |
 * | winner, losers | The upgrade that counts, and the others. |
 * | upgraders | The actors of upgrades. |
 * | original | The entry as it was before an upgrade (`originals.ts`). |
 * | annotation | A metadata node that callers never see. |
 * | value in the tree | A tuple of actor, counter, time and JSON. `dot-store.ts` lists the nodes. |
 */
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../dynamo/core/bytes/hash.ts'
import type { DataType, DotNode, Dotted } from '../api/data-types.ts'
import { utf8 } from '../support/text.ts'
import { hasSeen, isRetired, originOf } from './actors.ts'
import {
  actorsIn,
  childOf,
  compare,
  count,
  COUNTER_NODE,
  emptyNode,
  isEntry,
  isRemovable,
  JSON_TEXT,
  leafOf,
  list,
  ORIGINAL_NODE,
  pairs,
  parsed,
  REGISTER_NODE,
  sortedJson,
  string,
  sumOf,
  TAKEN_NODE,
  TIME,
  UPGRADES_NODE,
  withChildren,
  withEachChild,
  type DotStore
} from './dot-store.ts'
import { withRemovalsRecorded } from './removals.ts'
import { isStamped } from './stamps.ts'

interface Upgrade {
  /**
   * The upgrade's name. It is also the actor of the registers that the upgrade wrote outside maps.
   */
  readonly name: string
  readonly from: number
  readonly to: number
  /** Higher for an upgrade that was made from a more recently edited value (`recencyOf`). */
  readonly recency: number
  /** Its actors, and those of the upgrades that it was built on. */
  readonly actors: readonly string[]
  /**
   * The version vector of the users' edits that the upgrade had seen. It is empty unless this
   * upgrade, or one before it, replaced a set's elements or a map's keys.
   */
  readonly source: ReadonlyMap<string, number>
}

/**
 * The recency of an upgrade by release 0.1.0. It is the highest, so that such an upgrade wins (see
 * `withUpgradesRecognised`).
 */
const recognisedRecency = Number.MAX_SAFE_INTEGER

/** The name of an upgrade ends with a hash of its result. */
const resultHashLength = 10

/** How many versions back an upgrade by release 0.1.0 is looked for. */
const recognisedVersionsMax = 16

/**
 * Writes `value`, the result of the application's `upgrade`, into `stored`, and adds the annotation
 * of this upgrade. When an upgrade is made again, `rival` is the store with the outdated upgrades,
 * and the new one is given a higher recency than their winner.
 */
export function upgraded<Value>(
  type: DataType<Value>,
  stored: DotStore,
  value: Value,
  version: number,
  rival: DotStore
): DotStore {
  const [earlier] = upgradesIn(stored)
  const upgraders = upgradersOf(stored)
  // The store may still have values of an earlier upgrade that has lost (`withOneUpgrade` has the
  // exceptions). They are cleared from `base`. Whatever `value` still needs of them is then written
  // again under this upgrade's actors.
  const isLeftOver = (actor: string): boolean =>
    upgraders.has(actor) && earlier?.actors.includes(actor) !== true
  const cleared = (node: DotNode): DotNode =>
    withEachChild(node, (child, name) =>
      name === UPGRADES_NODE ? child : without(isLeftOver, cleared(child))
    )
  const base = cleared(stored.root)
  const writtenBy = (actor: string, registerActor: string): DotNode =>
    type.write(base, value, {
      kind: 'upgrade',
      actor,
      counter: 1,
      wallMs: 0,
      isNew: false,
      registerActor,
      upgraders
    })
  // Two devices that make the same upgrade must use the same actor, so that their counts merge into
  // one. So the actor is a hash of the values that the upgrade writes under it. A trial write under
  // the placeholder actor 'upgrade' finds those values.
  const additions = additionsIn(writtenBy('upgrade', '')).get('upgrade')
  const actor = actorOf(stored.version, additions ?? [])
  // The name begins with that of the original, if there is one, so that `hasUpToDateUpgrade` can
  // tell what the upgrade was made of.
  const name =
    (originalOf(stored) ?? '^') +
    hashOf(sortedJson([version, actor, earlier?.name, value])).slice(0, resultHashLength)
  const addingActors = additions === undefined ? [] : [actor]
  const actors = [...(earlier?.actors ?? []), ...addingActors, name]
  const root = withRemovalsRecorded({ ...stored, root: base }, writtenBy(actor, name), upgraders)
  const seen = additions === undefined ? stored.seen : new Map(stored.seen).set(actor, 1)
  // An upgrade that drops elements or keys records which edits it had seen, for `withOneUpgrade`.
  const needsSource =
    losesRemovables(base, root) || upgradesIn(stored).some(({ source }) => source.size > 0)
  const isEditor = (each: string): boolean => !upgraders.has(each) && !isRetired(each, stored.seen)
  const source = new Map(needsSource ? [...stored.seen].filter(([each]) => isEditor(each)) : [])
  const aboveRival = (upgradesIn(rival)[0]?.recency ?? 0) + 1
  const recency = Math.min(Math.max(recencyOf(stored), aboveRival), recognisedRecency - 1)
  return withAnnotation(
    { version, seen, root },
    { name, from: stored.version, to: version, recency, actors, source }
  )
}

/**
 * True if the store has an original, and the winner was made from a different original, as after a
 * late edit of an old app has been merged into it. An upgrade by release 0.1.0 is never outdated.
 */
export function hasOutdatedUpgrade(store: DotStore): boolean {
  return (
    originalOf(store) !== undefined &&
    upgradesIn(store)[0]?.recency !== recognisedRecency &&
    !hasUpToDateUpgrade(store)
  )
}

/** True if the store has an original, and the upgrade that counts was made of it. */
export function hasUpToDateUpgrade(store: DotStore): boolean {
  const original = originalOf(store)
  return original !== undefined && winnerOf(store)?.startsWith(original) === true
}

/** The name of the upgrade that counts. It follows from the original and from the result. */
export function winnerOf(store: DotStore): string | undefined {
  return upgradesIn(store)[0]?.name
}

/**
 * The end of the winner's name, which is a hash of its result. Unlike the whole name, it does not
 * include the hash of the original's bytes.
 */
export const resultOfWinner = (store: DotStore): string | undefined =>
  winnerOf(store)?.slice(-resultHashLength)

/**
 * The name under which the store keeps its original, which is a hash of that original. The name of
 * each upgrade that is made from the original begins with it.
 */
function originalOf({ root }: DotStore): string | undefined {
  return childOf(root, ORIGINAL_NODE).values.find(([, , version]) => version > 0)?.[0]
}

/** True if `after` lacks a set's element or a map's key that `before` has. */
function losesRemovables(before: DotNode, after: DotNode): boolean {
  return [...before.children].some(
    ([name, child]) =>
      (isRemovable(name) && !after.children.has(name)) ||
      losesRemovables(child, childOf(after, name))
  )
}

/**
 * For a value that an upgrade has written, returns about when the entry was last edited before that
 * upgrade. Returns 0 for any other value, or if the time is unknown.
 */
export function upgradeTimeOf(store: DotStore, [actor]: Dotted): number {
  const recency = upgradesIn(store).find(({ actors }) => actors.includes(actor))?.recency ?? 0
  return recency < recognisedRecency - 1 ? recency : 0
}

const noUpgraders: ReadonlyMap<string, number> = new Map()

/** For the actor of each upgrade in these stores, the version from which it began. */
export function upgradersOf(...stores: readonly DotStore[]): ReadonlyMap<string, number> {
  if (stores.every(({ root }) => !root.children.has(UPGRADES_NODE))) return noUpgraders
  const all = stores.flatMap(upgradesIn).sort((a, b) => b.from - a.from)
  return new Map(all.flatMap(({ actors, from }) => actors.map(actor => [actor, from])))
}

/**
 * Drops what the losing upgrades wrote. But a loser may have converted an edit that the winner
 * never saw, and dropping the conversion would lose that edit. So there are three exceptions:
 *
 * - If the winner wrote nothing in a map's entry, the highest-ranked upgrade that did write there
 *   counts for that entry.
 * - A loser that has replaced a set's elements or a map's keys, as by renaming them, keeps its
 *   replacements if it had seen edits that the winner had not. The elements and keys that it
 *   replaced are gone, so nothing else is left of those edits.
 * - A register that a loser has converted in place (into the same field) keeps that value, if the
 *   winner had not seen the edit that it was converted from.
 *
 * The caller gives `original` if it knows that the winner was made from it. The winner has then
 * seen every edit in `original`, so the exceptions apply only to the entries, edits and registers
 * that `original` lacks.
 */
export function withOneUpgrade(store: DotStore, original?: DotStore): DotStore {
  const upgrades = upgradesIn(store)
  if (upgrades.length < 2) return store
  const upgraders = upgradersOf(store)
  const losesTo = (winner: Upgrade | undefined) => (actor: string) =>
    upgraders.has(actor) && winner?.actors.includes(actor) !== true
  const winnerSaw = original?.seen ?? upgrades[0]?.source ?? store.seen
  const sawMoreThanWinner = upgrades.filter(({ source }) =>
    [...source].some(([actor, counter]) => !hasSeen(winnerSaw, [actor, counter, 0, '']))
  )
  const keepsRemovables = new Set(sawMoreThanWinner.flatMap(({ actors }) => actors))
  const withoutLosers = (
    node: DotNode,
    winner: Upgrade | undefined,
    originalNode: DotNode
  ): DotNode =>
    withEachChild(node, (child, name) => {
      if (name === UPGRADES_NODE) return child
      const hasLost = losesTo(winner)
      const isOutsideOriginal = originalNode === emptyNode
      if (name === REGISTER_NODE)
        return registerWithout(
          hasLost,
          child,
          (value, rest) => isOutsideOriginal && convertsUnseenEdit(upgrades, winner, value, rest)
        )
      const keepsReplacement = (actor: string): boolean =>
        isRemovable(name) && keepsRemovables.has(actor)
      const rest = without(actor => hasLost(actor) && !keepsReplacement(actor), child)
      if (name === COUNTER_NODE)
        return withoutOverdraft(upgrades, winner, rest, child, childOf(node, TAKEN_NODE))
      const below = childOf(originalNode, name)
      if (isEntry(name) && rest.values.length === 0) return emptyNode
      if (!isEntry(name) || below !== emptyNode) return withoutLosers(rest, winner, below)
      // The original lacks this map entry, so the highest-ranked upgrade that has written in it is
      // the winner there.
      const authors = actorsIn(rest)
      const bestInEntry = upgrades.find(({ actors }) => actors.some(actor => authors.has(actor)))
      return withoutLosers(rest, bestInEntry, below)
    })
  const hasLost = losesTo(upgrades[0])
  // The losers' actors also leave the version vector `seen`. A merge takes a value that is seen but
  // absent for a removed one, and a loser's values must count again if a later upgrade turns out to
  // be built on that loser.
  return {
    version: store.version,
    seen: new Map([...store.seen].filter(([actor]) => !hasLost(actor))),
    root: withoutLosers(store.root, upgrades[0], original?.root ?? emptyNode)
  }
}

/**
 * Say that Ann's upgrade fills a stock counter with 10, and she takes 8. Then Bob's upgrade wins,
 * which fills it with 5. The counter would show -3, which nobody meant. So in that case the count
 * that Ann saw stays in place of the winner's.
 *
 * `all` has the counter's counts, and `rest` has them without the losers'. The `annotation` has the
 * amount taken and the count that it was taken from (`data-types.ts`).
 */
function withoutOverdraft(
  upgrades: readonly Upgrade[],
  winner: Upgrade | undefined,
  rest: DotNode,
  all: DotNode,
  annotation: DotNode
): DotNode {
  const [, , amountTaken = 0, countSeen = ''] = annotation.values[0] ?? []
  if (amountTaken === 0 || winner === undefined) return rest
  const [actor, json] = list(parsed(countSeen), 2).map(string) as [string, string]
  const isWinner = (each: string): boolean => winner.actors.includes(each)
  const isRival = (each: string): boolean => upgradesTo(winner.to, upgrades, each)
  // `actor` wrote the count that the amount was taken from. That count replaces the winner's if it
  // is from a losing upgrade to the same version, if the counter still has a count of an upgrade to
  // that version, and if the winner's count is less than the amount taken.
  const isTooLow =
    !isWinner(actor) &&
    isRival(actor) &&
    all.values.some(([each]) => isRival(each)) &&
    sumOf(rest.values.filter(([each]) => isWinner(each))) < amountTaken
  return isTooLow ? leafOf(...without(isWinner, rest).values, [actor, 1, 0, json]) : rest
}

function without(isDropped: (actor: string) => boolean, node: DotNode): DotNode {
  return { ...node, values: node.values.filter(([actor]) => !isDropped(actor)) }
}

/**
 * Returns a register without the values of the upgrades that have lost, except those for which
 * `stays` is true. Copies of the losers' values go too. Such a copy has the same time and JSON
 * under a device's actor, because inside a map, a release before 0.11.0 gives a value a new dot at
 * each edit of its key.
 *
 * Dropping the losers may leave the register empty. That is right if a loser has only filled an
 * empty field. But if a loser has overwritten Ann's price with its conversion, she would see the
 * field's default in place of any price. In that case the whole register stays as it is.
 */
function registerWithout(
  hasLost: (actor: string) => boolean,
  register: DotNode,
  stays: (value: Dotted, rest: readonly Dotted[]) => boolean
): DotNode {
  const lost = register.values.filter(([actor]) => hasLost(actor))
  const isCopy = ([actor, , timeMs, json]: Dotted): boolean =>
    originOf(actor) !== undefined &&
    lost.some(value => value[TIME] === timeMs && value[JSON_TEXT] === json)
  const rest = register.values.filter(value => !lost.includes(value) && !isCopy(value))
  // An upgrade gives the time 1 to a value in an empty register. So a time above 1 shows that the
  // value has replaced an earlier one.
  const mustStay = (value: Dotted): boolean =>
    rest.length === 0 ? value[TIME] > 1 : stays(value, rest)
  const staying = lost.filter(mustStay)
  return rest.length === 0 && staying.length > 0 ? register : leafOf(...rest, ...staying)
}

/**
 * True if a loser's value in a register is the conversion of an edit that is later than the `rest`.
 * An upgrade dates a register one millisecond after the value that it replaces, so the time tells
 * which edit it has converted.
 */
function convertsUnseenEdit(
  upgrades: readonly Upgrade[],
  winner: Upgrade | undefined,
  [actor, , timeMs]: Dotted,
  rest: readonly Dotted[]
): boolean {
  if (winner === undefined) return false
  // An upgrade reads no clock, and only adds 1 to a register's time. So a register that only
  // upgrades have written has a tiny time, which is at most the version's number.
  const isFromEdit = timeMs > winner.to
  // Only an upgrade to the winner's version has the winner's units.
  if (!isFromEdit || !upgradesTo(winner.to, upgrades, actor)) return false
  const hasWinnerConverted = rest.some(([other]) => other === winner.name)
  const editMs = timeMs - 1
  // If `rest` still has a value of the edit's own time, the winner has seen that edit and left it
  // as it was, so the loser's conversion goes. There are two cases in which such a value proves
  // nothing. It may be the winner's conversion of an earlier edit. Or it has a stamp (`stamps.ts`),
  // and every upgrade, the loser too, leaves stamped values beside its conversion.
  return rest.every(
    other => other[TIME] < (hasWinnerConverted || isStamped(other) ? timeMs : editMs)
  )
}

/** True if `actor` belongs to an upgrade to this version. */
function upgradesTo(version: number, upgrades: readonly Upgrade[], actor: string): boolean {
  return upgrades.some(({ to, actors }) => to === version && actors.includes(actor))
}

/**
 * Adds the annotation that release 0.1.0 did not write. Its upgrades are known by their actors,
 * which are hashes of what they added. They win over others to the same version, because their
 * registers cannot be told from those that people wrote.
 */
export function withUpgradesRecognised(store: DotStore): DotStore {
  if (store.version < 2) return store
  const known = upgradersOf(store)
  const unknown = [...store.seen].filter(
    ([actor, counter]) => counter === 1 && !known.has(actor) && originOf(actor) === undefined
  )
  if (unknown.length === 0) return store
  const additions = additionsIn(store.root)
  const versions = Array.from(
    { length: Math.min(store.version - 1, recognisedVersionsMax) },
    (_, back) => store.version - 1 - back
  )
  const found = unknown.flatMap(([actor]) => {
    const from = versions.find(version => actorOf(version, additions.get(actor) ?? []) === actor)
    return from === undefined ? [] : [{ actor, from }]
  })
  if (found.length === 0) return store
  const own = found.map(({ actor }) => actor).sort()
  const name = `^${hashOf(JSON.stringify([store.version, own])).slice(0, 10)}`
  const from = Math.min(...found.map(upgrade => upgrade.from))
  const actors = [...(upgradesIn(store).find(({ to }) => to <= from)?.actors ?? []), ...own, name]
  return withAnnotation(store, {
    name,
    from,
    to: store.version,
    recency: recognisedRecency,
    actors,
    source: new Map()
  })
}

/**
 * The same upgrade on two devices has the same actor. The hash is part of the stored form, because
 * `withUpgradesRecognised` finds the upgrades of release 0.1.0 by it.
 */
function actorOf(from: number, additions: readonly unknown[]): string {
  return hashOf(JSON.stringify([from, additions])).slice(0, 16)
}

/**
 * Collects the tree's values by actor. Each value is nested in one pair for each node on its path,
 * as in `['.stock', ['#', value]]`. Its actor is replaced by `'upgrade'`, so that a hash of these
 * values does not depend on the actor.
 */
function additionsIn(root: DotNode): ReadonlyMap<string, readonly unknown[]> {
  const additions = new Map<string, unknown[]>()
  const collect = ({ values, children }: DotNode, path: readonly string[]): void => {
    for (const [actor, ...rest] of values) {
      const own = additions.get(actor) ?? []
      own.push(path.reduceRight<unknown>((inner, name) => [name, inner], ['upgrade', ...rest]))
      additions.set(actor, own)
    }
    for (const [name, child] of children) collect(child, [...path, name])
  }
  collect(root, [])
  return additions
}

/**
 * A number that grows as the entry is edited, by which upgrades are ranked. It is the latest time
 * in any register. Edits of counters and sets have no time, so each edit that the version vector
 * `seen` counts adds one. Retired actors (`retirement.ts`) are left out, since `seen` may have
 * times for them in place of counters.
 */
function recencyOf({ root, seen }: DotStore): number {
  const latestMs = (node: DotNode): number =>
    [...node.children].reduce(
      (most, [name, child]) =>
        Math.max(
          most,
          name === REGISTER_NODE
            ? Math.max(...child.values.map(value => value[TIME]))
            : latestMs(child)
        ),
      0
    )
  const devices = new Set([...seen.keys()].map(actor => originOf(actor)?.device))
  const edits = [...seen].reduce(
    (sum, [actor, counter]) => (devices.has(actor) || isRetired(actor, seen) ? sum : sum + counter),
    0
  )
  return latestMs(root) + edits
}

export function hashOf(text: string): string {
  return toHex(sha256(utf8(text)))
}

function withAnnotation(
  store: DotStore,
  { name, from, to, recency, actors, source }: Upgrade
): DotStore {
  // The annotation uses a value's tuple for its own fields: the counter holds `from`, and the time
  // holds `recency`.
  const annotation: Dotted = [
    name,
    from,
    recency,
    JSON.stringify([
      to,
      actors.filter(actor => actor !== name),
      [...source].sort(([a], [b]) => compare(a, b))
    ])
  ]
  return {
    ...store,
    root: withChildren(store.root, [
      [UPGRADES_NODE, leafOf(...childOf(store.root, UPGRADES_NODE).values, annotation)]
    ])
  }
}

/** Returns the store's upgrades, the winner first. */
function upgradesIn({ root }: DotStore): Upgrade[] {
  return childOf(root, UPGRADES_NODE)
    .values.map(([name, from, recency, json]): Upgrade => {
      const [to, actors, source] = list(parsed(json), 3)
      return {
        name,
        from,
        to: count(to),
        recency,
        actors: [...list(actors).map(string), name],
        source: new Map(pairs(source, count))
      }
    })
    .sort((a, b) => b.to - a.to || b.recency - a.recency || compare(b.name, a.name))
}

/**
 * Idempotent edits: an edit that is retried under its request id counts once. Say that a worker
 * adds 1, gets a timeout, and repeats the request at owners that have not seen the first *attempt*.
 * Both attempts are stored, under two dots, and a plain merge would show 2.
 *
 * So a value has an annotation on each of its latest attempts: the request, the dot, and what it
 * added to each counter. An edit that finds its request there does nothing. Where a counter has
 * several attempts of one request, the one whose annotation has the lowest name counts, and each of
 * the others gets a count that undoes it. Both the annotations and these counts follow from the
 * attempts alone, so every merge agrees. An annotation that is pushed out by later ones leaves a
 * fingerprint of its request, if the caller had named that (`fingerprints.ts`).
 *
 * A caller who names no request id may still retry, with the id from the error of its first
 * attempt. That attempt is computed before it has an id, so its annotation names no request. The
 * stored sibling does have the request id, and readers copy it into the annotation (`writtenBy`).
 * Once the call has succeeded, the writer's next edit drops the annotation.
 *
 * In the code, a *store* is a value's CRDT state, which is a tree of nodes (`dot-store.ts`). An
 * *actor* is the name under which a device edits, and a *count* is one actor's share of a counter.
 * `withAttempt` adds an annotation at an edit, and `withRepeatsUndone` adds the undoing counts.
 */
import { toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { crc32 } from '../../dynamo/core/bytes/crc32.ts'
import {
  attemptAnnotationsBytesMax,
  namedAttemptsMax,
  unnamedAttemptsMax
} from '../../dynamo/core/limits.ts'
import type { DotNode, Dotted } from '../api/data-types.ts'
import { utf8 } from '../support/text.ts'
import type { EditDot, EditWriter } from './actors.ts'
import {
  ACTOR,
  ATTEMPTS_NODE,
  byTime,
  childOf,
  compare,
  COUNTER,
  COUNTER_NODE,
  emptyNode,
  JSON_TEXT,
  leafOf,
  list,
  parsed,
  SNAPSHOTS_NODE,
  string,
  TIME,
  withChildren,
  type DotStore
} from './dot-store.ts'
import { hasFingerprint, withFingerprints } from './fingerprints.ts'
import { withoutSummed } from './retirement.ts'
import { snapshotsOf, withoutSnapshots, withSnapshots } from './snapshots.ts'

/**
 * What an attempt added to a counter, and the names of the nodes that lead to it. An annotation's
 * value is the actor and all its additions.
 */
type StoredAddition = readonly [amount: number, ...path: string[]]

/** What one attempt added to one counter. */
interface AttemptAddition extends EditDot {
  readonly amount: number
  readonly path: readonly string[]
}

/**
 * The name of an annotation has one of three forms:
 *
 * - `@` while its request is not known yet.
 * - `@REQUEST`, with the request's 24 digits, once a reader has filled those in.
 * - `@REQUEST ACTOR` if the caller has chosen the request id.
 *
 * `requestEnd` is the index after the 24 digits.
 */
const requestEnd = 25
const nameWithoutRequest = '@'

/** True if the store has an attempt of the request with this name. */
export function hasAttempt({ root }: DotStore, request: string): boolean {
  return (
    annotationsOf(root).some(annotation => requestOf(annotation) === request) ||
    hasFingerprint(root, request)
  )
}

/**
 * Fills in the annotation that has no request yet. `request` is the request id of the sibling from
 * which `store` was read. It is empty if that sibling is a tab's own edit that has not been given
 * an id yet.
 */
export function writtenBy(request: string, store: DotStore): DotStore {
  const annotations = annotationsOf(store.root)
  if (request === '' || !annotations.some(lacksRequest)) return store
  // Release 0.1.0 keeps annotations without reading them. After its edit, the annotation without a
  // request is left over from the previous write. If that edit repeated a request which the store
  // has already, naming the leftover after it would make a false second attempt. So it is dropped.
  if (hasAttempt(store, request))
    return withAnnotations(
      store,
      annotations.filter(annotation => !lacksRequest(annotation))
    )
  return withAnnotations(
    store,
    annotations.map((annotation): Dotted =>
      lacksRequest(annotation)
        ? [`@${request}`, annotation[COUNTER], annotation[TIME], annotation[JSON_TEXT]]
        : annotation
    )
  )
}

/**
 * The store that the edit with this dot has made of `before`, with an annotation on that edit, and
 * without the oldest annotations.
 */
export function withAttempt(
  before: DotStore,
  after: DotStore,
  dot: EditDot,
  { request, wallMs, hasSucceeded }: EditWriter
): DotStore {
  // A type without dots has no counter.
  const additions = dot.actor === '' ? [] : additionsOf(dot.actor, before.root, after.root, [])
  const mayBeRetried = (annotation: Dotted): boolean => {
    if (hasCallersId(annotation)) return true
    if (lacksRequest(annotation)) return false
    return !hasSucceeded({ actor: actorOfAttempt(annotation), counter: annotation[COUNTER] })
  }
  const annotations = annotationsOf(before.root).filter(mayBeRetried)
  // While the owners are slow, a put stores a provisional result, its *draft*. The final run is
  // applied on top of that and finds its own request there. Both runs are one attempt.
  const needsAnnotation =
    request === undefined ? additions.length > 0 : !hasAttempt(before, request)
  if (needsAnnotation) {
    const timeMs = Math.min(
      Math.max(wallMs, ...annotations.map(annotation => annotation[TIME] + 1)),
      Number.MAX_SAFE_INTEGER
    )
    const name = request === undefined ? nameWithoutRequest : `@${request} ${dot.actor}`
    annotations.push([
      name,
      Math.max(dot.counter, 1),
      timeMs,
      JSON.stringify([dot.actor, additions])
    ])
  }
  return withOldestDropped(after, annotations)
}

/**
 * Stores as many of the annotations as the limits allow. A dropped one whose request id the caller
 * has chosen leaves a fingerprint.
 */
function withOldestDropped(after: DotStore, annotations: readonly Dotted[]): DotStore {
  if (annotations.length <= 1)
    return withAnnotations({ ...after, root: withFingerprints(after.root, new Map()) }, annotations)
  // Each kind has its own limit, so that the frequent ones do not push out the rare ones.
  const repeated = new Set(duplicatesBy(annotations, requestOf).flatMap(([, attempts]) => attempts))
  const single = annotations.filter(annotation => !repeated.has(annotation))
  const remaining = [
    ...newest([...repeated], 2 * namedAttemptsMax),
    ...newest(single.filter(hasCallersId), namedAttemptsMax),
    ...newest(
      single.filter(annotation => !hasCallersId(annotation)),
      unnamedAttemptsMax
    )
  ]
  const dropped = new Map(
    annotations.filter(hasCallersId).map(annotation => [requestOf(annotation), annotation[TIME]])
  )
  for (const annotation of remaining.filter(hasCallersId)) dropped.delete(requestOf(annotation))
  return withAnnotations({ ...after, root: withFingerprints(after.root, dropped) }, remaining)
}

/** The store in which no counter counts a request more than once. */
export function withRepeatsUndone(store: DotStore): DotStore {
  if (annotationsOf(store.root).length < 2) return store
  const inOrder = annotationsOf(store.root).toSorted(([a], [b]) => compare(a, b))
  const root = duplicatesBy(inOrder, requestOf).reduce(
    (node, [, annotations]) => undoneBelow(node, annotations.flatMap(additionsInAnnotation), 0),
    store.root
  )
  return root === store.root ? store : { ...store, root }
}

/**
 * Adds the counts that undo repeats to the counters below `node`. A map's entry with concurrent
 * edits is the merge of their *snapshots*, each of which is the entry as one edit left it
 * (`snapshots.ts`). The undoing counts go only into that merge, and into no snapshot. So if a
 * removal later takes one attempt away, the undoing count goes too, and the other attempt counts.
 */
function undoneBelow(node: DotNode, additions: readonly AttemptAddition[], depth: number): DotNode {
  const changed = duplicatesBy(additions, ({ path }) => path[depth] ?? COUNTER_NODE).flatMap(
    ([name, below]) => {
      const child = childOf(node, name)
      let next = child
      if (name === COUNTER_NODE) next = undoneIn(child, below)
      else if (child !== emptyNode) next = undoneBelow(child, below, depth + 1)
      if (next === child) return []
      if (child.children.has(SNAPSHOTS_NODE))
        next = withSnapshots(withoutSnapshots(next), snapshotsOf(child))
      return [[name, next] as const]
    }
  )
  return changed.length === 0 ? node : withChildren(node, changed)
}

/**
 * Adds to one counter the undoing counts that it lacks. Of the attempts that the counter has, the
 * first stays and the others are undone.
 */
function undoneIn(counter: DotNode, additions: readonly AttemptAddition[]): DotNode {
  const { values } = counter
  const isCounted = (addition: AttemptAddition): boolean =>
    values.some(([actor, last]) => actor === addition.actor && last >= addition.counter)
  // A device *retires* its old actors by folding their counts into one sum (`retirement.ts`). This
  // is true if such a sum contains `count`. A sum is stored under the device's name, and an actor's
  // name begins with that name, so `startsWith` finds the sums of the right device.
  const isSummed = (count: Dotted): boolean =>
    !withoutSummed([...values.filter(([actor]) => count[ACTOR].startsWith(actor)), count]).includes(
      count
    )
  const missing = additions
    .filter(addition => isCounted(addition) || isSummed(undoing(addition)))
    .slice(1)
    .map(undoing)
    .filter(count => !isSummed(count) && !values.some(([actor]) => actor === count[ACTOR]))
  return missing.length === 0 ? counter : leafOf(...values, ...missing)
}

/**
 * The count that undoes an addition. Its actor has the start time of the addition's actor, so the
 * two are retired together. Its counter is 0, which every version vector covers, so a merge may
 * take it for removed and drop it. That is the safe mistake, because `withRepeatsUndone` makes a
 * missing count again. An undoing count that outlived its addition would make the counter wrong.
 */
function undoing({ actor, counter, amount }: AttemptAddition): Dotted {
  // Three bytes take the place of the actor's random ones, and differ for each of its edits.
  const word = crc32(utf8(actor)) + counter
  return [
    actor.slice(0, -4) + toBase64Url(Uint8Array.of(word >> 16, word >> 8, word)),
    0,
    0,
    JSON.stringify(-amount)
  ]
}

/** What the actor has added to each counter (`#`) between `before` and `after`. */
function additionsOf(
  actor: string,
  before: DotNode,
  after: DotNode,
  path: readonly string[],
  additions: StoredAddition[] = []
): readonly StoredAddition[] {
  const countIn = ({ values }: DotNode): number =>
    Number(values.find(value => value[ACTOR] === actor)?.[JSON_TEXT] ?? 0)
  after.children.forEach((child, name) => {
    const old = childOf(before, name)
    if (child === old) return
    if (name !== COUNTER_NODE) additionsOf(actor, old, child, [...path, name], additions)
    else if (countIn(child) !== countIn(old))
      additions.push([countIn(child) - countIn(old), ...path])
  })
  return additions
}

function additionsInAnnotation(annotation: Dotted): readonly AttemptAddition[] {
  const [actor, additions] = list(parsed(annotation[JSON_TEXT]), 2)
  return list(additions).map(addition => {
    const [amount, ...path] = list(addition)
    return {
      actor: string(actor),
      counter: annotation[COUNTER],
      amount: Number(amount),
      path: path.map(string)
    }
  })
}

/** The items that share their key with others, in their order. */
function duplicatesBy<Item>(
  items: readonly Item[],
  keyOf: (item: Item) => string
): readonly (readonly [string, readonly Item[]])[] {
  const groups = new Map<string, Item[]>()
  for (const item of items) {
    const key = keyOf(item)
    const group = groups.get(key)
    if (group === undefined) groups.set(key, [item])
    else group.push(item)
  }
  return [...groups].filter(([, group]) => group.length > 1)
}

/** The latest annotations that fit within the limits. The very latest stays in any case. */
function newest(annotations: readonly Dotted[], countMax: number): readonly Dotted[] {
  let bytesLeft = attemptAnnotationsBytesMax
  return annotations
    .toSorted((a, b) => byTime(b, a))
    .slice(0, countMax)
    .filter((annotation, index) => {
      const bytes = JSON.stringify(annotation).length
      if (bytes > bytesLeft) return index === 0
      bytesLeft -= bytes
      return true
    })
}

/**
 * Each annotation is a tuple of its name, the attempt's counter, its time, and the JSON of its
 * actor and additions.
 */
function annotationsOf(root: DotNode): readonly Dotted[] {
  return childOf(root, ATTEMPTS_NODE).values
}

function withAnnotations(store: DotStore, annotations: readonly Dotted[]): DotStore {
  return annotations.length + annotationsOf(store.root).length === 0
    ? store
    : { ...store, root: withChildren(store.root, [[ATTEMPTS_NODE, leafOf(...annotations)]]) }
}

/** True for the annotation of the write that has stored this value, while it lacks its request. */
function lacksRequest([name]: Dotted): boolean {
  return name === nameWithoutRequest
}

/** True if the caller has chosen the request id. */
function hasCallersId([name]: Dotted): boolean {
  return name.length > requestEnd
}

function requestOf([name]: Dotted): string {
  return name.slice(1, requestEnd)
}

export function actorOfAttempt(annotation: Dotted): string {
  return string(list(parsed(annotation[JSON_TEXT]), 2)[0])
}

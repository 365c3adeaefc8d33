/**
 * The stored form of an *inbox*, which is a device's queue of actions for the back ends: a JSON
 * list of actions and of stubs.
 *
 * Two parties write an inbox: the device and the back ends. *Page* here means the device's side,
 * the app's code in a browser.
 *
 * The device removes an action once it is done with the answer, but a device may never come back.
 * So when all actions of an inbox are answered, a back end replaces each by a *stub*, which has no
 * input. That leaves little for a starting back end to read. A stub has its id in the field
 * `answered`, so nobody takes it for an action.
 *
 * The device ends its list with a version marker, `pageMark`. A back end's list lacks that marker,
 * and so does a list that 0.3.0 has stored.
 *
 * Three fields of an action matter here (`stored.ts`). `waitsFor` names the device's other work,
 * such as uploads, that must be sent first. `isBlocked` is set when an inbox is read, if that work
 * may be missing, and keeps back ends from running the action. `lost` marks an action that the
 * device has put back into its inbox, because the servers were restored from a backup that lacks
 * the action's answer (`app/policy/action-journal.ts`).
 */
import type { PeerId, RequestId } from '../../dynamo/core/identifiers.ts'
import { actionsMax, valueBytesMax } from '../../dynamo/core/limits.ts'
import { backupDot } from '../../dynamo/core/versions/client-dots.ts'
import { formatDot } from '../../dynamo/core/versions/dot.ts'
import type { Codec } from '../../store/api/collections.ts'
import type { Context } from '../../store/api/keys.ts'
import type { RangeEntry } from '../../store/api/requests.ts'
import { removalMark } from '../keys/removal-keys.ts'
import { forgottenAfterMs } from './earlier-releases/inboxes.ts'
import { actionOf, anyJson, elementsIn, inOrder, unblocked, type StoredAction } from './stored.ts'

type List = readonly StoredAction[]

/** An inbox as a back end reads it. */
export interface InboxValue {
  /** As many actions and stubs as a device may keep. */
  readonly actions: List
  /** False if a modified client has written more than that. */
  readonly isWhole: boolean
  /**
   * After this time, an action may have been carried out although no decision on it is stored any
   * more. Only release 0.3.0 let that happen, so this is `Infinity` for an inbox that ends in
   * `pageMark`.
   */
  readonly forgottenAfterMs: number
  /**
   * When the inbox was written. The device can make that earlier than its server's clock, but not
   * later.
   */
  readonly writtenMs: number
  readonly context: Context
}

const pageMark = { page: 1 }

const codecEndingIn = (mark: object): Codec<List> => ({
  encode: list =>
    anyJson.encode([...list.map(each => (each.stub ? stubOf(each) : unblocked(each))), mark]),
  decode: bytes => decoded(bytes).list
})

export const pageCodec: Codec<List> = codecEndingIn(pageMark)
/**
 * The codec for a write that only removes actions. It adds the marker `less`, which lets a server
 * with a nearly full disk store the write in its reserved space (`app/policy/write-priority.ts`).
 * Such a server refuses ordinary writes that make a record grow. This write has fewer actions, but
 * the record as a whole can still grow by it.
 *
 * Say that Ada's device removes an answered action from her inbox. She then sends an action that
 * deletes a team, to free space. If the server refused the first write, her new action would wait
 * behind that write.
 */
export const removalCodec: Codec<List> = codecEndingIn({ ...pageMark, less: removalMark })

/** What a back end writes in place of these answered actions. */
export function stubsOf(list: List): Uint8Array {
  return anyJson.encode(list.map(stubOf))
}

/**
 * Merges the concurrent values of an inbox. A back end's stubs give way to whatever the device has
 * written at the same time, because that has all actions which the device still wants. Otherwise a
 * refusal that Ada dismisses offline would come back.
 */
export function mergedInbox(lists: readonly List[]): List {
  // These are the lists that the device has written. A back end writes nothing but stubs, and
  // `decoded` gives those `stub: 'back end'`, so the first element tells. The device's own list can
  // have stubs too, but those have `stub: 'page'`.
  const ofPages = lists.filter(list => list[0]?.stub !== 'back end')
  // After a restore, the device puts actions back as a further sibling, which has nothing else.
  // That list goes last, and behind that of an earlier restore. Of two elements with the same id,
  // `inOrder` keeps the later one, so a lost action replaces its stub.
  const putBack = ofPages.filter(isAllPutBack).sort((a, b) => putBackMsOf(a) - putBackMsOf(b))
  const others = ofPages.filter(list => !isAllPutBack(list))
  const merged = inOrder([...(others.length > 0 ? others : lists), ...putBack])
  // A retry is a new action, which names the refused ones that it replaces in `retries`. An older
  // sibling may still have one of those.
  const retried = new Set(merged.flatMap(({ retries = [] }) => retries))
  return merged.filter(({ id }) => !retried.has(id))
}

/** 0.10.0 and earlier put only `lost` actions back, and wrote no time. */
const isAllPutBack = (list: List): boolean =>
  list.length > 0 && list.every(({ lost, putBackMs }) => (lost ?? putBackMs) !== undefined)
const putBackMsOf = (list: List): number => Math.max(...list.map(each => each.putBackMs ?? 0))

/** Decodes a stored inbox for a back end, and merges its siblings (concurrent values). */
export function inboxIn({ values, siblings, context }: RangeEntry, peerId: string): InboxValue {
  // A device merges its siblings into one value, so more than a value can hold is no real inbox.
  let bytes = 0
  const read = siblings.flatMap(({ value, dot, requestId }) => {
    if (value === undefined) return []
    bytes += value.length
    if (bytes > valueBytesMax) return []
    const { list, isMarked } = decoded(value)
    const hasWaitingAction = list.some(({ isBlocked, waitsFor }) => isBlocked ?? waitsFor)
    // `isRestored` is about a backup of the device, and not of the servers. It is true if the list
    // has a waiting action, and a server has imported it from such a backup, instead of getting it
    // from the device's outbox. The dot tells, because an import derives it from the write's
    // request id.
    const isRestored =
      hasWaitingAction && dot === formatDot(backupDot(peerId as PeerId, requestId as RequestId))
    return { list: isRestored ? list.map(afterRestore) : list, isMarked }
  })
  const actions = mergedInbox(read.map(({ list }) => list))
  const writtenMs = Math.max(0, ...siblings.map(({ wallTimeMs }) => Math.floor(wallTimeMs)))
  return {
    actions: actions.slice(0, actionsMax),
    isWhole: read.length === values.length && actions.length <= actionsMax,
    forgottenAfterMs: forgottenAfterMs(
      writtenMs,
      read.some(({ isMarked }) => isMarked)
    ),
    writtenMs,
    context
  }
}

/**
 * Adjusts an action that was imported from a device's backup. An action can depend on two kinds of
 * the device's earlier work:
 *
 * - Writes. The backup has those, and an import merges them first. So an action that depends only
 *   on writes may run, and must not wait for a device that may be gone.
 * - Other work, such as uploads, which `waitsFor` names. No backup has the files, so such an action
 *   is blocked until the device writes its inbox again.
 */
function afterRestore(action: StoredAction): StoredAction {
  return action.waitsFor === undefined ? unblocked(action) : { ...action, isBlocked: true }
}

function stubOf({ id, order, name, retries, lost, putBackMs }: StoredAction): unknown {
  // `lost` repeats the action's name. If 0.10.0 or earlier has stored a lost action, `name` is
  // empty.
  const stub = { answered: id, order, name: lost ?? name, ...(retries && { retries }) }
  return putBackMs === undefined ? stub : { ...stub, putBackMs }
}

/** `isMarked` is true if the list ends with `pageMark`, so the device has written it. */
function decoded(bytes: Uint8Array): { readonly list: List; readonly isMarked: boolean } {
  const elements = elementsIn(bytes)
  const isMarked = elements.at(-1)?.['page'] === pageMark.page
  const list = elements.flatMap((element): StoredAction | readonly never[] => {
    const { answered: id, order, name, retries, putBackMs } = element
    if (id === undefined) return actionOf(element) ?? []
    const action = actionOf({ id, order, name, retries, putBackMs })
    return action === undefined ? [] : { ...action, stub: isMarked ? 'page' : 'back end' }
  })
  return { list, isMarked }
}

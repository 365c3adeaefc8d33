/**
 * The stored JSON forms of an *action* (a device's command), its *decision* (the plan or refusal
 * that the back ends agree on) and its *answer* (the result for the device). See `README.md`.
 *
 * A device's *inbox* is its stored queue of actions. A *claim* is a unique name, such as a seat,
 * that an accepted action takes or releases. A back end carries an accepted action out by calling
 * the app's `apply` with the plan. That work is made of *steps*, such as the update of an entry,
 * which do not take effect again if a crash makes `apply` run twice.
 */
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { md5 } from '../../dynamo/core/bytes/hash.ts'
import { actionsBytesMax } from '../../dynamo/core/limits.ts'
import type { Codec } from '../../store/api/collections.ts'
import { json } from '../../store/peer/collections/json-codec.ts'
import { utf8 } from '../../store/support/text.ts'
import { fromHeld } from './earlier-releases/inboxes.ts'
import type { RefusalCode } from './types.ts'

export interface StoredAction {
  /** The time of sending, and random digits (see `newId`). */
  readonly id: string
  /** Its place among the device's actions. The time would not do, because a clock can go back. */
  readonly order: number
  readonly name: string
  readonly input: unknown
  /**
   * The kinds of other work on the device that must be sent before this action, such as `'file'`
   * for the uploads that began earlier. The outbox holds the action back until then
   * (`store/sync/outbox/dependent-writes.ts`), so back ends need not know the field.
   */
  readonly waitsFor?: readonly string[]
  /**
   * The first and the last position, in the device's queue of files, of the uploads that this action
   * waits for. Only the device reads it.
   */
  readonly uploads?: readonly number[]
  /**
   * Names a write or a file that was unsent when this action was made, and that the servers have
   * refused since (`app/policy/refused-work.ts`). A back end refuses the action with `lackReason`.
   */
  readonly lacks?: string
  /**
   * Is set if the servers may have the action without the work that it waits for. Back ends then
   * run neither it nor those behind it, until the device has written its inbox again.
   *
   * The flag is never stored. It is derived when an inbox is read, in two cases:
   * - The action has `waitsFor`, and the inbox was imported from a backup of the device, which has
   *   no uploads (`inbox-value.ts`).
   * - The action has the field `held`, with which 0.4.0 sent it ahead of that work (`fromHeld`).
   */
  readonly isBlocked?: true
  /**
   * The ids of the refused actions that this one tries again, the latest last. A restore from a
   * backup can lose their refusals, so that they are decided again. At most one of these actions,
   * this one included, may then be accepted (`deciding.ts`).
   */
  readonly retries?: readonly string[]
  /**
   * Is set if the device has put the action back into its inbox, because a restore of the servers
   * has lost its answer (`app/policy/action-journal.ts`). The action may have run already, so a
   * back end that has to decide it again refuses it with `lostReason`.
   *
   * The value is the action's name. Releases up to 0.10.0 stored the name only here. They left
   * `name` empty, so that an older back end, which did not know `lost`, would refuse the action
   * too.
   */
  readonly lost?: string
  /**
   * When the device last put the action back into its inbox after a restore, by its own clock. The
   * restore may have taken the action's answer, and the next one may differ. So a tab trusts an
   * answer only while this field is what it was when that answer arrived (`answers.ts`).
   */
  readonly putBackMs?: number
  /**
   * Is set for a *stub*: an answered action whose input has been removed from the inbox. The value
   * says who wrote the inbox in which the stub was found: a back end, or the device (`'page'`).
   *
   * If both have written the inbox at the same time, `mergedInbox` (`inbox-value.ts`) tells their
   * versions apart by this field, and keeps the device's. Otherwise a refusal that Ada has
   * dismissed offline would come back with the back end's stub.
   */
  readonly stub?: 'back end' | 'page'
}

export interface Refused {
  readonly refusal: { readonly code: RefusalCode; readonly reason: string }
}

export interface Accepted {
  readonly refusal?: undefined
  /**
   * The action's name. A modified client can rename a running action, so the decision has its own
   * copy.
   */
  readonly name: string
  readonly plan?: unknown
  readonly claims: readonly string[]
  readonly releases: readonly (readonly [claim: string, holder: string])[]
  /** The back end that may call `apply`. A decision that 0.3.0 has stored names none. */
  readonly runner?: Runner
  /** Is set once an operator has given the action up. */
  readonly isAbandoned?: true
  /** Is set when the plan has been dropped after the answer (`payloads.ts`). */
  readonly isDone?: true
  /**
   * Is set for an action whose id is far from today's date, because that id may have been used
   * before: a modified client can send an old id again, after the records of its first run have
   * expired. The request ids of an action's updates derive from the action's id. An entry that
   * still remembers those of the first run would skip the new updates as duplicates. So `salt` is
   * mixed into the request ids, which makes them new.
   *
   * In a salted decision that 0.10.0 or earlier has stored, the action's name is only in this
   * field.
   */
  readonly salted?: { readonly name: string; readonly salt: string }
}

export interface Runner {
  /** The id of the back end, which tells it apart from the app's other running back ends. */
  readonly id: string
  /** Counts the attempts of all back ends, from 1. */
  readonly attempt: number
}

export type Decision = Refused | Accepted

export interface StoredAnswer {
  readonly refusal?: Refused['refusal'] | undefined
  /** The collection entries that the action's steps have updated. */
  readonly changed: readonly (readonly [list: string, id: string])[]
  /** The input of a refused action, once it has left the inbox. */
  readonly moved?: { readonly input: unknown } | undefined
}

export const anyJson: Codec<unknown> = json<unknown>()
export const nameLengthMax = 100
export const retriesMax = 8
/** A smaller plan or step result is not worth the requests that would drop it. */
export const keptPayloadBytesMax = 1024
/**
 * The reason in the refusal of an action that a restore has lost. A new refusal code would break
 * the apps that switch over all codes, so pages recognise the case by this text.
 */
export const lostReason =
  'The server was restored from a backup, and has lost this request. It may be partly done.'
/** How the reason begins if an action's earlier work was refused. Pages recognise this text too. */
export const lackReason = 'A request was not carried out, because a change before it was refused'
const reasonLengthMax = 1000
const timeDigits = 9

export function newId(timeMs: number, random: Uint8Array): string {
  const time = Math.max(Math.floor(timeMs), 0).toString(36)
  return `${time.padStart(timeDigits, '0')}-${toHex(random)}`
}

/** The id of the action that tries this one again. Two tabs that both do so make one action. */
export function retryIdOf(id: string): string {
  return newId(sentAtMs(id), md5(utf8(id)).subarray(0, 8))
}

/** True for the format of `newId`: the time in base 36, a dash, and eight bytes in hex. */
export function isId(id: unknown): id is string {
  return typeof id === 'string' && /^[\da-z]{9}-[\da-f]{16}$/.test(id)
}

/**
 * The id of the status marker, among the answers, which says that a back end does not know an
 * action's name. It sorts just behind the action's own id, so the page's watch of the answers
 * brings it.
 */
export const unknownMarkerId = (id: string): string => `${id}:unknown`

/** The same for the status marker which says that an action keeps failing. */
export const stuckMarkerId = (id: string): string => `${id}:stuck`

export function sentAtMs(id: string): number {
  return Number.parseInt(id.slice(0, timeDigits), 36)
}

export function refused(code: RefusalCode, reason: string): Refused {
  return { refusal: { code, reason: reason.slice(0, reasonLengthMax) } }
}

/** The actions of several lists, each once, in the order in which they run. */
export function inOrder(lists: readonly (readonly StoredAction[])[]): readonly StoredAction[] {
  const sorted = lists.flat().toSorted((a, b) => a.order - b.order || (a.id < b.id ? -1 : 1))
  const byId = new Map<string, StoredAction>()
  // If one list has the action unblocked, its page has sent the work that it waited for.
  for (const action of sorted)
    if (!action.isBlocked || !byId.has(action.id)) byId.set(action.id, action)
  return [...byId.values()]
}

export function unblocked({ isBlocked: _isBlocked, ...action }: StoredAction): StoredAction {
  return action
}

/**
 * The actions that may run now. Those behind a blocked action wait too, so that none overtakes it.
 */
export function beforeBlocked(actions: readonly StoredAction[]): readonly StoredAction[] {
  const at = actions.findIndex(({ isBlocked }) => isBlocked)
  return at < 0 ? actions : actions.slice(0, at)
}

/**
 * The actions in a stored list. A modified client may have written any bytes, so whatever has no id
 * to answer to is left out.
 */
export function actionsIn(bytes: Uint8Array): readonly StoredAction[] {
  return elementsIn(bytes).flatMap(element => actionOf(element) ?? [])
}

export function elementsIn(bytes: Uint8Array): readonly Readonly<Record<string, unknown>>[] {
  try {
    const list = anyJson.decode(bytes)
    return Array.isArray(list) ? list.map(each => Object(each) as Record<string, unknown>) : []
  } catch {
    return []
  }
}

export function actionOf(element: Readonly<Record<string, unknown>>): StoredAction | undefined {
  const { id, order, name, input, waitsFor, uploads, held, retries, lost, lacks, putBackMs } =
    element
  if (!isId(id) || typeof order !== 'number' || !Number.isSafeInteger(order) || order < 1)
    return undefined
  const shortName = typeof name === 'string' ? name.slice(0, nameLengthMax) : ''
  const awaitedKinds = Array.isArray(waitsFor) && waitsFor.filter(kind => typeof kind === 'string')
  const retriedIds = Array.isArray(retries) && retries.slice(-retriesMax).filter(isId)
  return {
    id,
    order,
    name: shortName,
    input,
    ...(awaitedKinds && { waitsFor: awaitedKinds }),
    ...(Array.isArray(uploads) && {
      uploads: uploads.slice(0, 2).filter(each => typeof each === 'number')
    }),
    ...(typeof lacks === 'string' && { lacks: lacks.slice(0, reasonLengthMax) }),
    ...fromHeld(held),
    ...(retriedIds && { retries: retriedIds }),
    ...(typeof lost === 'string' && { lost: lost.slice(0, nameLengthMax) }),
    ...(Number.isSafeInteger(putBackMs) && { putBackMs: putBackMs as number })
  }
}

/**
 * The size of an action, or `undefined` if `send` would not have taken it. JSON text can have an
 * input that is too deep to be stored again, or a number such as `1e999`.
 */
export function bytesOf(action: StoredAction): number | undefined {
  try {
    const { length } = anyJson.encode([action])
    return length <= actionsBytesMax ? length : undefined
  } catch {
    return undefined
  }
}

/** The stored forms of actions, of decisions and of answers. All are JSON. */
import { toHex } from '../../core/bytes/bytes.ts'
import { actionAgeMsMax, actionsBytesMax } from '../../core/limits.ts'
import type { Codec } from '../../store/api/collections.ts'
import { json } from '../../store/collections/json-codec.ts'
import type { RefusalCode } from './types.ts'

export interface StoredAction {
  /** The time of sending, and random digits. */
  readonly id: string
  /** Its place among the device's actions. The time would not do, because a clock can go back. */
  readonly order: number
  readonly name: string
  readonly input: unknown
  /**
   * Is set while the action waits for the device's earlier work (`earlier-work.ts`): for its writes,
   * and for its parts of these kinds. Release 0.3.0 ignores the field.
   */
  readonly held?: readonly string[]
}

export interface Refused {
  readonly refusal: { readonly code: RefusalCode; readonly reason: string }
}

export interface Accepted {
  readonly refusal?: undefined
  /** A changed page can give a running action another name, so the decision has its own. */
  readonly name: string
  readonly plan?: unknown
  readonly claims: readonly string[]
  readonly releases: readonly (readonly [claim: string, holder: string])[]
}

export type Decision = Refused | Accepted

export interface StoredAnswer {
  readonly refusal?: Refused['refusal'] | undefined
  /** The entries that the steps have updated. */
  readonly changed: readonly (readonly [list: string, id: string])[]
}

export const anyJson: Codec<unknown> = json<unknown>()
export const nameLengthMax = 100
const reasonLengthMax = 1000
const timeDigits = 9

export function newId(timeMs: number, random: Uint8Array): string {
  const time = Math.max(Math.floor(timeMs), 0).toString(36)
  return `${time.padStart(timeDigits, '0')}-${toHex(random)}`
}

export function isId(id: unknown): id is string {
  return typeof id === 'string' && /^[\da-z]{9}-[\da-f]{16}$/.test(id)
}

/**
 * The id of the note, among the answers, which says that a back end does not know an action's name.
 * It sorts just behind the action's own id, so the page's watch of the answers brings it.
 */
export const unknownNoteId = (id: string): string => `${id}:unknown`

export function sentAtMs(id: string): number {
  return Number.parseInt(id.slice(0, timeDigits), 36)
}

/**
 * When the decision and the answer are deleted. That is long after the action has become too old to
 * be accepted, so a device that sends it again then cannot have it done twice.
 */
export function forgottenAtMs(id: string, nowMs: number): number {
  return Math.max(sentAtMs(id), Math.floor(nowMs)) + 2 * actionAgeMsMax
}

export function refused(code: RefusalCode, reason: string): Refused {
  return { refusal: { code, reason: reason.slice(0, reasonLengthMax) } }
}

/** The actions of several lists, each once, in the order in which they run. */
export function inOrder(lists: readonly (readonly StoredAction[])[]): readonly StoredAction[] {
  const sorted = lists.flat().toSorted((a, b) => a.order - b.order || (a.id < b.id ? -1 : 1))
  const byId = new Map<string, StoredAction>()
  // A mark that was lifted stays lifted.
  for (const action of sorted)
    if (action.held === undefined || !byId.has(action.id)) byId.set(action.id, action)
  return [...byId.values()]
}

/** The actions that may run now. Those behind a held action keep their order. */
export function beforeHeld(actions: readonly StoredAction[]): readonly StoredAction[] {
  const at = actions.findIndex(({ held }) => held !== undefined)
  return at < 0 ? actions : actions.slice(0, at)
}

/**
 * The actions in a stored list. A changed page may have written any bytes, so whatever has no id to
 * answer to is left out.
 */
export function actionsIn(bytes: Uint8Array): readonly StoredAction[] {
  let list: unknown
  try {
    list = anyJson.decode(bytes)
  } catch {
    return []
  }
  return (Array.isArray(list) ? list : []).flatMap((element: unknown) => {
    const { id, order, name, input, held } = Object(element) as Record<keyof StoredAction, unknown>
    if (!isId(id) || typeof order !== 'number' || !Number.isSafeInteger(order) || order < 1)
      return []
    const shortName = typeof name === 'string' ? name.slice(0, nameLengthMax) : ''
    const kinds = Array.isArray(held) && held.filter(kind => typeof kind === 'string')
    return { id, order, name: shortName, input, ...(kinds && { held: kinds }) }
  })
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

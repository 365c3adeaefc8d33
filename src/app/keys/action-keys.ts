/**
 * The key layout of actions, and a device's grants for those keys. A *sender* is one user on one
 * device. It writes commands to its *inbox*, and reads the back ends' *answers*.
 *
 * A back end first agrees on a *decision*, which accepts or refuses the action. It then carries an
 * accepted action out in *steps*, whose results it stores. A *claim* is a name that only one action
 * may hold, such as a seat. The list `begun` has copies of the actions under way, and `stuck` has
 * those that keep failing. `../actions/README.md` has a table of what each key holds.
 */
import { reservedKeys } from './reserved-keys.ts'
import { crc32 } from '../../dynamo/core/bytes/crc32.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { utf8 } from '../../store/support/text.ts'
import { userInKey, userOfKey } from '../../store/support/user-name.ts'

/** The collection of the inboxes, and the presence room of the back ends. */
export const actionsName = reservedKeys.actions
/**
 * The inboxes are spread over 16 lists. Devices and back ends must agree on these, so their number
 * cannot change.
 */
export const inboxScopes: readonly string[] = Array.from({ length: 16 }, (_, at) => `inbox-${at}`)
export const answersScope = 'answers'
export const begunList = `${actionsName}:begun`
export const stuckList = `${actionsName}:stuck`
/**
 * The prefix of background jobs and hooks in `stuckList`. No sender begins with it, because an `@`
 * in a user's name is escaped.
 */
export const jobSenderPrefix = '@job:'
/** While this key has a value, back ends begin nothing. The value says who has paused them. */
export const pauseKey = `${actionsName}:paused`
export const pausedBy = {
  operator: 'operator',
  restore: 'restore',
  rehearsal: 'rehearsal'
} as const

/** The one action by which pages change teams. */
export const teamsActionName = '@teams'

/**
 * A sender, as `user:peerId`. A grant covers all keys that continue its prefix after a `:` or a
 * `/`. So the user's name is escaped, or a user whose name has such a character could get keys that
 * lie below another user's grant.
 */
export function senderOf(user: string, peerId: string): string {
  const escaped = userInKey(user)
  if (typeof peerId !== 'string' || !/^\w{1,128}$/.test(peerId))
    throw new StoreError('ERR_OPTIONS', 'That is no peer id. Pass the peerId of the device.')
  return `${escaped}:${peerId}`
}

/** The reverse of `senderOf`, or `undefined` for a text that it cannot have made. */
export function partsOfSender(sender: string): { user: string; peerId: string } | undefined {
  const [escaped = '', peerId = ''] = sender.split(':')
  try {
    const user = userOfKey(escaped) ?? ''
    return senderOf(user, peerId) === sender ? { user, peerId } : undefined
  } catch {
    return undefined
  }
}

export function inboxScopeOf(sender: string): string {
  return inboxScopes[crc32(utf8(sender)) % inboxScopes.length] as string
}

export const inboxList = (scope: string): string => `${actionsName}:${scope}`
export const answersList = (sender: string): string => `${actionsName}:${answersScope}:${sender}`
/** `action` is `sender:id`, which is unique in the cluster. */
export const decisionKey = (action: string): string => `${actionsName}:decision:${action}`
/** Holds the names of the claims that an accepted action has won. This key never expires. */
export const keptClaimsKey = (action: string): string => `${actionsName}:kept:${action}`
/**
 * Records that an action has given up a claim. `claimHash` stands for the claim's name, which would
 * make the key too long.
 */
export const releaseKey = (action: string, claimHash: string): string =>
  `${actionsName}:released:${action}:${claimHash}`
/**
 * A back end writes a marker here while it decides the action. A crash leaves the marker behind, so
 * the markers tell how often deciding this action has not come to an end.
 */
export const crashMarkersKey = (action: string): string => `${actionsName}:deciding:${action}`
export const stepKey = (action: string, stepHash: string): string =>
  `${actionsName}:step:${action}:${stepHash}`
export const claimKey = (name: string): string => `${actionsName}:claim:${name}`

/**
 * The prefixes of the keys and lists that record what carrying out an action (the app's function
 * `apply`) has done: its steps, its released claims and its answer.
 */
export const doneWorkPrefixes: readonly string[] = [
  `${actionsName}:step:`,
  `${actionsName}:released:`,
  `${actionsName}:answers:`
]

const inboxPrefix = /* @__PURE__ */ inboxList('inbox-')

/**
 * True for the key of an inbox, given as a binary string. The key of a list's item has three bytes
 * before the list's name: 0xff, and two for the name's length.
 */
export function isInboxKey(name: string): boolean {
  return name.charCodeAt(0) === 0xff && name.startsWith(inboxPrefix, 3)
}

interface Grant {
  readonly prefix: string | readonly string[]
  readonly exact?: true
  readonly read: true
  readonly write?: true
}

/** A device may write only its own inbox, so the inbox's key proves who has sent its actions. */
export function grantsOfSender(sender: string): readonly Grant[] {
  return [
    { prefix: [inboxList(inboxScopeOf(sender)), sender], exact: true, read: true, write: true },
    { prefix: answersList(sender), read: true }
  ]
}

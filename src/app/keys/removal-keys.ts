/**
 * The priority markers that a writer puts into an id or a value. They identify a *removal*: a write
 * that revokes a right, or leads to free space. A server whose disk is full still stores such a
 * write (`app/policy/write-priority.ts`).
 */
import { teamsActionName } from './action-keys.ts'

/**
 * In the id of an intent record or of an action, it marks a removal. Ids have only hex digits
 * there.
 */
export const removalMark = '-de1e7e'

/** Ends each value that is written to remove an account or a login. No JSON of a user has it. */
export const accountRemovalMark = '\n\t\r \n\t\r '
/**
 * Begins the id of the intent record that is a sign-up's first write, so a full server refuses it
 * there.
 */
export const signUpMark = 'sign-up/'

/** True for an action that changes a team, and adds no member, invitation or name to it. */
export function isRemoval(name: string, input: unknown): boolean {
  const { type = '' } = Object(input) as { readonly type?: string }
  return name === teamsActionName && ['remove', 'set-role', 'withdraw', 'delete'].includes(type)
}

/** An action's id has the mark behind the digits of its time (`app/actions/stored.ts`). */
export function isRemovalId(id: unknown): boolean {
  const timeDigits = 9
  return typeof id === 'string' && id.startsWith(removalMark, timeDigits)
}

/**
 * The priority markers that a writer puts into an id or a value. They identify a *removal*: a write
 * that revokes a right, or leads to free space. A server whose disk is full still stores such a
 * write (`app/policy/write-priority.ts`).
 */
import { teamsActionName } from './action-keys.ts'

/**
 * Marks a removal in the id of an intent record or of an action. An *intent record* is the note
 * that is stored before a change of several keys. The marker spells "delete" in hex digits, because
 * that part of an id may have only those.
 */
export const removalMark = '-de1e7e'

/**
 * Ends each value that is written to remove an account or a login. It is whitespace, so the value
 * stays valid JSON, and no JSON of a user ends so.
 */
export const accountRemovalMark = '\n\t\r \n\t\r '
/**
 * This marker works the other way round, and takes a priority away. A full server still stores most
 * writes of accounts, so that users can log in, but no write whose id begins with this marker. A
 * sign-up's intent record has such an id, and is its first write. So a full server refuses a
 * sign-up before the sign-up has changed anything.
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

/**
 * The markers that tell a server with a nearly full disk which writes it should still store
 * (`app/policy/write-priority.ts`). That server sees only a write's key and value, so the writer
 * puts the marker into an id or into the value. Most markers identify a *removal*: a write that
 * revokes a right, or begins a deletion that will free space.
 */
import { teamsActionName } from './action-keys.ts'

/**
 * Marks a removal in the id of an intent record or of an action. An *intent record* is the note
 * that is stored before a change of several keys. In an action's id, the marker replaces a dash and
 * six random hex digits. So it spells "delete" in hex digits, and the id keeps its format.
 */
export const removalMark = '-de1e7e'

/**
 * Ends each value that is written to remove an account or a login. It is whitespace, so the value
 * stays valid JSON. Serialising a user's data never yields such an ending.
 */
export const accountRemovalMark = '\n\t\r \n\t\r '
/**
 * This marker works the other way round, and takes a priority away. A full server still stores most
 * writes of accounts, so that users can log in, but no write whose id begins with this marker. A
 * sign-up's intent record has such an id, and is its first write. So a full server refuses a
 * sign-up before the sign-up has changed anything.
 */
export const signUpMark = 'sign-up/'

/**
 * True for an action that changes a team, and adds no member, invitation or name to it. Each
 * `set-role` counts, whether it lowers the role or raises it.
 */
export function isRemoval(name: string, input: unknown): boolean {
  const { type = '' } = Object(input) as { readonly type?: string }
  return name === teamsActionName && ['remove', 'set-role', 'withdraw', 'delete'].includes(type)
}

/** An action's id has the mark behind the digits of its time (`app/actions/stored.ts`). */
export function isRemovalId(id: unknown): boolean {
  const timeDigits = 9
  return typeof id === 'string' && id.startsWith(removalMark, timeDigits)
}

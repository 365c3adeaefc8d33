/**
 * Validates a request to change a team. The page validates it to fail early with a clear error, and
 * the back end does so again because it cannot trust the page.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { utf8Bytes } from '../../store/support/text.ts'
import { mustBeUser } from '../../store/support/user-name.ts'
import { isTeamId } from '../model/ids.ts'
import { teamLimits } from '../model/team-limits.ts'
import type { TeamInviteOptions } from '../members/types.ts'

/**
 * The input of the action `@teams`, which a page sends to change a team. `found` creates the team.
 * `invite` opens an invitation, `withdraw` cancels one, and `join` accepts one. In those three,
 * `id` is the invitation's id. The `signature` of a `join` proves that the user has the
 * invitation's secret, without revealing it.
 */
export type Input = { readonly team: string } & (
  | { readonly type: 'found' | 'rename'; readonly name: string }
  | {
      readonly type: 'invite'
      readonly id: string
      readonly role: string
      readonly lifetimeMs: number
    }
  | { readonly type: 'withdraw'; readonly id: string }
  | { readonly type: 'join'; readonly id: string; readonly signature: string }
  | { readonly type: 'set-role'; readonly user: string; readonly role: string }
  | { readonly type: 'remove'; readonly user: string }
  | { readonly type: 'delete' }
)

const fields: Readonly<Record<Input['type'], readonly (keyof typeof checks)[]>> = {
  found: ['name'],
  rename: ['name'],
  invite: ['id', 'role', 'lifetimeMs'],
  withdraw: ['id'],
  join: ['id', 'signature'],
  'set-role': ['user', 'role'],
  remove: ['user'],
  delete: []
}

const matches = (given: unknown, form: RegExp): boolean =>
  typeof given === 'string' && form.test(given)

const checks = {
  team: (id: unknown): void => need(isTeamId(id), 'That is not the id of a team.'),
  name: (name: unknown): void =>
    need(
      typeof name === 'string' &&
        name !== '' &&
        utf8Bytes(name.toWellFormed()) <= teamLimits.nameBytes,
      `The name of a team must be a text of 1..${teamLimits.nameBytes} bytes.`
    ),
  id: (id: unknown): void =>
    need(
      matches(id, /^[\da-f]{64}$/),
      'That is not the id of an invitation. Pass its id, and not its code.'
    ),
  signature: (text: unknown): void =>
    need(matches(text, /^[\da-f]{128}$/), 'That is no signature.'),
  role: (role: unknown): void => need(typeof role === 'string', 'A role must be a text.'),
  user: mustBeUser,
  lifetimeMs: (lifetimeMs: unknown): void => {
    need(typeof lifetimeMs === 'number', 'lifetimeMs must be a number.')
    lifetimeOf({ lifetimeMs: lifetimeMs as number })
  }
}

function need(holds: boolean, message: string): void {
  if (!holds) throw new StoreError('ERR_OPTIONS', message)
}

export const mustBe: Readonly<Record<keyof typeof checks, (given: unknown) => void>> = checks

/** Returns a copy of the input with only the known fields. Throws `ERR_OPTIONS`. */
export function checkedInput(given: unknown): Input {
  const all = Object(given) as Readonly<Record<string, unknown>>
  const type = all['type'] as Input['type']
  need(
    typeof type === 'string' && Object.hasOwn(fields, type),
    'The server does not know this change of a team.'
  )
  const known = (['team', ...fields[type]] as const).map(field => {
    checks[field](all[field])
    return [field, all[field]]
  })
  return { type, ...Object.fromEntries(known) } as Input
}

export function lifetimeOf(options: TeamInviteOptions | undefined): number {
  const { invitationMsDefault, invitationMsMax } = teamLimits
  const reader = new OptionReader('invite options', options, ['lifetimeMs'])
  const lifetimeMs = reader.integer('lifetimeMs', invitationMsDefault, 1000, invitationMsMax)
  reader.finish()
  return lifetimeMs
}

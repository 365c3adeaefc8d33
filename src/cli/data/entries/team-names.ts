/**
 * Catches two mistakes in `--team` and `--list`: a team's name in place of its id, and an id whose
 * colon is not escaped. Either would address a list that the app never reads.
 *
 * A colon separates the parts of a list's name, and a team's id may contain one. The expenses of
 * the team `7mah0:r4wn` are in the list `expenses:7mah0\:r4wn`.
 */
import { isTeamId, listOf } from '../../../app/model/ids.ts'
import { aboutId, teamListName } from '../../../app/members/stored.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { keyBytes } from '../../../store/support/key-input.ts'
import type { Access } from '../../access/access.ts'
import { usageError } from '../../shell/invocation/arguments.ts'
import type { Invocation } from '../../shell/invocation/command.ts'
import { newestRowOf } from './team-rows.ts'

export async function teamExists(access: Access, team: string): Promise<boolean> {
  if (!isTeamId(team)) return false
  const { siblings } = await access.get(keyBytes([listOf(teamListName, team), aboutId]), {})
  return newestRowOf(siblings)?.name !== undefined
}

/** If `list` has the id of a team whose colon is not escaped, returns the advice to show. */
export async function adviceFor(access: Access, list: string): Promise<string | undefined> {
  const [, name = '', team = '', rest = ''] = /^([^:]+):(\w+:\w+)(.*)$/s.exec(list) ?? []
  return (await teamExists(access, team))
    ? `In the name of a list, the colon of a team's id has a backslash: '${listOf(name, team)}${rest}'.`
    : undefined
}

/**
 * Throws if `--list` has a team's id whose colon is not escaped, or if `--team` is not the id of a
 * team. In the second case, `remedy` is appended to the error's message.
 */
export async function mustNameTeamRightly(
  access: Access,
  invocation: Invocation,
  remedy = ''
): Promise<void> {
  const team = invocation.text('team')
  const advice = await adviceFor(access, invocation.text('list') ?? '')
  if (advice !== undefined) throw usageError(advice)
  if (team === undefined || (await teamExists(access, team))) return
  throw new StoreError(
    'ERR_NOT_FOUND',
    `No team has the id ${team}. Give its id, and not its name: dynamesh browse shows both. ${remedy}`.trim()
  )
}

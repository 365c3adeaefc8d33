/**
 * Turns a back end's option `derived` into a materialized view (`view.ts`): the app's function
 * `rows` maps each entry of a source collection to rows of a target collection.
 *
 * The model says how both are split into lists, or *scopes*: one for each team in a team
 * collection, and one for each user in a private collection. A *subscope* is a further split, as in
 * `jobs.in('firm').in('2027-03')`. A *path* is a scope followed by its subscopes. If the source
 * collection is not split by team, its paths begin with the empty name `ownList` in place of a
 * team. Fields call a scope `group`, and subscopes `subgroups`.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { ProposerDependencies } from '../agree/paxos.ts'
import type { NamesUnder } from '../members/erasing.ts'
import { allTeamsOf, type SummaryRow } from '../members/stored.ts'
import type { CheckedModel } from '../model/checked-model.ts'
import { userGroup } from '../model/ids.ts'
import { Deriver } from './deriver.ts'
import { tracedName } from '../keys/hooked-names.ts'
import { oneUserScope, storedScopes } from './stored-scopes.ts'
import type { DerivedList, DerivedRow, Lists } from './types.ts'
import { ownList, type SourcePath, type View } from './view.ts'

interface BackEnd extends Pick<ProposerDependencies, 'peer' | 'environment'> {
  readonly model: CheckedModel
  readonly namesUnder: NamesUnder
  /**
   * The collections whose writes record how many hooks (triggers) in a row have led to them. A
   * derived row inherits that count, so that a loop of hooks through it ends (`hook-depth.ts`).
   */
  readonly traced: readonly string[]
  readonly onError: (error: unknown) => void
}

export type DeclaredDerivation = Deriver

/** Matches the rest of a list's name, after that of its collection, if it has any scope. */
const anyScopes = /^:/

export function deriveDeclared(
  backEnd: BackEnd,
  into: string,
  { from, rows, subgroups, version }: DerivedList
): DeclaredDerivation {
  const { peer, environment, model, onError } = backEnd
  const listsOf = (name: string): Lists<unknown> =>
    Reflect.get(model.open(peer).all, name) as Lists<unknown>
  const audience = model.collections.get(into)?.audience
  const isFromTeams = model.collections.get(from)?.audience === 'team'

  /**
   * Calls the app's `rows` for one source entry, and assigns each row to its scope of the target.
   * `summary` has the members of the entry's team.
   */
  function rowsOf(
    source: unknown,
    summary: SummaryRow | undefined,
    id: string,
    [scope, ...path]: SourcePath
  ): readonly DerivedRow<unknown>[] {
    const members = summary?.members
    // The entries of a team that has no members give no rows.
    if (members?.length === 0) return []
    const team = isFromTeams ? scope : undefined
    const about = { id, team, members: members ?? [] }
    const appRows = rows(source, subgroups === false ? about : { ...about, subgroups: path })
    // If the app's function has returned no array, that is passed on for `view.ts` to report.
    const isArray: boolean = Array.isArray(appRows)
    if (!isArray) return appRows
    return appRows.flatMap(({ value, ...row }) => {
      const namesUser = 'user' in row
      if (namesUser !== (audience === 'private'))
        throw new StoreError(
          'ERR_OPTIONS',
          `A row of ${into} names its user if the collection is private, and only then.`
        )
      if (audience !== 'private') return [{ group: audience === 'team' ? team : undefined, value }]
      // Say that a source entry is assigned to Ben, who then leaves the team. His private list must
      // no longer get its row.
      const isOutsideTeam = members !== undefined && !members.some(({ user }) => user === row.user)
      if (!row.user || isOutsideTeam) return []
      return [{ group: userGroup(row.user), value }]
    })
  }

  async function* listUsers(signal: AbortSignal): AsyncGenerator<string> {
    for await (const scopes of storedScopes(backEnd, into, oneUserScope, signal)) yield* scopes
  }

  async function* listSubscopes(signal: AbortSignal): AsyncGenerator<SourcePath> {
    for await (const scopes of storedScopes(backEnd, from, anyScopes, signal)) {
      const scope = isFromTeams ? (scopes[0] ?? ownList) : ownList
      const path = isFromTeams ? scopes.slice(1) : scopes
      if (path.length > 0) yield [scope, ...path]
    }
  }

  const view: View = {
    from: listsOf(from),
    fromGroups: isFromTeams ? allTeamsOf(peer) : undefined,
    into: listsOf(into),
    intoGroups: audience === 'team' ? allTeamsOf(peer) : undefined,
    rows: rowsOf,
    version,
    // If this text changes, a deploy has changed the view.
    code: `${model.revision} ${String(rows)}`,
    // A row of a team collection lies in the same team as its source entry.
    keepsScope: audience === 'team',
    listTargets: audience === 'private' ? listUsers : undefined,
    listSubscopes: subgroups === false ? undefined : listSubscopes,
    namesAllPaths: subgroups === true,
    tracesHooks: backEnd.traced.includes(tracedName(into))
  }
  return new Deriver(environment, peer, view, onError)
}

/**
 * Builds a page's `Team` object: the team's collections, calls such as `invite` and `leave`, and
 * `can`, the client-side permission check by which an app hides a button.
 */
import type { Live } from '../../store/support/live.ts'
import type { OpenModel, Question } from '../model/checked-model.ts'
import type { SpaceState } from '../model/quota-types.ts'
import type { Verb } from '../model/access.ts'
import { lifetimeOf, type Input } from './inputs.ts'
import { newInvitation } from './invitations.ts'
import { accessesOfRole, allows, mustBeRole, type CheckedRules } from '../model/rules.ts'
import type { MembersState, Team, TeamInfo } from '../members/types.ts'

export type TeamFacts = TeamInfo & Pick<Team, 'isNew' | 'isBeyondLimit'>

export interface TeamDependencies {
  readonly rules: CheckedRules
  readonly user: string
  /** The model's collections. They are there only with a model, and once the session is open. */
  readonly opened?: OpenModel | undefined
  /** Sends a change, and resolves when the page shows it. */
  ask(input: Input): Promise<void>
  members(team: string): Live<MembersState>
  spaceOf(team: string): Live<SpaceState>
}

/** Finds a team's dependencies, for a React hook that gets only the team. */
export const dependenciesOfTeam: WeakMap<object, TeamDependencies> = new WeakMap()

export function teamOf(dependencies: TeamDependencies, facts: TeamFacts): Team {
  const { rules, user } = dependencies
  const { id: team } = facts
  const calls: Team = {
    ...facts,
    can: (
      verb: Verb | 'manage',
      collection?: string,
      entry?: AskedEntry,
      field?: string | number
    ) =>
      verb === 'manage'
        ? rules.adminRoles.has(facts.role)
        : canInTeam(dependencies, facts, collection ?? '', questionOf(verb, entry, field)),
    members: () => dependencies.members(team),
    space: () => dependencies.spaceOf(team),
    invite: async (role, options) => {
      mustBeRole(rules, role)
      const lifetimeMs = lifetimeOf(options)
      const invitation = newInvitation(team)
      await dependencies.ask({ type: 'invite', team, id: invitation.id, role, lifetimeMs })
      return invitation
    },
    withdraw: id => dependencies.ask({ type: 'withdraw', team, id }),
    setRole: async (member, role) => {
      mustBeRole(rules, role)
      await dependencies.ask({ type: 'set-role', team, user: member, role })
    },
    remove: member => dependencies.ask({ type: 'remove', team, user: member }),
    leave: () => dependencies.ask({ type: 'remove', team, user }),
    rename: name => dependencies.ask({ type: 'rename', team, name }),
    delete: () => dependencies.ask({ type: 'delete', team })
  }
  // The collections are not enumerable, so a copy or the JSON of a team opens none of them.
  const collections = dependencies.opened?.team(team) ?? {}
  for (const name of Object.keys(collections))
    Object.defineProperty(calls, name, { get: (): unknown => Reflect.get(collections, name) })
  dependenciesOfTeam.set(calls, dependencies)
  return calls
}

type AskedEntry = string | Question['entry']

export function questionOf(verb: Verb, entry?: AskedEntry, field?: string | number): Question {
  return {
    verb,
    entry: typeof entry === 'object' || entry === undefined ? entry : { id: entry },
    // `can` may be used as the callback of `filter`, which passes an index here.
    field: typeof field === 'number' ? undefined : field
  }
}

export function canInTeam(
  dependencies: Pick<TeamDependencies, 'rules' | 'user'>,
  { role, isBeyondLimit }: TeamFacts,
  collection: string,
  question: Question
): boolean {
  // A user's access token (*ticket*) has room for the grants of only so many teams. A team that
  // does not fit is *beyond the limit*, and she has no access to it.
  const access = isBeyondLimit
    ? undefined
    : accessesOfRole(dependencies.rules, role).get(collection)
  return allows(dependencies, [access, role], collection, question)
}

/** For a public collection, or the user's own scope of a private one. */
export function canOutsideTeams(
  dependencies: Pick<TeamDependencies, 'rules' | 'user'>,
  collection: string,
  question: Question
): boolean {
  const access =
    dependencies.rules.private.get(collection) ?? dependencies.rules.public.get(collection)
  // The second argument is `[access, role]`, and a user has no role outside a team.
  return allows(dependencies, [access], collection, question)
}

/** The object for one team of a page's user. */
import type { Live } from '../../support/live.ts'
import { lifetimeOf, type Input } from './inputs.ts'
import { newInvitation } from './invitations.ts'
import { accessesOfRole, allows, mustBeRole, type CheckedRules, type Verb } from './rules.ts'
import type { MembersState, Team, TeamInfo } from './types.ts'

export type TeamFacts = TeamInfo & Pick<Team, 'isNew' | 'isBeyondLimit'>

export interface TeamParts {
  readonly rules: CheckedRules
  readonly user: string
  /** Sends a change, and resolves when the page shows it. */
  ask(input: Input): Promise<void>
  members(team: string): Live<MembersState>
}

export function teamOf(parts: TeamParts, facts: TeamFacts): Team {
  const { rules, user } = parts
  const { id: team, role: ownRole, isBeyondLimit } = facts
  return {
    ...facts,
    can: (verb: Verb | 'manage', collection?: string, id?: string) => {
      if (verb === 'manage') return rules.adminRoles.has(ownRole)
      const access = isBeyondLimit
        ? undefined
        : accessesOfRole(rules, ownRole).get(collection ?? '')
      return allows(access, user, verb, id)
    },
    members: () => parts.members(team),
    invite: async (role, options) => {
      mustBeRole(rules, role)
      const lifetimeMs = lifetimeOf(options)
      const invitation = newInvitation(team)
      await parts.ask({ type: 'invite', team, id: invitation.id, role, lifetimeMs })
      return invitation
    },
    withdraw: id => parts.ask({ type: 'withdraw', team, id }),
    setRole: async (member, role) => {
      mustBeRole(rules, role)
      await parts.ask({ type: 'set-role', team, user: member, role })
    },
    remove: member => parts.ask({ type: 'remove', team, user: member }),
    leave: () => parts.ask({ type: 'remove', team, user }),
    rename: name => parts.ask({ type: 'rename', team, name }),
    delete: () => parts.ask({ type: 'delete', team })
  }
}

/** For a public collection, or the user's own group of a private one. */
export function canOutsideTeams(
  { rules, user }: Pick<TeamParts, 'rules' | 'user'>,
  verb: Verb,
  collection: string,
  id?: string
): boolean {
  return allows(rules.private.get(collection) ?? rules.public.get(collection), user, verb, id)
}

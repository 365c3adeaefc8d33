/**
 * The built-in action by which a page creates (*founds*), joins or changes a team. An action is a
 * request that a back end first accepts or refuses (`decide`), and then carries out (`apply`). Here
 * `decide` changes the authoritative *team state* by consensus. `apply` then *settles* the team: it
 * updates the lists that pages read (`README.md`).
 */
import type { StandardSchemaV1 } from '@standard-schema/spec'
import { realEnvironment } from '../../store/support/environment.ts'
import { reasonOf as messageOf } from '../../store/support/text.ts'
import { defineAction, refuse, type ActionDefinitions } from '../actions/definition.ts'
import { reserveTeamSlot } from '../quota/founding.ts'
import { generationOf, hashOf } from '../model/ids.ts'
import { checkedInput, type Input } from './inputs.ts'
import { isProof } from './invitations.ts'
import type { Memberships } from '../members/memberships.ts'
import { reasonOf, type TeamRefusal } from '../model/refusals.ts'
import type { Change } from '../members/team-state.ts'
import { aboutId, actionName, teamListOf, userListOf } from '../members/stored.ts'

const input: StandardSchemaV1<unknown, Input> = {
  '~standard': {
    version: 1,
    vendor: 'dynamesh',
    validate: given => {
      try {
        return { value: checkedInput(given) }
      } catch (error) {
        return { issues: [{ message: messageOf(error) }] }
      }
    }
  }
}

export function teamActions(memberships: Memberships): ActionDefinitions {
  const { peer } = memberships
  return {
    [actionName]: defineAction({
      input,
      // A `decide` should normally change nothing. But whether this change is allowed is known only
      // when it is agreed in the team state, so it is made here. `decide` may run several times,
      // and the state recognises a repeated request by its id.
      async decide(requested, { user, peerId, id }) {
        const { team } = requested
        const change = changeOf(requested, user)
        if (typeof change === 'string') return refuse(reasonOf(change))
        const refusal =
          change.type === 'found' ? await reserveTeamSlot(memberships, user, team) : undefined
        if (refusal !== undefined) return refuse(reasonOf(refusal))
        const request = hashOf(JSON.stringify([user, peerId, id, requested]))
        // `agree` applies the change to the team state by consensus, at most once for each
        // `request`.
        const outcome = await memberships.agree(team, change, user, request)
        return outcome.refusal === undefined
          ? { team, users: outcome.users }
          : refuse(reasonOf(outcome.refusal))
      },
      async apply({ team, users }, { user, update }) {
        // `users` are those whom the change names, such as the member who is removed.
        await memberships.settle(team, users)
        // The sender's page should have the changed rows by the time its call resolves. Before a
        // page shows an action's answer, it reads each entry that the action has passed to
        // `update`. So the rows are passed to `update` here, with a function that returns
        // `undefined` and so writes nothing.
        const ofTeam = teamListOf(peer, team)
        const unchanged = (): undefined => undefined
        await Promise.all([
          update(userListOf(peer, user), team, unchanged),
          ...[aboutId, ...users.map(hashOf)].map(row => update(ofTeam, row, unchanged))
        ])
      }
    })
  }
}

/** The sender's name comes from her ticket, so she founds and joins only for herself. */
function changeOf(requested: Input, user: string): Change | TeamRefusal {
  switch (requested.type) {
    case 'found':
      return generationOf(requested.team, user) === undefined
        ? 'not the founder'
        : { type: 'found', name: requested.name, user }
    case 'rename':
      return { type: 'rename', name: requested.name }
    case 'join':
      return isProof(requested, user) ? { type: 'join', id: requested.id, user } : 'no invitation'
    case 'invite':
      return inviting(requested)
    case 'withdraw':
    case 'set-role':
    case 'remove':
    case 'delete':
      return requested
  }
}

/**
 * Builds the change for a new invitation. Its expiry follows the server's clock, because that of a
 * device may be wrong.
 */
export function inviting({
  id,
  role,
  lifetimeMs
}: Omit<Extract<Input, { type: 'invite' }>, 'type' | 'team'>): Change {
  return { type: 'invite', id, role, expiresAt: Math.floor(realEnvironment.wallMs()) + lifetimeMs }
}

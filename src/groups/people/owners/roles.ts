/**
 * The decisions behind `remove`, `handOver` and `setRole`. Each takes the group's *plan*, its
 * people with their roles, and returns the next plan. `roster-change.ts` then signs that plan as a
 * *roster*, which gives those people a new invite link.
 *
 * A person can have several keys, and is listed under one of them, her *main id*
 * (`../cards/directory.ts`).
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Role } from '../../api/people.ts'
import { allEntries } from '../cards/directory.ts'
import { believedPeople } from '../cards/signed-cards.ts'
import { invitationEntriesIn, isOpen } from '../formats/invitation-list.ts'
import { ownIdIn, rosterOf } from '../records/membership.ts'
import type { ChangeContext, Decide } from '../rosters/decision.ts'
import { withRole, type Plan } from '../rosters/roster-plan.ts'
import { isRole, roleRanks } from '../formats/roster.ts'

export function removing(person: string): Decide {
  return (plan, { group, directory }) => {
    // Say that Ada, the owner, removes Cy. Cy's main id may have changed since Ada read the list,
    // if Cy has linked a device. So it is looked up again.
    const removed = directory.mainIdOf(person)
    if (removed === ownIdIn(group))
      throw new StoreError(
        'ERR_USAGE',
        'An owner cannot remove herself. Hand the group over first, or ask another owner.'
      )
    return { ...plan, people: plan.people.filter(({ id }) => id !== removed) }
  }
}

export function handingOver(person: string): Decide {
  return (plan, context) => {
    const next = listedId(plan, context, person)
    if (next === undefined)
      throw new StoreError('ERR_NOT_FOUND', 'The new owner must be a member of the group.')
    return withRole(withRole(plan, ownIdIn(context.group) ?? '', 'member'), next, 'owner')
  }
}

export function settingRole(person: string, role: Role): Decide {
  checkRole(role)
  return async (plan, context) => {
    const id = listedId(plan, context, person)
    if (id === undefined)
      throw new StoreError('ERR_NOT_FOUND', 'That person is not in the group. Invite her first.')
    // The device that changes the link must fill the new mailbox, and a viewer cannot upload.
    if (role === 'viewer' && id === ownIdIn(context.group))
      throw new StoreError(
        'ERR_USAGE',
        'An owner cannot make herself a viewer. Ask another owner to do that.'
      )
    // Say that Ben is a member, and Ada sets his role to member. Normally nothing needs to change,
    // and the result is `undefined`. But an invitation to become an owner may be *open*, which
    // means that the roster does not show it as used or ended. Ben may have accepted it, which is
    // recorded only at a relay so far. The next time that an owner opens the group, her device
    // would find that, and promote him against Ada's decision.
    //
    // So while any invitation to a higher role is open, a new plan is made all the same. `withRole`
    // replaces Ben's object in the plan, which marks him as decided. The accepted invitations are
    // then worked into that plan, and they do not change the role of a person with that mark
    // (`withGuest` in `../invitations/invitation-sync.ts`).
    const mayBePromoted = invitationEntriesIn(rosterOf(context.group)).some(
      entry => isOpen(entry) && roleRanks[entry.role] > roleRanks[role]
    )
    if (!mayBePromoted && plan.people.some(each => each.id === id && each.role === role))
      return undefined
    return withRole(plan, id, role, await nameOf(id, context))
  }
}

/**
 * Finds the person's name. If she becomes a viewer, the roster must carry her name, because a
 * viewer cannot write it into the group's data. Until then, each of her devices has written it
 * there, once under each invite link. She may not have visited under the current link, so the
 * entries of all links are read.
 */
async function nameOf(id: string, { host, group }: ChangeContext): Promise<string | undefined> {
  const entries = await host.during(group.id, allEntries)
  return (await believedPeople(host, group, entries)).personOf(id)?.name
}

function checkRole(role: unknown): void {
  if (!isRole(role))
    throw new StoreError('ERR_OPTIONS', "A role must be 'owner', 'member' or 'viewer'.")
}

/** Returns the id under which the plan lists a person. */
function listedId(plan: Plan, { directory }: ChangeContext, person: string): string | undefined {
  const id = directory.mainIdOf(person)
  return plan.people.find(each => each.id === id)?.id
}

/**
 * The decisions behind `remove`, `handOver` and `setRole`. Each takes the group's *plan*, its
 * people with their roles, and returns the next plan. `roster-change.ts` then signs that plan as a
 * *roster*, which gives those people a new invite link.
 *
 * A plan of format 1 has one owner and no other roles. The first `setRole` moves the group to
 * format 2. A person can have several keys, and is listed under one of them, her *main id*
 * (`../cards/directory.ts`).
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Role } from '../../api/people.ts'
import { allEntries, believedPeople } from '../cards/directory.ts'
import { invitationEntriesIn, isOpen } from '../formats/invitation-list.ts'
import { ownIdIn, rosterOf } from '../records/membership.ts'
import type { ChangeContext, Decide } from '../rosters/decision.ts'
import { withRole, type Plan } from '../rosters/roster-plan.ts'
import { isRole, roleRanks } from '../formats/roster.ts'

export function removing(person: string): Decide {
  return (plan, { group, directory }) => {
    const self = ownIdIn(group)
    // Say that Ada, the owner, removes Cy. Cy's main id may have changed since Ada read the list,
    // if Cy has linked a device. So it is looked up again.
    //
    // In format 1, any device can state, without a signature, that two keys are one person. So Cy
    // can pass her key off as a second key of Ada's. `removed` is then Ada's own id, and the filter
    // below keeps `self` so that Ada does not remove herself.
    //
    // The filter then removes nobody, and it need not. `plan` lists each person under her main id
    // only, so Cy's key has been missing from it ever since she passed it off as Ada's. The new
    // link goes only to the keys in the plan, so Cy loses access all the same.
    const removed = directory.mainIdOf(person)
    if (plan.format === 1 && person === self)
      throw new StoreError('ERR_USAGE', 'The owner cannot be removed. Hand the group over first.')
    if (plan.format === 2 && removed === self)
      throw new StoreError('ERR_USAGE', 'An owner cannot remove herself. Ask another owner.')
    return { ...plan, people: plan.people.filter(({ id }) => id !== removed || id === self) }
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
    return withRole({ ...plan, format: 2 }, id, role, await nameOf(id, context))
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

/**
 * Returns the id under which the plan lists a person. In format 1, any device can state without a
 * signature that two keys are one person. Eve could thus make her key Ben's main id, in order to
 * get a role that is meant for him. So in format 1 only the exact id counts.
 */
function listedId(plan: Plan, { directory }: ChangeContext, person: string): string | undefined {
  const id = plan.format === 1 ? person : directory.mainIdOf(person)
  return plan.people.find(each => each.id === id)?.id
}

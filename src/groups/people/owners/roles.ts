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
    // In format 1, nobody signs the claim that two keys are one person. So Cy can claim that her
    // key is another key of Ada's. `removed` is then Ada's own id, and the filter below keeps
    // `self` so that Ada does not remove herself. Cy still loses access. The plan lists only main
    // ids, and by her own claim Cy's key is no longer a main id. So the plan gives that key no new
    // link.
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
    // Giving Ben the role that he has changes nothing, unless he may have claimed an open
    // invitation to a higher role. An owner's next visit would then promote him. So in that case a
    // new plan is made all the same, to overrule the invitation.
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
 * Returns the id under which the plan lists a person. In format 1, main ids rest on unsigned
 * claims, and Eve could make her key Ben's main id in order to get a role that is meant for him. So
 * there only the exact id counts.
 */
function listedId(plan: Plan, { directory }: ChangeContext, person: string): string | undefined {
  const id = plan.format === 1 ? person : directory.mainIdOf(person)
  return plan.people.find(each => each.id === id)?.id
}

/**
 * The decisions behind `remove`, `handOver` and `setRole`. Each turns the *plan* of the group as it
 * is into the plan of the next roster (`roster-plan.ts`), and `roster-change.ts` commits that.
 *
 * A person can have several keys, and is listed under her *main id* (`directory.ts`).
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Role } from '../../api/people.ts'
import { allEntries, believedPeople } from '../cards/directory.ts'
import { entriesIn, isOpen } from '../formats/invitation-list.ts'
import { ownIdIn, rosterOf } from '../records/membership.ts'
import type { ChangeContext, Decide } from '../rosters/decision.ts'
import { withRole, type Plan } from '../rosters/roster-plan.ts'
import { isRole, roleRanks } from '../formats/roster.ts'

export function removing(person: string): Decide {
  return (plan, { group, directory }) => {
    const self = ownIdIn(group)
    // The person has another main id if she has linked a device since the caller read the list. In
    // format 1, a forged card may even make the owner's id her main id. The owner then stays, and
    // the person's own key still gets no link.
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
    // Only the device that changes the link is sure to have all edits, and a viewer cannot upload.
    if (role === 'viewer' && id === ownIdIn(context.group))
      throw new StoreError(
        'ERR_USAGE',
        'An owner cannot make herself a viewer. Ask another owner to do that.'
      )
    // She may have claimed a higher role already, which an owner's next visit would give her.
    const mayRise = entriesIn(rosterOf(context.group)).some(
      entry => isOpen(entry) && roleRanks[entry.role] > roleRanks[role]
    )
    if (!mayRise && plan.people.some(each => each.id === id && each.role === role)) return undefined
    return withRole({ ...plan, format: 2 }, id, role, await nameOf(id, context))
  }
}

/** Reads the cards of all links, since the person may not have visited under the current one. */
async function nameOf(id: string, { host, group }: ChangeContext): Promise<string | undefined> {
  const entries = await host.during(group.id, allEntries)
  return (await believedPeople(host, group, entries)).personOf(id)?.name
}

function checkRole(role: unknown): void {
  if (!isRole(role))
    throw new StoreError('ERR_OPTIONS', "A role must be 'owner', 'member' or 'viewer'.")
}

/**
 * Returns the id under which the plan lists a person. In format 1, any member can claim that her key
 * is somebody's main id, so such a claim passes no role on.
 */
function listedId(plan: Plan, { directory }: ChangeContext, person: string): string | undefined {
  const id = plan.format === 1 ? person : directory.mainIdOf(person)
  return plan.people.find(each => each.id === id)?.id
}

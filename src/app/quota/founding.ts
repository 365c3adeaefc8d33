/**
 * The quota on how many teams a user creates (*founds*) through the app's pages. Each team reserves
 * a slot in a list that is changed by consensus (`agree`), so two devices cannot both get the last
 * slot. Deleting a team frees its slot, and leaving it does not.
 */
import { reservedKeys } from '../keys/reserved-keys.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { agree } from '../agree/agree.ts'
import { generationOf, hashOf } from '../model/ids.ts'
import { forEachConcurrently, requestsAtOnce } from '../../store/support/semaphore.ts'
import type { Memberships } from '../members/memberships.ts'
import type { TeamRefusal } from '../model/refusals.ts'
import { membershipsIn } from '../members/stored.ts'

/** A user's slots: the teams that she has created, each with the time of its reservation. */
type Founded = readonly (readonly [team: string, atMs: number])[]

/**
 * A slot is reserved before its team is created. So a team without a list of members counts as
 * still being created for this long, and after that as deleted.
 */
const foundingMs = 600_000
const dayMs = 86_400_000
/**
 * How many teams a user may create and delete in a day, beyond her quota. That is limited because a
 * deleted team leaves the tombstone of its state for good, and those of its entries for a day.
 */
const deletedInDayMax = 10

/**
 * Reserves a slot for the team, and resolves to `undefined`. If the user may not found the team, it
 * resolves to the reason. A repeated call for the same team takes no second slot.
 */
export async function reserveTeamSlot(
  memberships: Memberships,
  user: string,
  team: string
): Promise<TeamRefusal | undefined> {
  const { peer, rules } = memberships
  const foundedMax = rules.space?.foundedMax
  if (foundedMax === undefined) return undefined
  if (foundedMax === 0) return 'no founding'
  const key = `${reservedKeys.teamState}founded:${hashOf(user)}`
  const nowMs = Math.floor(realEnvironment.wallMs())
  // The user may have founded teams before the app had this quota. They get their slots here. A
  // team's id names its founder, and `generationOf` is defined only if that is this user.
  const foundedEarlier = membershipsIn(await memberships.rowsOfUser(user))
    .filter(({ id }) => generationOf(id, user) !== undefined)
    .map(({ id }) => [id, 0] as const)
  const slots = await agree<Founded>(peer, key, (old = []) => [
    ...new Map([...foundedEarlier, ...old])
  ])
  // Deleting a team does not update the slots, so each slot's team is looked up here.
  const deletedTeams = new Set<string>()
  await forEachConcurrently(slots, requestsAtOnce, async ([id, atMs]) => {
    const rows = await memberships.rowsOfTeam(id)
    const isBeingCreated = rows.length === 0 && nowMs - atMs < foundingMs
    const hasMembers = rows.some(({ value }) => value.user !== undefined)
    if (!isBeingCreated && !hasMembers) deletedTeams.add(id)
  })
  const refusalOf = (all: Founded): TeamRefusal | undefined => {
    if (all.some(([id]) => id === team)) return undefined
    if (all.filter(([id]) => !deletedTeams.has(id)).length >= foundedMax) return 'too many founded'
    return all.length >= foundedMax + deletedInDayMax ? 'founded too often' : undefined
  }
  // The slot is taken in a second round of consensus, because the lookups above had to come
  // between. That round sees the slots that another device has taken meanwhile.
  const agreed = await agree<Founded>(peer, key, (old = []) => {
    // A deleted team stays in the list for a day after its creation, for `deletedInDayMax`.
    const remaining = old.filter(([id, atMs]) => !deletedTeams.has(id) || nowMs - atMs < dayMs)
    return refusalOf(remaining) === undefined
      ? [...new Map([[team, nowMs], ...remaining])]
      : remaining
  })
  return refusalOf(agreed)
}

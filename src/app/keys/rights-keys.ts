/**
 * Recognises the keys that say who has which rights: team memberships and erased users. A server
 * whose disk is full still stores them, so that a right can always be revoked (`removal-keys.ts`).
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { removalMark } from './removal-keys.ts'
import { reservedKeys, reservedNameOf } from './reserved-keys.ts'

/** These say who is in which team, and who is erased. Only back ends write them. */
const prefixes = [
  `${reservedKeys.membersOfTeam}:`,
  `${reservedKeys.teamsOfUser}:`,
  reservedKeys.teamState,
  reservedKeys.erasedUsers
]
const lists: readonly string[] = [
  reservedKeys.allTeams,
  reservedKeys.erasingTeams,
  reservedKeys.userOrders,
  reservedKeys.userAnswers
]

/** True for the keys in which back ends keep members and erased users, and record a removal. */
export function isKeyOfRights(key: Uint8Array): boolean {
  const name = reservedNameOf(key)
  if (name === undefined) return false
  // A change of a team begins by storing an intent record, for crash recovery. Only the record of a
  // removal counts as a key of rights. So a full server refuses any other change at its first
  // write, and leaves nothing half done.
  if (name === reservedKeys.unsettledTeams) return toMapKey(key).endsWith(removalMark)
  return lists.includes(name) || prefixes.some(prefix => name.startsWith(prefix))
}

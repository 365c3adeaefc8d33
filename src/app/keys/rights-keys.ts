/**
 * Recognises the keys that say who has which rights: team memberships and erased users. A server
 * whose disk is full still stores them, so that a right can always be revoked (`removal-keys.ts`).
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { removalMark } from './removal-keys.ts'
import { reservedKeys, reservedNameOf } from './reserved-keys.ts'

/**
 * The prefixes of the names that say who is in which team, and which users have had their data
 * erased. Only back ends write them.
 */
const prefixes = [
  `${reservedKeys.membersOfTeam}:`,
  `${reservedKeys.teamsOfUser}:`,
  reservedKeys.teamState,
  reservedKeys.erasedUsers
]
/**
 * The lists that count by their exact name: all teams, the deleted teams whose data is still being
 * erased, an operator's orders about users, the back ends' answers to those orders, and the locks of
 * erased entries.
 */
const lists: readonly string[] = [
  reservedKeys.allTeams,
  reservedKeys.erasingTeams,
  reservedKeys.userOrders,
  reservedKeys.userAnswers,
  reservedKeys.erasedEntries
]

/**
 * True for a key in which back ends keep members or erased users, or record that they have begun a
 * removal.
 */
export function isKeyOfRights(key: Uint8Array): boolean {
  const name = reservedNameOf(key)
  if (name === undefined) return false
  // A change of a team begins by storing an intent record, for crash recovery. The intent to remove
  // Ben counts as a key of rights, but the intent to add him does not. So a full server refuses the
  // addition at its very first write, and leaves nothing half done.
  if (name === reservedKeys.unsettledTeams) return toMapKey(key).endsWith(removalMark)
  return lists.includes(name) || prefixes.some(prefix => name.startsWith(prefix))
}

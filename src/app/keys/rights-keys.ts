/** The keys that say who has which rights. A full server still stores them (`removal-keys.ts`). */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'
import { removalMark } from './removal-keys.ts'

/** How the names begin that say who is in which team, and who is erased. Only back ends write them. */
const ofRights = /^@(team:|teams:|teams-(of:|all$|erasing$)|users:erased:|users-(orders|answers)$)/
/** A change of a team begins with a note in this list, so a full server refuses the others there. */
const unsettledList = '@teams-unsettled'

/** True for the keys in which back ends keep members and erased users, and note a removal. */
export function isKeyOfRights(key: Uint8Array): boolean {
  const [name, item = new Uint8Array()] = partsOf(key) ?? [key]
  // Every write asks, and few names begin with `@`.
  if (name[0] !== 0x40) return false
  const text = toMapKey(name)
  return text === unsettledList ? toMapKey(item).includes(removalMark) : ofRights.test(text)
}

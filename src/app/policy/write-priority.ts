/**
 * Admission control on a full disk: says how much of the last free space a write of the app
 * framework may use.
 *
 * A storage keeps a *reserve* of space, and each kind of write has a *share*: it is taken only
 * until that fraction of the reserve is full. Ordinary data has the share 0. The harder it is for a
 * user to cause a kind of write, the larger its share. For example, Ada can cause any number of
 * logins, but those stop at three eighths. So there is still space for the writes that remove her
 * from a team, or erase her account.
 *
 * This file sees only a write's key and value. Where those do not tell the kind, the writer puts a
 * marker at a fixed position in them (`keys/removal-keys.ts`).
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'
import type { ReplicaWrite } from '../../store/extension/policy.ts'
import { actionsName, begunList, doneWorkPrefixes, isInboxKey } from '../keys/action-keys.ts'
import { isHistory } from '../keys/history-names.ts'
import { accountRemovalMark, isRemovalId, removalMark, signUpMark } from '../keys/removal-keys.ts'
import { reservedKeys, reservedNameOf } from '../keys/reserved-keys.ts'
import { isKeyOfRights } from '../keys/rights-keys.ts'
import { elementsOf, fieldsOf, jsonOf } from './untrusted-json.ts'

/**
 * The share of the reserve that each kind of write may fill. For comparison, the store itself gives
 * each delete seven eighths.
 */
const shares = {
  /**
   * The record of a delete in an entry's history (its audit log). A delete waits in the queue of
   * changes, together with the entry's old value, until this record is stored. So it frees no space
   * before that. On a full server the record is written *bare*, without the old value.
   */
  bareHistory: 2 / 8,
  /** A user must be able to log in, to free space. */
  login: 3 / 8,
  /**
   * The record of what a running action has done. Without it, the next back end would send its mail
   * again.
   */
  doneWork: 4 / 8,
  /** The action by which an admin removes a member, or deletes a team. */
  removal: 5 / 8,
  /** Members, erased users, and the end of an account or a login. */
  rights: 1
}

export function reserveShareOf(write: ReplicaWrite): number {
  const name = reservedNameOf(write.key)
  if (name === undefined) return 0
  if (isKeyOfRights(write.key)) return shares.rights
  if (name.startsWith(reservedKeys.accounts)) return shareOfAccount(write)
  if (isHistory(name)) return write.values().some(isBareHistory) ? shares.bareHistory : 0
  if (!name.startsWith(`${actionsName}:`)) return 0
  if (isOfRemoval(name, write)) return shares.removal
  return doneWorkPrefixes.some(prefix => name.startsWith(prefix)) ? shares.doneWork : 0
}

/**
 * The share of a write to the users' accounts and logins. A sign-up gets no share. A delete, or a
 * value that ends in the marker of an account's or a login's removal, gets all of the reserve. Any
 * other write of the accounts counts as a login.
 */
function shareOfAccount({ key, isDelete, values }: ReplicaWrite): number {
  if (itemOf(key).startsWith(signUpMark)) return 0
  const hasTrailer = (value: Uint8Array): boolean =>
    toMapKey(value.subarray(-accountRemovalMark.length)) === accountRemovalMark
  return isDelete || values().some(hasTrailer) ? shares.rights : shares.login
}

function isBareHistory(value: Uint8Array): boolean {
  const { lacksValues, before } = fieldsOf(jsonOf(value))
  return lacksValues === true && before === undefined
}

/**
 * True if the write is about an action that removes something, which a marker in the action's id
 * shows. That id is a segment of the keys about the action, and a field of the elements in an inbox
 * or in the list of begun actions.
 */
function isOfRemoval(name: string, { key, values }: ReplicaWrite): boolean {
  if (`${name}:${itemOf(key)}`.split(/[:/]/).some(isRemovalId)) return true
  if (name !== begunList && !isInboxKey(toMapKey(key))) return false
  // An *inbox* is a device's queue of actions. An element has its action's id in `id`, or in
  // `answered` once a back end has compacted it. `less` marks a write of an inbox that only takes
  // actions out (`app/actions/inbox-value.ts`).
  return values()
    .flatMap(value => elementsOf(value) ?? [])
    .some(({ id, answered, less }) => isRemovalId(id ?? answered) || less === removalMark)
}

const itemOf = (key: Uint8Array): string => toMapKey(partsOf(key)?.[1] ?? new Uint8Array())

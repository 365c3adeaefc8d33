/**
 * What a full storage still takes, and how far into its reserve. The less a user can cause of a kind
 * of write, the further it may go, so no user can use up the room for her own erasure.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { accountsPrefix } from '../../../dynamo/core/members/grants.ts'
import { partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import type { StorageOperation } from '../../../dynamo/ports/storage.ts'
import { keyOfRow, prefixes } from '../../../dynamo/protocol/machine/storage-layout.ts'
import { actionsName, doneWorkPrefixes } from '../../../app/keys/action-keys.ts'
import { isHistory } from '../../../app/keys/history-names.ts'
import { accountRemovalMark, removalMark, signUpMark } from '../../../app/keys/removal-keys.ts'
import { isKeyOfRights } from '../../../app/keys/rights-keys.ts'
import { withShare } from './reserve-share.ts'

type Put = Extract<StorageOperation, { type: 'put' }>

const [row, value, tombstone] = [prefixes.row[0], prefixes.value[0], prefixes.tombstone[0]]
const atSign = 0x40

const shares = {
  /** The line of a delete without its values. Until it is stored, a note keeps the deleted bytes. */
  bareLine: 2 / 8,
  /** A user must be able to log in, to make room. */
  login: 3 / 8,
  /** What a running action has done, or the next back end would send its mail again. */
  doneWork: 4 / 8,
  /** The action by which an admin removes a member, or deletes a team. */
  removal: 5 / 8,
  /** The tombstone of a small value is larger than that value. */
  delete: 7 / 8,
  /** Members and erased users, and what is no value, such as the note that tickets have ended. */
  rights: 1
}

export function withReserve(batch: readonly StorageOperation[]): readonly StorageOperation[] {
  return withShare(batch, shareOf(batch.filter(each => each.type === 'put')))
}

function shareOf(puts: readonly Put[]): number {
  const has = (kind: number | undefined): boolean => puts.some(({ key }) => key[0] === kind)
  // Every write asks, and only a key with an `@` can be one of the library's own.
  const keys = puts
    .filter(({ key }) => key[0] === row && key.includes(atSign))
    .map(({ key }) => keyOfRow(key))
  if ((!has(row) && !has(value)) || keys.some(isKeyOfRights)) return shares.rights
  if (keys.some(isKeyOfLogin))
    return has(tombstone) || puts.some(removesAccount) ? shares.rights : shares.login
  if (has(tombstone)) return shares.delete
  if (keys.some(key => isHistory(ownNameOf(key))))
    return puts.some(put => toMapKey(put.value).includes('"lacksValues":true}'))
      ? shares.bareLine
      : 0
  const names = keys.map(ownNameOf).filter(name => name.startsWith(`${actionsName}:`))
  if (names.length === 0) return 0
  if (puts.some(namesRemoval)) return shares.removal
  const isDone = names.some(name => doneWorkPrefixes.some(prefix => name.startsWith(prefix)))
  return isDone ? shares.doneWork : 0
}

/** The name of a key or of its list, if it is one of the library's own. */
function ownNameOf(key: Uint8Array): string {
  const name = partsOf(key)?.[0] ?? key
  return name[0] === atSign ? toMapKey(name) : ''
}

const isKeyOfLogin = (key: Uint8Array): boolean =>
  ownNameOf(key).startsWith(accountsPrefix) && !toMapKey(key).includes(signUpMark)

const removesAccount = (put: Put): boolean => toMapKey(put.value).includes(accountRemovalMark)

/** An action's id is in the keys of its decision and its answer, and in the value of its inbox. */
const namesRemoval = (put: Put): boolean =>
  [put.key, put.value].some(bytes => toMapKey(bytes).includes(removalMark))

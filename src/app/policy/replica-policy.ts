/**
 * Tells the store how to treat the app framework's reserved keys. It answers these questions, which
 * `store/extension/policy.ts` explains in full:
 * - `reserveShareOf`: which writes does a server still take when its disk is full
 *   (`write-priority.ts`)?
 * - `isSpareKey`: which new keys does it still take when it has reached its limit of keys?
 * - `restorePointOf`: when an operator restores the data of an earlier time, does a key come from
 *   the backup of that `'chosen'` time, from the `'latest'` backup, or from a merge of `'both'`?
 * - `beginImport`: what must happen while a backup is imported (`restore-pause.ts`)?
 */
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'
import type { ReplicaPolicy } from '../../store/extension/policy.ts'
import { reservedKeys, reservedNameOf } from '../keys/reserved-keys.ts'
import { isKeyOfRights } from '../keys/rights-keys.ts'
import { RestorePause } from './restore-pause.ts'
import { reserveShareOf } from './write-priority.ts'

export const replicaPolicy: ReplicaPolicy = {
  reserveShareOf,
  isSpareKey: isKeyOfRights,
  restorePointOf: key => {
    const name = reservedNameOf(key) ?? ''
    // Each erased user has a key that locks her out. These keys are taken from both backups, so a
    // user who has been erased since the chosen time stays locked out.
    if (name.startsWith(reservedKeys.erasedUsers)) return 'both'
    // The lists of accounts, which have the users and their logins, come from the latest backup
    // alone. If Ada has logged out since the chosen time, and the tombstone of her login has been
    // reaped, a merge of both would revive that login. `partsOf` is defined only for list items.
    return name.startsWith(reservedKeys.accounts) && partsOf(key) !== undefined
      ? 'latest'
      : 'chosen'
  },
  beginImport: environment => new RestorePause(environment)
}

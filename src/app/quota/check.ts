/**
 * The quota validator, which `../validation/enforce.ts` runs on a server. It rejects a client's
 * write that would exceed the quota. It adds the size of each write that it accepts to an
 * *account*, which is the team or user that is charged (`accounts.ts`).
 *
 * Two further rules are tracked for each account, day by day:
 *
 * - A full account has a small *overdraft*, so that its users can still shorten their entries. Say
 *   that Ada shortens a note while Ben edits it too. Both values are stored side by side until they
 *   are merged, so her write makes the key larger. It is accepted while the overdraft lasts.
 * - A deleted key leaves a *tombstone*, which takes space for a day but does not count toward the
 *   quota. If Ben added and deleted entries in a loop, he could fill the disks without reaching his
 *   quota. So an account with too many tombstones gets no new keys.
 */
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import { isLogName } from '../../dynamo/core/document-log.ts'
import { grantsOver, type Grant } from '../../dynamo/core/members/grants.ts'
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'
import type { CheckedWrite, Validator, Verdict } from '../../dynamo/core/write-check.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { utf8 } from '../../store/support/text.ts'
import { listOf } from '../model/ids.ts'
import { teamListName } from '../members/stored.ts'
import { fullReason, growthOf, keyCost, valuesOf, type AccountName } from './accounts.ts'
import type { Counts } from './counts.ts'
import { nameText } from './measure.ts'

/**
 * An account's use of tombstones and of its overdraft. Each server tracks that by itself, for a
 * day.
 */
interface DailyUsage {
  readonly sinceMs: number
  /**
   * The bytes of the keys that were deleted. Their tombstones do not count toward the quota.
   */
  tombstoneBytes: number
  /** What edits have added past the quota. */
  overdraftBytes: number
}

const dayMs = 86_400_000
const accountsMax = 65_536
/**
 * An edit records its device and its writer in the entry. So an edit that takes a word away may
 * still make the value longer, by up to this many bytes.
 */
const editBytes = 256
const overdraftMaxOf = (bytesMax: number): number => Math.max(bytesMax / 16, 4096)
const tombstoneBytesMaxOf = (bytesMax: number): number => Math.max(2 * bytesMax, 256 * 1024)

const notLoaded: Verdict = {
  status: 'deferred',
  reason: 'The server has yet to read how much space is used.'
}
const tooManyDeleted: Verdict = {
  status: 'rejected',
  reason: 'Too many entries were added and deleted here today. Try again tomorrow.'
}

export function quotaValidator(counts: Counts): Validator {
  const dailyUsages = new RecentMap<AccountName, DailyUsage>(accountsMax)

  function dailyUsageOf(name: AccountName): DailyUsage {
    const last = dailyUsages.get(name)
    const nowMs = realEnvironment.monotonicMs()
    if (last !== undefined && nowMs - last.sinceMs < dayMs) return last
    const usage = { sinceMs: nowMs, tombstoneBytes: 0, overdraftBytes: 0 }
    dailyUsages.set(name, usage)
    return usage
  }

  /** Returns the refusal of a write, or else records its use of the overdraft and of tombstones. */
  function verdictOf(name: AccountName, write: CheckedWrite, growth: number): Verdict | undefined {
    if (growth > 0 && !counts.ledger.isLoaded) return notLoaded
    const bytesMax = counts.bytesMaxOf(name)
    if (bytesMax === undefined) return undefined
    const usage = dailyUsageOf(name)
    const isNewKey = write.before.siblings.length === 0
    if (isNewKey && usage.tombstoneBytes > tombstoneBytesMaxOf(bytesMax)) return tooManyDeleted
    const isOverQuota = (counts.ledger.get(name)?.bytes ?? 0) + growth > bytesMax
    if (isOverQuota && growth > 0) {
      const fitsOverdraft = usage.overdraftBytes + growth <= overdraftMaxOf(bytesMax)
      if (!mayShrink(write) || !fitsOverdraft) {
        counts.refused(name)
        return { status: 'rejected', reason: fullReason(name, bytesMax) }
      }
      usage.overdraftBytes += growth
    } else if (growth < 0) usage.overdraftBytes = Math.max(usage.overdraftBytes + growth, 0)
    const isDelete = write.written.value === undefined
    // A delete leaves a new tombstone if it removes a value, or if the key had no record at all.
    // Deleting a key that is deleted already does not.
    const addsTombstone = isDelete && (isNewKey || growth < 0)
    if (addsTombstone) usage.tombstoneBytes += keyCost(write.key)
    return undefined
  }

  return write => {
    const { key, grants } = write
    const listOrKey = nameText(partsOf(key)?.[0] ?? key)
    const name = counts.accountOf(listOrKey, team => isMember(grants, team))
    if (name === undefined) return undefined
    const growth = growthOf(write)
    const verdict = verdictOf(name, write, growth)
    if (verdict === undefined) counts.add(name, write, growth)
    return verdict
  }
}

/**
 * True if the user may be shortening her entry, although the write makes the stored key larger.
 * There are two cases. Her value is at most `editBytes` longer than one that the key has, and may
 * be stored beside a concurrent value. Or she edits shared text, which is stored as a log of edits,
 * so that even a deletion adds bytes until that log is compacted.
 */
function mayShrink({ key, before, written }: CheckedWrite): boolean {
  const bytes = written.value?.length ?? 0
  return (
    valuesOf(before).some(({ length }) => bytes <= length + editBytes) ||
    isLogName(nameText(partsOf(key)?.[0] ?? new Uint8Array()))
  )
}

/**
 * True if the grants show a membership of the team. A member has a grant whose prefix is exactly
 * the name of the team's list. The grant for creating teams covers that list too, but by a shorter
 * prefix, and must not count.
 */
function isMember(grants: readonly Grant[], team: string): boolean {
  const list = utf8(listOf(teamListName, team))
  return grantsOver(grants, list).some(({ prefix }) => prefix.length === list.length)
}

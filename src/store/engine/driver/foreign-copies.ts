/**
 * Imports records that come from a backup or from this peer's cache of earlier reads and writes,
 * and not from another peer. Each is merged into this peer's replica, with a hint for every other
 * owner, so that hinted handoff delivers it.
 *
 * A *grave* is the record that outlasts a garbage-collected tombstone, so that the deleted value is
 * not resurrected.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { all, spawn, wait, type Task } from '../../../dynamo/protocol/machine/task.ts'
import { ownersOf } from '../../../dynamo/protocol/partition/routing.ts'
import { pause } from '../../support/pause.ts'
import type { MemberRun, Run } from './run.ts'
import {
  isDeleted,
  mergeRecords,
  type StoredRecord,
  type WholeRecord
} from '../../../dynamo/core/versions/record.ts'
import { isWhole } from '../../../dynamo/core/versions/record-values.ts'

const pollEveryMs = 20

const refusals = {
  ERR_QUOTA: 'The storage is full. Make room',
  ERR_MAX_KEYS: 'This peer holds as many keys as it may. Raise keysMax',
  ERR_HINTS_FULL: 'Too many copies wait for owners that do not take them. Start or evict those',
  ERR_TOO_MANY_SIBLINGS: 'A key would have too many siblings. Merge them',
  ERR_OVERLOADED: 'This peer is overloaded. Wait',
  ERR_IO: 'The storage failed. Check the disk'
} as const

type RefusalCode = keyof typeof refusals

interface Copy {
  readonly key: Uint8Array
  readonly record: StoredRecord
}

/** Merges the records of an import. Throws for the first one that was refused. */
export async function mergeAll(
  dependencies: MemberRun,
  entries: readonly Copy[],
  signal: AbortSignal | undefined
): Promise<void> {
  const { calls, driver, ringPeer } = dependencies
  let code: RefusalCode | undefined
  // A protocol task cannot be awaited. So it runs as a call of the driver, whose promise resolves
  // when the task emits `settle`.
  function* run(call: number): Task {
    const codes = yield* all(entries, entry => merge(dependencies, entry))
    code = codes.find(each => each !== undefined)
    ringPeer.io.emit({ kind: 'settle', call, outcome: { kind: 'import' } })
  }
  await calls.run({ kind: 'other', signal, bytes: 0, timeoutMs: Infinity }, (call, failed) =>
    driver.begin(() => spawn(run(call)), failed)
  )
  if (code !== undefined) throw new StoreError(code, `${refusals[code]}, and try again.`)
}

/**
 * Gives the owners a record that they lack, and that this peer still has in its cache.
 *
 * The owners may lack the record because it was deleted. So their graves are fetched first, and
 * merged into it. The merged record is then stored in this peer's replica and handed off to the
 * owners, unless the graves have deleted all its values. If the replica has no space for it, the
 * next read tries again. The function resolves to the merged record in each case.
 */
export async function restoreCopy(
  { calls, driver, ringPeer: { member } }: Pick<Run, 'calls' | 'driver' | 'ringPeer'>,
  key: Uint8Array,
  cached: WholeRecord
): Promise<WholeRecord> {
  if (member === undefined) return cached
  const ringPeer = member
  let record = cached
  function* run(call: number): Task {
    for (const grave of yield* ringPeer.graveExchange.ofOwners(key))
      if (isWhole(grave)) record = mergeRecords(record, grave)
    // The copy is left out only if it had values, and the graves have deleted them all. A cached
    // copy that was a tombstone from the start is stored.
    if (isDeleted(cached) || !isDeleted(record)) yield* merge({ ringPeer }, { key, record })
    ringPeer.io.emit({ kind: 'settle', call, outcome: { kind: 'import' } })
  }
  await calls.run(
    { kind: 'other', signal: undefined, bytes: 0, timeoutMs: Infinity },
    (call, failed) => driver.begin(() => spawn(run(call)), failed)
  )
  return record
}

/** Stores one record, with hints for its other owners. Returns why it was refused, if it was. */
function* merge(
  { ringPeer }: Pick<MemberRun, 'ringPeer'>,
  { key, record }: Copy
): Task<RefusalCode | undefined> {
  const { self, hints, operations, unshared, io } = ringPeer
  const owners = ownersOf(ringPeer, key)
  const hasCapacityForHint = (owner: PeerId): boolean =>
    (hints.targets.get(owner)?.bytes ?? 0) < hints.bytesMax
  const targets = owners.filter(owner => owner !== self && hasCapacityForHint(owner))
  // One owner is enough: anti-entropy brings the copy to the others.
  const reachesAnOwner = targets.length > 0 || owners.includes(self)
  if (owners.length > 0 && !reachesAnOwner) return 'ERR_HINTS_FULL'
  let refusal: RefusalCode | undefined
  // `unshared` tracks the writes that no other member has yet. This merge counts as one.
  const id = io.nextId()
  const result = yield* wait<RefusalCode | undefined>(resume =>
    operations.merge({ peer: self, as: 'relayed' }, key, record, {
      hints: merged => [...hints.store(targets, key, merged), ...unshared.began(id, key)],
      refused: limit => (refusal = limit === 'max-keys' ? 'ERR_MAX_KEYS' : 'ERR_TOO_MANY_SIBLINGS'),
      settled: () => resume(refusal),
      fail: failure => {
        if (failure === 'full') resume('ERR_QUOTA')
        else resume(failure === 'overloaded' ? 'ERR_OVERLOADED' : 'ERR_IO')
      }
    })
  )
  unshared.ended(id)
  return result
}

/**
 * Backpressure for an import: waits while a reachable owner is owed more than `hintsMax` hints, or
 * over half of the bytes that hints may take. It gives up after `timeoutMs` without progress.
 */
export async function delivered(
  { ringPeer, clock, options }: MemberRun,
  hintsMax: number,
  signal: AbortSignal | undefined
): Promise<void> {
  const { hints } = ringPeer
  await pause(clock, 0)
  let fewestLeft = Infinity
  for (let stalledMs = 0; stalledMs < options.timeoutMs; stalledMs += pollEveryMs) {
    const behind = hints
      .waiting()
      .filter(
        ({ target, count, bytes }) =>
          ringPeer.isReachable(target) && (count > hintsMax || bytes > hints.bytesMax / 2)
      )
    const left = behind.reduce((sum, { count }) => sum + count, 0)
    if (left === 0 || signal?.aborted === true) return
    if (left < fewestLeft) {
      fewestLeft = left
      stalledMs = 0
    }
    await pause(clock, pollEveryMs)
  }
}

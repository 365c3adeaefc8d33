/**
 * Keeps a server's weight and zone from run to run. Say that Ada restarts a server by hand, and
 * forgets `--zone`. With the default, data would move, and two copies could land in one rack.
 */
import type { MemberRecord } from '../../../dynamo/core/members/member-record.ts'
import { isFullyReplicated } from '../../../dynamo/core/ring/full-replication.ts'
import type { CheckedPeerOptions } from './options.ts'

/** Fills in what the program has not named from `last`, the server's stored member record. */
export function withKeptPlacement(
  options: CheckedPeerOptions,
  last: MemberRecord | undefined,
  namesWeight: boolean
): CheckedPeerOptions {
  if (last?.durable !== true || !options.durable || isFullyReplicated(options)) return options
  // An eviction's record has weight 0 and no zone, whatever the server had.
  if (last.status === 'evicted') return options
  // The record of a settling server has weight 0, which is not its operator's choice.
  const isSettling = last.weight === 0 && options.settleMs > 0
  const weight = namesWeight || isSettling ? options.weight : last.weight
  return { ...options, weight, zone: options.zone ?? last.zone }
}

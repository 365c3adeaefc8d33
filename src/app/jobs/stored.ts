/**
 * The key layout of the durable queue for jobs and change events (`README.md`).
 *
 * The queue consists of eight lists. Each job or event is stored under a key `[list, item]`, so an
 * *item* is the string that names it. A *strand* is a FIFO partition, like a message group in SQS:
 * the changes of one entry, or the runs of one schedule. Strands are hashed into 256 *shards*,
 * which the back ends divide among themselves.
 */
import { reservedKeys } from '../keys/reserved-keys.ts'
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../dynamo/core/bytes/hash.ts'
import { utf8 } from '../../store/support/text.ts'

/** The 1 is the version of the format. All servers must agree on how many lists there are. */
export const queuePrefix = `${reservedKeys.jobs}:1:queue-`
export const queueLists: readonly string[] = Array.from({ length: 8 }, (_, at) => queuePrefix + at)
/** The key that stores who runs a job and how many attempts it has had, or that it is done. */
export const runKey = (id: string): string => `${reservedKeys.jobs}:1:run:${id}`
/** Stores the time up to which a schedule's runs have been started. */
export const scheduleKey = (name: string): string => `${reservedKeys.jobs}:1:schedule:${name}`
/** Stores the names of the schedules that the app had at its last start. */
export const scheduleNamesKey = `${reservedKeys.jobs}:1:schedules`
/** Stores the revision that the app's model had at its last start. */
export const revisionKey = `${reservedKeys.jobs}:1:revision`

export interface StoredJob {
  readonly id: string
  readonly input?: unknown
  /** The user on whose behalf the job was queued. */
  readonly user?: string | undefined
  /** How many hooks (triggers after a write) in a row have led to this job, to detect a loop. */
  readonly depth?: number | undefined
  /** True for a job that is due at once, whatever the clock of the back end that finds it says. */
  readonly isDue?: boolean
}

export const digestOf = (...parts: readonly unknown[]): string =>
  toHex(sha256(utf8(JSON.stringify(parts))).subarray(0, 12))

/**
 * A strand is `KIND:NAME:DIGEST`, and an item is `STRAND:SORT_KEY`. A sort key begins with a time,
 * as `sortKeyAt` encodes it.
 */
export const strandNamed = (kind: 'job' | 'change', name: string, digest: string): string =>
  `${kind}:${name}:${digest}`

export const isChange = (strandOrItem: string): boolean => strandOrItem.startsWith('change:')

const timeDigits = 11

export const sortKeyAt = (time: number): string => time.toString(36).padStart(timeDigits, '0')
export const strandOf = (item: string): string => item.slice(0, item.lastIndexOf(':'))
export const sortKeyOf = (item: string): string => item.slice(item.lastIndexOf(':') + 1)
export const timeOf = (item: string): number =>
  Number.parseInt(sortKeyOf(item).slice(0, timeDigits), 36)
export const nameOf = (strandOrItem: string): string => strandOrItem.split(':')[1] ?? ''
/** Returns `KIND:NAME`, which all strands of one job, or of one collection, share. */
export const groupOf = (strandOrItem: string): string => strandOrItem.split(':', 2).join(':')
/** The shard is the first two hexadecimal digits of the strand's digest. */
export const shardOf = (strandOrItem: string): string =>
  strandOrItem.split(':')[2]?.slice(0, 2) ?? ''
export const queueOf = (strandOrItem: string): string =>
  queuePrefix + (Number.parseInt(shardOf(strandOrItem), 16) % queueLists.length)
export const keyOf = (item: string): readonly [list: string, item: string] => [queueOf(item), item]

export const firstOf = (items: Iterable<string>): string =>
  [...items].reduce((first, item) => (item < first ? item : first))

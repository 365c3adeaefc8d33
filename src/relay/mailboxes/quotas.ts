/**
 * Counts what the mailboxes store, and decides whether an append may make a mailbox grow.
 * `limits/payers.ts` explains which address pays for a mailbox.
 *
 * A mailbox is a group's log at the relay, and its files are *segments*. Its *payer* is the IP
 * address against whose quota it counts, and the payer `everybody` stands for the whole relay.
 *
 * Even a member who wants to free space must first append a segment. So an append with
 * `usesReserve` may exceed a quota a little, or a group at its quota could never delete anything.
 */
import { Counts } from '../../dynamo/core/containers/counts.ts'
import { mailboxSegmentsMax } from '../../dynamo/core/limits.ts'
import { segmentBytesOf } from '../../relay-formats/listing.ts'
import { countsToward, effectiveLimit, everybody } from '../limits/payers.ts'
import type { MailboxLimits } from './limits.ts'
import { nameIn, payerIn } from './objects.ts'

/** Each segment counts this much extra, because even a tiny file takes a disk block and memory. */
const overheadBytes = 4096

const units = {
  mailboxBytesMax: 'bytes in one mailbox',
  addressStoredBytesMax: 'bytes in the mailboxes of one address',
  storedBytesMax: 'bytes in all mailboxes',
  addressMailboxesMax: 'mailboxes of one address',
  mailboxesMax: 'mailboxes'
} as const

type Quota = keyof typeof units

/** Says which quota has refused an append. */
export interface Shortage {
  readonly reason: Quota | 'segments'
  /** The bytes by which the mailbox could still grow. It is negative above the quota. */
  readonly freeBytes: number
  readonly message: string
}

export const shortageReasons = [...Object.keys(units), 'segments'] as readonly Shortage['reason'][]

/** What one mailbox stores, and who pays for it. */
export interface Usage {
  readonly payer: string
  readonly segments: number
  readonly bytes: number
}

export function usageOfNames(payer: string, names: readonly string[]): Usage {
  const bytes = names.reduce((sum, name) => sum + segmentBytesOf(name), 0)
  return { payer, segments: names.length, bytes }
}

/**
 * Returns a mailbox's usage from the *labels* of its segments. A label is the name under which a
 * segment is stored, and includes the payer at the time of its append. The payer in the newest
 * label pays for the whole mailbox.
 */
export const usageOf = (labels: readonly string[]): Usage =>
  usageOfNames(payerIn(labels.at(-1) ?? ''), labels.map(nameIn))

export const storedBytesOf = ({ segments, bytes }: Usage): number =>
  bytes + segments * overheadBytes

/**
 * What an append would do to its mailbox. The caller gives the writer's address as `after.payer`,
 * and `checkQuotas` decides whether that address or `before.payer` pays.
 */
export interface UsageChange {
  readonly before: Usage
  readonly after: Usage
  readonly usesReserve: boolean
}

export interface Totals {
  readonly mailboxes: number
  readonly bytes: number
}

/** Returns the totals of a payer or of `everybody`, without the mailbox that is changing. */
export type OtherMailboxes = (payer: string) => Totals

export interface QuotaVerdict {
  readonly payer: string
  /** The quota that forbids the change, if any. */
  readonly shortage: Shortage | undefined
}

/** Decides whether the change fits, and who pays for it. A mailbox may always shrink. */
export function checkQuotas(
  limits: MailboxLimits,
  others: OtherMailboxes,
  change: UsageChange
): QuotaVerdict {
  const { before, after } = change
  const verdictFor = (payer: string): QuotaVerdict => {
    if (after.bytes <= before.bytes) return { payer, shortage: undefined }
    const paid = { ...change, after: { ...after, payer } }
    return {
      payer,
      shortage: countShortage(limits, others, paid) ?? byteShortage(limits, others, paid)
    }
  }
  // A mailbox keeps its payer while that address has space. But other users behind the same NAT can
  // use up the payer's quota. The mailbox then moves to the address of the present writer.
  const keepsPayer = before.segments > 0 && verdictFor(before.payer).shortage === undefined
  return verdictFor(keepsPayer ? before.payer : after.payer)
}

/** A history keeps a deleted entry in its bin, so a delete alone may free nothing. */
const makeRoom = 'To make room, delete entries, and empty the bin if the app has one.'

function countShortage(
  limits: MailboxLimits,
  others: OtherMailboxes,
  { before, after }: UsageChange
): Shortage | undefined {
  if (after.segments > mailboxSegmentsMax) {
    const message = `A mailbox has at most ${mailboxSegmentsMax} segments. ${makeRoom}`
    return { reason: 'segments', freeBytes: 0, message }
  }
  if (after.payer !== before.payer && others(after.payer).mailboxes >= limits.addressMailboxesMax)
    return describe(limits, 'addressMailboxesMax', 0)
  if (before.segments === 0 && others(everybody).mailboxes >= limits.mailboxesMax)
    return describe(limits, 'mailboxesMax', 0)
  return undefined
}

/**
 * Returns the first quota of bytes that the change would exceed. `needs` pairs each quota with what
 * it would count afterwards.
 */
function byteShortage(
  limits: MailboxLimits,
  others: OtherMailboxes,
  { before, after, usesReserve }: UsageChange
): Shortage | undefined {
  const needs: readonly (readonly [Quota, number])[] = [
    ['mailboxBytesMax', after.bytes],
    ['addressStoredBytesMax', others(after.payer).bytes + storedBytesOf(after)],
    ['storedBytesMax', others(everybody).bytes + storedBytesOf(after)]
  ]
  const exceeded = needs.find(
    ([quota, bytes]) => bytes > effectiveLimit(limits[quota], usesReserve)
  )
  if (exceeded === undefined) return undefined
  const [exceededQuota] = exceeded
  // The free bytes are the wanted growth, minus the largest excess over any quota. If a mailbox
  // wants to grow by 100 bytes, and would then be 30 above a quota, 70 are free. The reserve does
  // not count as free.
  const growthBytes = after.bytes - before.bytes
  const excessBytes = Math.max(...needs.map(([quota, bytes]) => bytes - limits[quota]))
  return describe(limits, exceededQuota, growthBytes - excessBytes)
}

function describe(limits: MailboxLimits, quota: Quota, freeBytes: number): Shortage {
  const remedy = `Its operator can raise ${quota}.${quota === 'mailboxBytesMax' ? ` ${makeRoom}` : ''}`
  const message = `The relay is at its limit of ${limits[quota]} ${units[quota]}. ${remedy}`
  return { reason: quota, freeBytes, message }
}

/** Space is short once this share of a quota is used, so that it is freed before an append fails. */
const shortShare = 0.8

/** True if space is short in a quota that this payer's mailboxes count for. */
export function isSpaceShort(
  limits: MailboxLimits,
  totalsOf: (payer: string) => Totals,
  payer: string
): boolean {
  const [all, own] = [totalsOf(everybody), totalsOf(payer)]
  return (
    all.bytes > shortShare * limits.storedBytesMax ||
    all.mailboxes > shortShare * limits.mailboxesMax ||
    own.bytes > shortShare * limits.addressStoredBytesMax ||
    own.mailboxes > shortShare * limits.addressMailboxesMax
  )
}

/** Keeps the totals in memory, for a relay that has all its mailboxes in one process. */
export class Quotas {
  readonly #limits: MailboxLimits
  readonly #bytesByPayer = new Counts<string>()
  readonly #mailboxesByPayer = new Counts<string>()

  constructor(limits: MailboxLimits) {
    this.#limits = limits
  }

  get storedBytes(): number {
    return this.#bytesByPayer.get(everybody) ?? 0
  }

  change(before: Usage, after: Usage): void {
    this.#add(before, -1)
    this.#add(after, 1)
  }

  check(change: UsageChange): QuotaVerdict {
    const { before } = change
    const others: OtherMailboxes = payer => {
      const { mailboxes, bytes } = this.#totalsOf(payer)
      const includesThisMailbox = before.segments > 0 && countsToward(payer, before.payer)
      if (!includesThisMailbox) return { mailboxes, bytes }
      return { mailboxes: mailboxes - 1, bytes: bytes - storedBytesOf(before) }
    }
    return checkQuotas(this.#limits, others, change)
  }

  isSpaceShort(payer: string): boolean {
    return isSpaceShort(this.#limits, each => this.#totalsOf(each), payer)
  }

  #totalsOf(payer: string): Totals {
    const mailboxes = this.#mailboxesByPayer.get(payer) ?? 0
    return { mailboxes, bytes: this.#bytesByPayer.get(payer) ?? 0 }
  }

  #add(usage: Usage, sign: 1 | -1): void {
    if (usage.segments === 0) return
    for (const payer of [usage.payer, everybody]) {
      this.#mailboxesByPayer.add(payer, sign)
      this.#bytesByPayer.add(payer, sign * storedBytesOf(usage))
    }
  }
}

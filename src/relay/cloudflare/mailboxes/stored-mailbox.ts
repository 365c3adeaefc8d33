/**
 * The storage of one mailbox in its Durable Object, with its quotas and its expiry. A mailbox is a
 * group's log of encrypted *segments*. On Node.js, mailboxes lie in a bucket, which needs fencing
 * against a second process, and a recovery after a crash. Here neither is needed, because
 * Cloudflare runs one instance of an object, and SQLite has transactions.
 *
 * The *ledger* is the one object that keeps the quotas of all mailboxes (`ledger-object.ts`). A
 * mailbox holds a *reservation* of bytes there, with some *headroom* beyond its size, and asks the
 * ledger only when it outgrows that reservation. The *payer* is the IP address against whose quota
 * the mailbox counts.
 *
 * A segment's header has a flag with a similar name, `usesReserve`, which is unrelated to
 * reservations. It marks an append that frees space, and that may therefore exceed a limit a
 * little.
 */
import type { AppendResult } from '../../../dynamo/ports/mailbox.ts'
import type { SegmentHeader } from '../../../relay-formats/envelope.ts'
import { segmentName } from '../../../relay-formats/listing.ts'
import { Mutex } from '../../../store/support/mutex.ts'
import { payerOf, effectiveLimit } from '../../limits/payers.ts'
import { checkAppend } from '../../mailboxes/append-rule.ts'
import type { SegmentStorage } from '../../mailboxes/mailbox-server.ts'
import {
  checkQuotas,
  storedBytesOf,
  usageOfNames,
  type Shortage,
  type UsageChange,
  type Totals
} from '../../mailboxes/quotas.ts'
import { evictableAfterDays } from '../../mailboxes/limits.ts'
import { httpRefusal } from '../../transport/answers.ts'
import { dayMs, type RelayContext } from '../runtime/context.ts'
import type { ObjectStorage } from '../runtime/types.ts'
import { headroomBytesOf, type LedgerClient, type Reservation } from './ledger-object.ts'
import { MailboxTables, type MailboxRecord } from './mailbox-tables.ts'

/** An idle mailbox notices within this time that space is short, or that `idleDaysMax` is lower. */
const alarmDaysMax = 30
const noReservation: Reservation = { payer: '', bytes: 0 }

export class StoredMailbox implements SegmentStorage {
  readonly #storage: ObjectStorage
  readonly #tables: MailboxTables
  readonly #ledger: LedgerClient
  readonly #context: RelayContext
  /**
   * Changes need a mutex, because the runtime delivers other events while the ledger is being
   * asked.
   */
  readonly #changes = new Mutex()

  constructor(storage: ObjectStorage, ledger: LedgerClient, context: RelayContext) {
    this.#storage = storage
    this.#tables = new MailboxTables(storage)
    this.#ledger = ledger
    this.#context = context
  }

  has(): boolean {
    return (this.#tables.record?.names.length ?? 0) > 0
  }

  async list(id: string): Promise<readonly string[]> {
    return this.#touchAndList(id)
  }

  async read(id: string, name: string): Promise<Uint8Array | undefined> {
    return this.#touchAndList(id).includes(name) ? this.#tables.read(name) : undefined
  }

  append(
    id: string,
    header: SegmentHeader,
    segment: Uint8Array,
    address: string
  ): Promise<AppendResult> {
    return this.#changes.run(async () => {
      const record = this.#recordOfToday(id)
      const name = segmentName(header.number, segment)
      const checked = checkAppend(record.names, header, name)
      if (checked.status !== 'next') return checked
      this.#checkDailyLimit(record, header)
      const names = [...checked.kept, name]
      const after = usageOfNames(payerOf(address), names)
      const before = usageOfNames(record.reservation.payer, record.names)
      const held = await this.#reserve(record, { before, after, usesReserve: header.usesReserve })
      if ('reason' in held)
        return { status: 'full', freeBytes: held.freeBytes, message: held.message }
      const reservation = withoutSurplus(held, storedBytesOf(after))
      this.#tables.write(
        { ...record, names, reservation, appendsOfDay: record.appendsOfDay + 1 },
        segment
      )
      await this.#storage.sync()
      // If the surplus cannot be given back now, the next alarm gives it back.
      if (reservation !== held)
        await this.#ledger.settle(id, reservation).catch(this.#context.report)
      return { status: 'stored' }
    })
  }

  /**
   * Runs at the object's alarm. It deletes the mailbox if that has expired (`idleDaysMax`), or is
   * empty. It also tells the ledger the mailbox's true reservation, which frees any bytes that a
   * crash has left reserved.
   */
  maintain(): Promise<void> {
    return this.#changes.run(async () => {
      const before = this.#tables.record
      if (before === undefined) return
      // The runtime repeats a failed alarm only a few times, so the next one is set first.
      await this.#setAlarm(before)
      const isShort =
        this.#isEvictable(before) && (await this.#ledger.isSpaceShort(before.reservation.payer))
      // A member may have read the mailbox while the ledger was asked.
      const record = this.#tables.record ?? before
      const isEvicted = isShort && this.#isEvictable(record)
      const isKept = this.has() && this.#daysLeft(record) > 0 && !isEvicted
      if (!isKept) this.#tables.write({ ...record, names: [], reservation: noReservation })
      await this.#ledger.settle(record.id, isKept ? record.reservation : noReservation)
      if (!isKept) await this.#tables.drop()
    })
  }

  get #today(): number {
    return Math.floor(this.#context.clock.wallMs() / dayMs)
  }

  #daysLeft({ usedDay }: MailboxRecord): number {
    return usedDay + this.#context.limits.idleDaysMax + 1 - this.#today
  }

  #isEvictable({ usedDay }: MailboxRecord): boolean {
    return this.#today - usedDay > evictableAfterDays
  }

  #setAlarm(record: MailboxRecord): Promise<void> {
    const days = Math.min(Math.max(this.#daysLeft(record), 1), alarmDaysMax)
    return this.#storage.setAlarm(this.#context.clock.wallMs() + days * dayMs)
  }

  #recordOfToday(id: string): MailboxRecord {
    const { record } = this.#tables
    if (record?.usedDay === this.#today) return record
    return {
      id,
      names: [],
      reservation: noReservation,
      ...record,
      usedDay: this.#today,
      appendsOfDay: 0
    }
  }

  /** Returns the listing. The first use of a day postpones the expiry. */
  #touchAndList(id: string): readonly string[] {
    const record = this.#recordOfToday(id)
    try {
      if (this.has() && record !== this.#tables.record) this.#tables.write(record)
    } catch (failure) {
      // The operator's Cloudflare account may have used up its row writes for today. The read is
      // served all the same.
      this.#context.report(failure)
    }
    return record.names
  }

  #checkDailyLimit({ appendsOfDay }: MailboxRecord, { usesReserve }: SegmentHeader): void {
    const limit = this.#context.limits.mailboxDailyAppendsMax
    // A segment with `usesReserve`, which frees space, may exceed the limit by an eighth, so that a
    // busy group can still erase its mailbox.
    if (appendsOfDay >= effectiveLimit(limit, usesReserve))
      throw httpRefusal(
        'busy',
        `The relay is at its limit of ${limit} appends a day to one mailbox. Edits wait until midnight UTC. Its operator can raise mailboxDailyAppendsMax.`
      )
  }

  /**
   * Finds a reservation that covers the change. The ledger is asked only if the current reservation
   * does not.
   */
  async #reserve(record: MailboxRecord, change: UsageChange): Promise<Reservation | Shortage> {
    // The mailbox's own limits can be checked here, by counting all other mailboxes as empty.
    const noOthers = (): Totals => ({ mailboxes: 0, bytes: 0 })
    const verdictAlone = checkQuotas(this.#context.limits, noOthers, change)
    const fitsReservation = storedBytesOf(change.after) <= record.reservation.bytes
    if (verdictAlone.shortage === undefined && fitsReservation) return record.reservation
    if (this.has()) return this.#ledger.reserve(record.id, change)
    // This mailbox is new, and anybody can make up an id. Writing the record and setting the alarm
    // are both billed, so a request that a quota refuses must cause neither. So the ledger is first
    // asked whether the change would fit, without reserving anything.
    const shortage = await this.#ledger.check(record.id, change)
    if (shortage !== null) return shortage
    // The alarm is set before the reservation. If this object crashes between the reservation and
    // the append, the alarm gives the bytes back.
    this.#tables.write(record)
    await this.#setAlarm(record)
    return this.#ledger.reserve(record.id, change)
  }
}

/**
 * Shrinks a reservation that is much too large. Up to twice the headroom is kept, so that a mailbox
 * of a steady size does not call the ledger.
 */
function withoutSurplus(held: Reservation, usedBytes: number): Reservation {
  const headroomBytes = headroomBytesOf(usedBytes)
  return held.bytes > usedBytes + 2 * headroomBytes
    ? { ...held, bytes: usedBytes + headroomBytes }
    : held
}

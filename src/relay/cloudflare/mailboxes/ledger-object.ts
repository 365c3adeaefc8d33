/**
 * The *ledger* of a relay on Cloudflare: the one Durable Object that enforces the quotas which span
 * several mailboxes. A mailbox is a group's log of edits, and each has an object of its own, so no
 * mailbox knows how much the whole relay or one IP address stores.
 *
 * It uses the escrow method. A mailbox reserves bytes here before it uses them, and gets some
 * *headroom* beyond its size. So the quotas hold exactly, and yet most appends, and all reads, do
 * not involve the ledger.
 *
 * A second object of this class does the same for the *albums*, which hold the groups' files. They
 * get no headroom. `LedgerClient`, at the end, is the caller's side of both.
 */
import { assert } from '../../../dynamo/core/errors.ts'
import type { FileLimits } from '../../albums/limits.ts'
import { offerFor, type Growth } from '../../albums/quotas.ts'
import type { Shortage as FileShortage } from '../../albums/refusal.ts'
import { everybody, countsToward } from '../../limits/payers.ts'
import type { MailboxLimits } from '../../mailboxes/limits.ts'
import {
  checkQuotas,
  isSpaceShort,
  storedBytesOf,
  type OtherMailboxes,
  type Shortage,
  type Totals,
  type UsageChange
} from '../../mailboxes/quotas.ts'
import type { RelayContext } from '../runtime/context.ts'
import type { Bindings, ObjectState, ObjectStorage } from '../runtime/types.ts'

/**
 * The bytes that a mailbox may use. `payer` identifies the IP address whose quota they count
 * against. They also count against the whole relay's, whose totals are kept under the payer
 * `everybody`.
 */
export interface Reservation {
  readonly payer: string
  readonly bytes: number
}

type Call =
  | { readonly type: 'check' | 'reserve'; readonly id: string; readonly change: UsageChange }
  | { readonly type: 'settle'; readonly id: string; readonly reservation: Reservation }
  | { readonly type: 'grow'; readonly growth: Growth; readonly reserves: boolean }
  | { readonly type: 'short'; readonly payer: string }
  | { readonly type: 'totals' }

/** The bytes that a mailbox reserves beyond its size, so that its next appends need not ask. */
export const headroomBytesOf = (usedBytes: number): number =>
  Math.max(64 * 1024, Math.ceil(usedBytes / 8))
/**
 * Headroom is at most this share of the free bytes, so that one mailbox cannot take the last bytes.
 */
const freeShareMax = 1 / 16

export class LedgerObject {
  readonly #storage: ObjectStorage
  readonly #limits: MailboxLimits
  readonly #fileLimits: FileLimits | undefined

  constructor({ storage }: ObjectState, { limits, files }: RelayContext) {
    this.#storage = storage
    this.#limits = limits
    this.#fileLimits = files
    storage.sql.exec(`
      CREATE TABLE IF NOT EXISTS reservations (id TEXT PRIMARY KEY, payer TEXT, bytes INTEGER) WITHOUT ROWID;
      CREATE TABLE IF NOT EXISTS totals (payer TEXT PRIMARY KEY, mailboxes INTEGER, bytes INTEGER) WITHOUT ROWID`)
  }

  /**
   * Answers a call of `LedgerClient`. The runtime holds the answer back until its writes are
   * durable.
   */
  async fetch(request: Request): Promise<Response> {
    const call = (await request.json()) as Call
    if (call.type === 'totals') return Response.json(this.#totalsOf(everybody))
    if (call.type === 'short')
      return Response.json(isSpaceShort(this.#limits, each => this.#totalsOf(each), call.payer))
    if (call.type === 'settle')
      return Response.json(this.#storeReservation(call.id, call.reservation))
    if (call.type === 'grow') return Response.json(this.#growAlbum(call.growth, call.reserves))
    const offer = this.#offer(call.id, call.change)
    if ('reason' in offer) return Response.json(offer)
    return Response.json(call.type === 'reserve' ? this.#storeReservation(call.id, offer) : null)
  }

  /**
   * Returns the reservation that a change would get, or the quota that refuses it. It stores
   * nothing.
   */
  #offer(id: string, change: UsageChange): Reservation | Shortage {
    const held = this.#reservationOf(id)
    // This function gives a payer's totals without this mailbox, whose reservation the offer
    // replaces.
    const others: OtherMailboxes = payer => {
      const totals = this.#totalsOf(payer)
      if (held === undefined || !countsToward(payer, held.payer)) return totals
      return { mailboxes: totals.mailboxes - 1, bytes: totals.bytes - held.bytes }
    }
    const { payer, shortage } = checkQuotas(this.#limits, others, change)
    if (shortage !== undefined) return shortage
    // `change` has the mailbox's usage before and after an append. The append may still fail, so
    // the reservation covers the larger of the two.
    const neededBytes = Math.max(storedBytesOf(change.before), storedBytesOf(change.after))
    const allowedBytes = Math.min(
      this.#limits.storedBytesMax - others(everybody).bytes,
      this.#limits.addressStoredBytesMax - others(payer).bytes
    )
    const shareBytes = Math.floor(Math.max(allowedBytes - neededBytes, 0) * freeShareMax)
    return { payer, bytes: neededBytes + Math.min(headroomBytesOf(neededBytes), shareBytes) }
  }

  #growAlbum(growth: Growth, reserves: boolean): Reservation | FileShortage {
    assert(this.#fileLimits !== undefined, 'no album grows while files are off')
    const totalOf = (payer: string): number => this.#totalsOf(payer).bytes
    const offer = offerFor(this.#fileLimits, this.#reservationOf(growth.id), totalOf, growth)
    if ('reason' in offer) return offer
    return reserves ? this.#storeReservation(growth.id, offer) : offer
  }

  #storeReservation(id: string, reservation: Reservation): Reservation {
    const { sql } = this.#storage
    const { payer, bytes } = reservation
    const held = this.#reservationOf(id)
    if (held?.payer === payer && held.bytes === bytes) return held
    this.#storage.transactionSync(() => {
      if (held !== undefined) this.#addToTotals(held, -1)
      if (bytes === 0) sql.exec('DELETE FROM reservations WHERE id = ?', id)
      else {
        sql.exec('REPLACE INTO reservations VALUES (?, ?, ?)', id, payer, bytes)
        this.#addToTotals(reservation, 1)
      }
    })
    return reservation
  }

  #addToTotals(reservation: Reservation, sign: 1 | -1): void {
    const { sql } = this.#storage
    for (const payer of [reservation.payer, everybody]) {
      const { mailboxes, bytes } = this.#totalsOf(payer)
      if (mailboxes + sign === 0) sql.exec('DELETE FROM totals WHERE payer = ?', payer)
      else
        sql.exec(
          'REPLACE INTO totals VALUES (?, ?, ?)',
          payer,
          mailboxes + sign,
          bytes + sign * reservation.bytes
        )
    }
  }

  #reservationOf(id: string): Reservation | undefined {
    const [row] = this.#storage.sql.exec('SELECT * FROM reservations WHERE id = ?', id).toArray()
    return row && { payer: String(row['payer']), bytes: Number(row['bytes']) }
  }

  #totalsOf(payer: string): Totals {
    const [row] = this.#storage.sql.exec('SELECT * FROM totals WHERE payer = ?', payer).toArray()
    return { mailboxes: Number(row?.['mailboxes'] ?? 0), bytes: Number(row?.['bytes'] ?? 0) }
  }
}

/**
 * Calls a ledger's object. Each call is idempotent, and rejects if the ledger cannot be reached.
 */
export class LedgerClient {
  readonly #bindings: Bindings
  readonly #name: string

  constructor(bindings: Bindings, name: 'ledger' | 'files' = 'ledger') {
    this.#bindings = bindings
    this.#name = name
  }

  /**
   * Resolves to the quota that would refuse a mailbox's change, or to `null`. It reserves nothing.
   */
  check(id: string, change: UsageChange): Promise<Shortage | null> {
    return this.#call({ type: 'check', id, change })
  }

  reserve(id: string, change: UsageChange): Promise<Reservation | Shortage> {
    return this.#call({ type: 'reserve', id, change })
  }

  /** Asks whether an album may grow. If `reserves` is true, the bytes are also reserved. */
  grow(growth: Growth, reserves: boolean): Promise<Reservation | FileShortage> {
    return this.#call({ type: 'grow', growth, reserves })
  }

  /** Gives back all that the mailbox holds beyond `reservation`. */
  settle(id: string, reservation: Reservation): Promise<Reservation> {
    return this.#call({ type: 'settle', id, reservation })
  }

  isSpaceShort(payer: string): Promise<boolean> {
    return this.#call({ type: 'short', payer })
  }

  totals(): Promise<Totals> {
    return this.#call({ type: 'totals' })
  }

  async #call<Result>(call: Call): Promise<Result> {
    const request = new Request('https://ledger.invalid/', {
      method: 'POST',
      body: JSON.stringify(call)
    })
    // A stub stays broken after a failure, so each call gets a new stub.
    const response = await this.#bindings.RELAY_LEDGER.getByName(this.#name).fetch(request)
    return (await response.json()) as Result
  }
}

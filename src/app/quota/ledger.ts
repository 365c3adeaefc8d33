/**
 * A write-behind cache of how many bytes each team or user (*account*) stores, for its quota. The
 * check of a write cannot wait for a read, so each server keeps all accounts in memory, and follows
 * the change feed of their stored rows. It counts its own writes at once, and saves the counts a
 * moment later.
 *
 * An account is stored as one value in the cluster, which this file calls its *row*. A row consists
 * of named *cells* (`stored.ts`). A cell is a last-write-wins pair of a version and a number of
 * bytes. An account's usage is the sum of these cells:
 *
 * - `count`: the entries, as the last *recount* has found them by a scan.
 * - `+VERSION/SERVER`: what one server has added since the recount of that version.
 * - `/USER`: the files of one user.
 *
 * Say that a recount has found 1,000 bytes. Ada then adds 200 through one server, and Ben 300
 * through another. Each server writes a cell of its own, so neither overwrites the other, and the
 * usage is 1,500. The next recount gives `count` a new version, and the two cells no longer count.
 *
 * Two more cells are not part of the usage: `bound` has the quota, and `history` has the bytes of
 * the history records. Pages do not read the row, but only a *summary* with the usage and the
 * quota.
 */
import { jitteredBackoffMs } from '../../dynamo/core/backoff.ts'
import type { Peer } from '../../store/api/peer.ts'
import { KeyedMutex } from '../../store/support/mutex.ts'
import { pause } from '../../store/support/pause.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { randomDigits } from '../model/ids.ts'
import type { Worker } from '../runtime/durable-queue.ts'
import { partsOfAccount, type AccountName } from './accounts.ts'
import {
  addedPrefix,
  bytesIn,
  entryBytesOf,
  fileBytesOf,
  isFilesCell,
  ledgerOf,
  merged,
  summaryId,
  summaryOf,
  versionOf,
  type Cell,
  type Row
} from './stored.ts'

/**
 * The delays before a save. A save costs two writes, the account's row and its summary, and most
 * edits change a count by too little to be worth those at once.
 */
const saveMs = { soon: 300, later: 30_000 }
/** A change is saved soon once it is this share of the usage, or of the distance to the quota. */
const significantShare = 1 / 64
const backoff = { firstMs: 500, longestMs: 30_000 }

export class Account {
  readonly name: AccountName
  /** The stored row, with this server's cells on top. */
  row: Row = {}
  /** The row as it was last read or written, or `undefined` if there is none. */
  stored: Row | undefined
  /** The cells that this server has set. */
  localCells: Row = {}
  /** What this server has added, and has not yet put into a cell. */
  pending = 0
  #entries = 0
  #files = 0

  constructor(name: AccountName) {
    this.name = name
  }

  get entryBytes(): number {
    return Math.max(this.#entries + this.pending, 0)
  }

  get bytes(): number {
    return this.entryBytes + this.#files
  }

  get historyBytes(): number {
    return bytesIn(this.row['history']) ?? 0
  }

  /** True once a recount has scanned the account's entries. */
  get isCounted(): boolean {
    return 'count' in this.row
  }

  /** Replaces the stored row and this server's cells, and computes their sums again. */
  setRows(stored: Row | undefined, localCells: Row): void {
    this.stored = stored
    this.localCells = localCells
    this.row = merged([stored ?? {}, localCells])
    this.#entries = entryBytesOf(this.row)
    this.#files = fileBytesOf(this.row)
  }

  set(name: string, bytes: number | null): void {
    this.setRows(this.stored, { ...this.localCells, [name]: cellAfter(this.row[name], bytes) })
  }
}

export class Ledger {
  /** Resolves when all rows are here, or the server has stopped. */
  readonly loaded: Promise<void>
  isLoaded = false
  readonly #peer: Peer
  readonly #worker: Worker
  readonly #onDoubt: (name: AccountName) => void
  readonly #serverId = randomDigits()
  readonly #accounts = new Map<AccountName, Account>()
  readonly #saveTimers = new Map<Account, { readonly delayMs: number; cancel(): void }>()
  readonly #writes = new KeyedMutex<AccountName>()

  /** `onDoubt` is called for an account whose count may have become wrong, and needs a recount. */
  constructor(peer: Peer, worker: Worker, onDoubt: (name: AccountName) => void) {
    this.#peer = peer
    this.#worker = worker
    this.#onDoubt = onDoubt
    const { promise, resolve } = Promise.withResolvers<void>()
    this.loaded = promise
    void this.#follow(resolve).then(resolve)
    worker.signal.addEventListener('abort', () => void this.saveAll())
  }

  get(name: AccountName): Account | undefined {
    return this.#accounts.get(name)
  }

  open(name: AccountName): Account {
    const account = this.#accounts.get(name) ?? new Account(name)
    this.#accounts.set(name, account)
    return account
  }

  /**
   * Adds bytes to an account. The nearer it is to `bytesMax`, the sooner it is saved, so that the
   * pages and the other servers hear of it.
   */
  add(account: Account, bytes: number, bytesMax: number): void {
    account.pending += bytes
    const significantBytes =
      Math.min(account.bytes, Math.abs(bytesMax - account.bytes)) * significantShare
    const isSignificant = Math.abs(account.pending) >= significantBytes
    if (bytes !== 0) this.#scheduleSave(account, isSignificant ? saveMs.soon : saveMs.later)
  }

  set(account: Account, cell: string, bytes: number | null): void {
    account.set(cell, bytes)
    this.#scheduleSave(account, saveMs.soon)
  }

  save(account: Account): Promise<void> {
    this.#cancelSave(account)
    return this.#writes
      .run(account.name, () => this.#write(account))
      .catch((error: unknown) => {
        this.#scheduleSave(account, saveMs.later)
        throw error
      })
  }

  /**
   * Saves every account that has a save scheduled. It never rejects, because the next recount
   * corrects a count that is lost.
   */
  async saveAll(): Promise<void> {
    const due = [...this.#saveTimers.keys()].map(account => this.save(account))
    await Promise.allSettled([...due, this.#writes.settled()])
  }

  drop(account: Account): Promise<void> {
    this.#cancelSave(account)
    this.#accounts.delete(account.name)
    return this.#writes.run(account.name, async () => {
      if (account.stored === undefined) return
      await this.#summaryOf(account)?.delete(summaryId, null, { force: true })
      await ledgerOf(this.#peer).delete(account.name, null, { force: true })
    })
  }

  /** Saves an account's row, and then its summary, which is what pages read. */
  async #write(account: Account): Promise<void> {
    if (this.#accounts.get(account.name) !== account) return
    const additionsCell = addedPrefix(account.row) + this.#serverId
    if (account.pending !== 0)
      account.set(additionsCell, (bytesIn(account.row[additionsCell]) ?? 0) + account.pending)
    account.pending = 0
    const { localCells, stored } = account
    let row = localCells
    await ledgerOf(this.#peer).update(
      account.name,
      old => (row = withoutObsoleteCells(merged([old ?? {}, localCells])))
    )
    // The feed may have brought a later row during the save, and does not bring it twice.
    if (account.stored !== stored)
      row = withoutObsoleteCells(merged([account.stored ?? {}, row, localCells]))
    // This server now forgets two kinds of its own cells:
    // - A `/USER` cell that has just been saved. Another server may later set it to 0, which drops
    //   it from the row. If this server still had its copy, its next save would bring the old count
    //   back. A cell that was set again during the save is a new object, and is kept.
    // - A `+VERSION/SERVER` cell of an earlier recount, which no longer counts.
    const remainingCells = Object.entries(account.localCells).filter(([name, cell]) =>
      isFilesCell(name) ? cell !== localCells[name] : !isOutdated(account.row, name)
    )
    this.#adopt(account, row, Object.fromEntries(remainingCells))
    const { bound } = row
    await this.#summaryOf(account)?.update(summaryId, old =>
      merged([
        old ?? {},
        { count: cellAfter(old?.['count'], account.bytes), ...(bound && { bound }) }
      ])
    )
  }

  /**
   * Takes over a stored row, which may have another server's new count. Say that Ada has just added
   * 200 bytes through this server. Nothing tells whether the other server's scan has seen them. If
   * it has, and they are not saved yet, they now count twice. If it has not, and they are saved in
   * a cell of the old count, they are lost. So this server has to recount.
   */
  #adopt(account: Account, row: Row, localCells: Row): void {
    const prefix = addedPrefix(account.row)
    const hasAdded = account.pending !== 0 || prefix + this.#serverId in account.row
    account.setRows(row, localCells)
    if (hasAdded && addedPrefix(account.row) !== prefix) this.#onDoubt(account.name)
  }

  #summaryOf({ name }: Account): ReturnType<typeof summaryOf> | undefined {
    const [kind, id] = partsOfAccount(name)
    return kind === 'team' || kind === 'user' ? summaryOf(this.#peer, kind, id) : undefined
  }

  #scheduleSave(account: Account, delayMs: number): void {
    const { signal, onError } = this.#worker
    const scheduledDelayMs = this.#saveTimers.get(account)?.delayMs ?? Infinity
    if (signal.aborted || scheduledDelayMs <= delayMs) return
    this.#cancelSave(account)
    const cancel = realEnvironment.schedule(delayMs, () => void this.save(account).catch(onError))
    this.#saveTimers.set(account, { delayMs, cancel })
  }

  #cancelSave(account: Account): void {
    this.#saveTimers.get(account)?.cancel()
    this.#saveTimers.delete(account)
  }

  async #follow(onLoaded: () => void): Promise<void> {
    const { signal, onError } = this.#worker
    for (let failures = 1; !signal.aborted; failures++)
      try {
        for await (const { changes, isCurrent } of ledgerOf(this.#peer).changes({ signal })) {
          for (const { id, value } of changes) this.#changed(id as AccountName, value)
          this.isLoaded ||= isCurrent
          if (isCurrent) onLoaded()
        }
        return
      } catch (error) {
        onError(error)
        await pause(realEnvironment, jitteredBackoffMs(realEnvironment, failures, backoff), signal)
      }
  }

  /**
   * Applies a row of the feed. A deleted row drops its account, unless a save is due or under way.
   */
  #changed(name: AccountName, row: Row | undefined): void {
    const account = row === undefined ? this.#accounts.get(name) : this.open(name)
    if (account === undefined) return
    if (row !== undefined) this.#adopt(account, row, account.localCells)
    else if (!this.#saveTimers.has(account) && this.#writes.pending(name) === 0)
      this.#accounts.delete(name)
  }
}

/**
 * Returns the next value of a cell, with a higher version than `old`. Versions are times and not
 * counters. So a cell that was dropped from its row, and is set again later, still wins over its
 * old values.
 */
function cellAfter(old: Cell | undefined, bytes: number | null): Cell {
  return [Math.max((versionOf(old) ?? 0) + 1, Math.floor(realEnvironment.wallMs())), bytes]
}

/** True for a cell of a server's additions (`+…`) that belongs to an earlier recount. */
const isOutdated = (row: Row, name: string): boolean =>
  name.startsWith('+') && !name.startsWith(addedPrefix(row))

function withoutObsoleteCells(row: Row): Row {
  const isEmpty = (name: string, [, bytes]: Cell): boolean => isFilesCell(name) && bytes === 0
  return Object.fromEntries(
    Object.entries(row).filter(([name, cell]) => !isOutdated(row, name) && !isEmpty(name, cell))
  )
}

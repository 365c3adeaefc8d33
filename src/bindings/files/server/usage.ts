/**
 * Bounds the bytes of each user. The storage is listed once a minute for a user, and an upload
 * counts from its beginning, so uploads that run together cannot pass the bound. But only stored
 * files refuse a new one: an upload that stands still is dropped when its room is needed.
 */
import { RecentMap } from '../../../core/containers/recent-map.ts'
import { StoreError } from '../../../core/errors.ts'
import { Refusal } from '../../http/failures.ts'
import { countedBytes, userOf } from '../reference.ts'
import { permitMs, type Announced, type FileStorage } from './file-storage.ts'

interface Unfinished {
  readonly bytes: number
  /** When its room may be taken. */
  readonly idleAt: number
}

const usersMax = 4096
const listingMs = 60_000

class Account {
  readonly unfinished = new Map<string, Unfinished>()
  /** Signed URLs of uploads that were cancelled. Nobody can revoke them. */
  revoked: Unfinished[] = []
  total = 0
  listing: Promise<void> | undefined
  listedAt = -Infinity
  listingTookMs = 0
  /** What has changed while a listing runs, which may have missed it. */
  readonly changes = new Map<string, number | undefined>()
  sizes = new Map<string, number>()

  set(path: string, bytes: number | undefined): void {
    const before = this.sizes.get(path)
    if (before !== undefined) this.total -= countedBytes(before)
    if (bytes !== undefined) this.total += countedBytes(bytes)
    if (bytes === undefined) this.sizes.delete(path)
    else this.sizes.set(path, bytes)
    if (this.listing !== undefined) this.changes.set(path, bytes)
    this.unfinished.delete(path)
  }
}

export class Usage {
  readonly #storage: FileStorage
  readonly #bytesMax: number
  #accounts = new RecentMap<string, Account>(usersMax)

  constructor(storage: FileStorage, bytesMax: number) {
    this.#storage = storage
    this.#bytesMax = bytesMax
  }

  /**
   * Throws `ERR_QUOTA` if the user has no room for the file, and `ERR_OVERLOADED` if other uploads
   * have that room for now. Without `holdMs` it only checks.
   */
  async reserve({ path, bytes }: Announced, holdMs?: number): Promise<void> {
    const user = userOf(path)
    const account = this.#accounts.get(user) ?? new Account()
    this.#accounts.set(user, account)
    const { unfinished } = account
    // A URL that was signed for more bytes is still valid.
    const needed = (): number => countedBytes(Math.max(bytes, unfinished.get(path)?.bytes ?? 0))
    const isFull = (): boolean => account.total + needed() > this.#bytesMax
    // Another server may have deleted a file. Refusals spend a tenth of the time on looking.
    const freshMs = isFull() ? 10 * account.listingTookMs : listingMs
    if (performance.now() - account.listedAt >= freshMs)
      await (account.listing ??= this.#list(user, account).finally(() => {
        account.listing = undefined
      }))
    for (;;) {
      if (isFull())
        throw new StoreError('ERR_QUOTA', `The files of a user may have ${this.#bytesMax} bytes.`)
      const others = [...unfinished].filter(([other]) => other !== path)
      account.revoked = account.revoked.filter(isActive)
      // Cancelling frees the room at once, until the URLs that are still valid could fill it twice.
      const revoked = Math.max(sumOf(account.revoked) - this.#bytesMax, 0)
      const held = sumOf(others.map(([, upload]) => upload)) + revoked
      if (account.total + needed() + held <= this.#bytesMax) break
      const [idle] = others.find(([, upload]) => !isActive(upload)) ?? []
      if (idle === undefined)
        throw new Refusal(429, 'ERR_OVERLOADED', "The user's other uploads take the room for now.")
      await this.#storage.extended?.abandon(idle)
      unfinished.delete(idle)
    }
    if (holdMs !== undefined)
      unfinished.set(path, { bytes: needed(), idleAt: performance.now() + holdMs })
  }

  /** The upload keeps its room for this long from now. */
  hold(path: string, holdMs: number): void {
    const { unfinished } = this.#accounts.get(userOf(path)) ?? {}
    const upload = unfinished?.get(path)
    if (upload !== undefined)
      unfinished?.set(path, { ...upload, idleAt: performance.now() + holdMs })
  }

  /** Without `bytes`, the file has as many as were reserved. */
  stored(path: string, bytes?: number): void {
    const account = this.#accounts.get(userOf(path))
    const size = bytes ?? account?.unfinished.get(path)?.bytes
    if (size !== undefined) account?.set(path, size)
  }

  /** The upload has ended without a file. */
  release(path: string): void {
    const account = this.#accounts.get(userOf(path))
    const upload = account?.unfinished.get(path)
    if (upload !== undefined && 'sign' in this.#storage.upload) account?.revoked.push(upload)
    account?.unfinished.delete(path)
  }

  deleted(path: string): void {
    this.release(path)
    this.#accounts.get(userOf(path))?.set(path, undefined)
  }

  /** Counts anew. */
  reset(): void {
    this.#accounts = new RecentMap(usersMax)
  }

  async #list(user: string, account: Account): Promise<void> {
    const [startedAt, { unfinished, changes }] = [performance.now(), account]
    changes.clear()
    // These are of another server, or of this one before its start.
    const holdMs = 'sign' in this.#storage.upload ? permitMs : listingMs
    for await (const { path, bytes, storedAt } of this.#storage.extended?.unfinished(user) ?? []) {
      const leftMs = Math.min(storedAt + holdMs - Date.now(), holdMs)
      if (!unfinished.has(path) && !changes.has(path))
        unfinished.set(path, { bytes, idleAt: startedAt + leftMs })
    }
    const sizes = await this.#storage.sizes(user)
    const later = [...changes]
    Object.assign(account, { sizes: new Map(), total: 0, listing: undefined })
    for (const [path, bytes] of [...sizes, ...later]) account.set(path, bytes)
    account.listedAt = performance.now()
    account.listingTookMs = account.listedAt - startedAt
  }
}

const isActive = ({ idleAt }: Unfinished): boolean => idleAt > performance.now()
const sumOf = (uploads: readonly Unfinished[]): number =>
  uploads.reduce((sum, { bytes }) => sum + countedBytes(bytes), 0)

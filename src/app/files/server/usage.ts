/**
 * The storage quota of each user's files. The storage is listed once a minute for a user, and an
 * upload reserves its bytes from its beginning, so concurrent uploads cannot exceed the quota. But
 * only stored files refuse a new one: a stalled upload is dropped when its space is needed.
 *
 * A file in a team that has a quota counts against that quota, and not against the user's.
 */
import { RecentMap } from '../../../dynamo/core/containers/recent-map.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { Refusal } from '../../http/failures.ts'
import { countedBytes, groupOf, nameOf, userOf } from '../reference.ts'
import { permitMs, type Announced, type FileStorage } from './file-storage.ts'

/** The bound of a team, which its entries and the files of all users share. */
export interface SharedBound {
  readonly name: string
  readonly bytesMax: number
  bytes(): number
  /** Notes a refusal, and returns its reason. */
  refuse(): string
}

/** The bytes of a user's files, by the names of their groups. */
type Groups = ReadonlyMap<string, number>

/** What the teams of an app know of groups. A user is the first segment of a path. */
export interface Spaces {
  /** Resolves when `boundOf` knows the group. */
  prepare(group: string): Promise<void>
  boundOf(group: string): SharedBound | undefined
  note(user: string, groups: Groups): void
  /** A file has come or gone, and the user's others are not listed. */
  doubt(user: string, group: string): void
  /** The bytes that she cannot delete, because she has left their team or lost her role there. */
  closedBytes(user: string, groups: Groups): Promise<number>
}

interface Unfinished {
  readonly bytes: number
  /** When its room may be taken. */
  readonly idleAt: number
}

type Uploading = readonly (readonly [path: string, upload: Unfinished])[]

const usersMax = 4096
const listingMs = 60_000
/** So many times her bound may a user have in past teams, or joining and leaving would have no end. */
const closedTimesMax = 3

const groupNameOf = (path: string): string => nameOf(groupOf(path)) ?? ''

class Account {
  readonly unfinished = new Map<string, Unfinished>()
  /** Signed URLs of uploads that were cancelled. Nobody can revoke them. */
  revoked: (readonly [path: string, upload: Unfinished])[] = []
  /** An emptied group stays until the next listing, so that its team hears of that. */
  groups = new Map<string, number>()
  listing: Promise<void> | undefined
  listedAt = -Infinity
  listingTookMs = 0
  /** What has changed while a listing runs, which may have missed it. */
  readonly changes = new Map<string, number | undefined>()
  sizes = new Map<string, number>()

  set(path: string, bytes: number | undefined): void {
    const before = this.sizes.get(path)
    const [less, more] = [before, bytes].map(each => (each === undefined ? 0 : countedBytes(each)))
    const added = (more ?? 0) - (less ?? 0)
    const group = groupNameOf(path)
    if (added !== 0) this.groups.set(group, (this.groups.get(group) ?? 0) + added)
    if (bytes === undefined) this.sizes.delete(path)
    else this.sizes.set(path, bytes)
    if (this.listing !== undefined) this.changes.set(path, bytes)
    this.unfinished.delete(path)
  }
}

export class Usage {
  spaces: Spaces | undefined
  readonly #storage: FileStorage
  readonly #bytesMax: number
  #accounts = new RecentMap<string, Account>(usersMax)

  constructor(storage: FileStorage, bytesMax: number) {
    this.#storage = storage
    this.#bytesMax = bytesMax
  }

  /**
   * Throws `ERR_QUOTA` if the user or the team has no room for the file, and `ERR_OVERLOADED` if other uploads
   * have that room for now. Without `holdMs` it only checks.
   */
  async reserve({ path, bytes }: Announced, holdMs?: number): Promise<void> {
    const user = userOf(path)
    const group = groupNameOf(path)
    await this.spaces?.prepare(group)
    const account = this.#open(user)
    const shared = this.spaces?.boundOf(group)
    const bytesMax = shared?.bytesMax ?? this.#bytesMax
    const sharesBound = ([other]: readonly [string, Unfinished]): boolean =>
      this.spaces?.boundOf(groupNameOf(other))?.name === shared?.name
    let closed = 0
    const used = (): number => shared?.bytes() ?? sumOfGroups(this.#ownGroups(account)) - closed
    const { unfinished } = account
    // A URL that was signed for more bytes is still valid.
    const needed = (): number => countedBytes(Math.max(bytes, unfinished.get(path)?.bytes ?? 0))
    const isFull = (): boolean => used() + needed() > bytesMax
    // Another server may have deleted a file. Refusals spend a tenth of the time on looking.
    const freshMs = isFull() ? 10 * account.listingTookMs : listingMs
    if (performance.now() - account.listedAt >= freshMs) await this.#listed(user, account)
    this.spaces?.note(user, account.groups)
    if (shared === undefined && isFull()) closed = await this.#closedBytes(user, account)
    for (;;) {
      if (isFull())
        throw new StoreError(
          'ERR_QUOTA',
          shared?.refuse() ?? `The files of a user may have ${bytesMax} bytes.`
        )
      const others = [...unfinished].filter(upload => upload[0] !== path && sharesBound(upload))
      account.revoked = account.revoked.filter(([, upload]) => isActive(upload))
      // Cancelling frees the room at once, until the URLs that are still valid could fill it twice.
      const revoked = Math.max(sumOf(account.revoked.filter(sharesBound)) - bytesMax, 0)
      const ofTeam = shared === undefined ? [] : this.#activeBeside(account).filter(sharesBound)
      if (used() + needed() + sumOf(others) + sumOf(ofTeam) + revoked <= bytesMax) break
      const [idle] = others.find(([, upload]) => !isActive(upload)) ?? []
      if (idle === undefined)
        throw new Refusal(429, 'ERR_OVERLOADED', 'Other uploads take the room for now.')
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
    this.#tell(path)
  }

  /** The upload has ended without a file. */
  release(path: string): void {
    const account = this.#accounts.get(userOf(path))
    const upload = account?.unfinished.get(path)
    if (upload !== undefined && 'sign' in this.#storage.upload)
      account?.revoked.push([path, upload])
    account?.unfinished.delete(path)
  }

  deleted(path: string): void {
    this.release(path)
    this.#accounts.get(userOf(path))?.set(path, undefined)
    this.#tell(path)
  }

  /** Counts anew. */
  reset(): void {
    this.#accounts = new RecentMap(usersMax)
  }

  /** Lists the storage. */
  async groupsOf(user: string): Promise<Groups> {
    const account = this.#open(user)
    await this.#listed(user, account)
    return account.groups
  }

  #open(user: string): Account {
    const account = this.#accounts.get(user) ?? new Account()
    this.#accounts.set(user, account)
    return account
  }

  /** Those that count against the user's own bound. */
  #ownGroups({ groups }: Account): Groups {
    return new Map([...groups].filter(([group]) => this.spaces?.boundOf(group) === undefined))
  }

  async #closedBytes(user: string, account: Account): Promise<number> {
    const all = (await this.spaces?.closedBytes(user, this.#ownGroups(account))) ?? 0
    return Math.min(all, closedTimesMax * this.#bytesMax)
  }

  /** The uploads of other users that are under way. */
  #activeBeside(account: Account): Uploading {
    return [...this.#accounts.entries()].flatMap(([, other]) =>
      other === account ? [] : [...other.unfinished].filter(([, upload]) => isActive(upload))
    )
  }

  #tell(path: string): void {
    const user = userOf(path)
    const account = this.#accounts.get(user)
    if (account === undefined || performance.now() - account.listedAt > listingMs)
      this.spaces?.doubt(user, groupNameOf(path))
    if (account !== undefined && account.listedAt > -Infinity)
      this.spaces?.note(user, account.groups)
  }

  #listed(user: string, account: Account): Promise<void> {
    return (account.listing ??= this.#list(user, account).finally(() => {
      account.listing = undefined
    }))
  }

  async #list(user: string, account: Account): Promise<void> {
    const startedAt = performance.now()
    const { unfinished, changes } = account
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
    Object.assign(account, { sizes: new Map(), groups: new Map(), listing: undefined })
    for (const [path, bytes] of [...sizes, ...later]) account.set(path, bytes)
    account.listedAt = performance.now()
    account.listingTookMs = account.listedAt - startedAt
  }
}

const isActive = ({ idleAt }: Unfinished): boolean => idleAt > performance.now()
const sumOf = (uploads: Uploading): number =>
  uploads.reduce((sum, [, { bytes }]) => sum + countedBytes(bytes), 0)
const sumOfGroups = (groups: Groups): number =>
  [...groups.values()].reduce((sum, bytes) => sum + bytes, 0)

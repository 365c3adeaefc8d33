/**
 * The storage quota of each user's files. To learn a user's usage, the server lists her stored
 * files, and reuses that *listing* for a minute. An upload reserves its bytes when it begins, so
 * concurrent uploads cannot exceed the quota.
 *
 * A new upload gets `ERR_QUOTA` only if the stored files leave no space for it. If it is only the
 * reservations of other uploads that leave none, the user's own *stalled* uploads are dropped,
 * which are those whose reservation has expired. If that is not enough, the new upload is told to
 * try again later.
 *
 * Each file belongs to a list, such as a team's, which is called its *group*. If that team has a
 * quota, the file counts against the team's quota, and not against the user's. A tiny file counts
 * as a minimum size (`countedBytes`), so a quota also limits the number of files.
 *
 * A file in the *trash* is deleted but still stored, and does not count. Ada could then store any
 * amount by uploading and deleting. So only one quota's worth of her files there is exempt.
 */
import { RecentMap } from '../../../dynamo/core/containers/recent-map.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { HttpError } from '../../http/failures.ts'
import { countedBytes, groupOf, nameOf, userOf } from '../../../files/reference.ts'
import { signedUrlMs } from '../../../adapters/buckets/s3-keys.ts'
import type { AnnouncedFile, FileStorage } from './file-storage.ts'

/** The quota of a team, which its entries and the files of all users share. */
export interface TeamQuota {
  readonly name: string
  readonly bytesMax: number
  bytes(): number
  /** Records a refusal, and returns its reason. */
  refuse(): string
}

/** The bytes of a user's files, by the names of their groups. */
type Groups = ReadonlyMap<string, number>

/**
 * The calls to the app's teams, which know the quota that each group counts against. A `user` is
 * named as in the first segment of her files' paths.
 */
export interface TeamQuotas {
  /** Resolves when `quotaOfGroup` knows the group. */
  prepare(group: string): Promise<void>
  quotaOfGroup(group: string): TeamQuota | undefined
  recordUsage(user: string, groups: Groups): void
  /**
   * Asks for a recount: a file has come or gone, and no current listing of the user's other files
   * is at hand.
   */
  invalidate(user: string, group: string): void
  /**
   * The bytes that the user cannot delete, because she has left their team or lost her role there.
   */
  inaccessibleBytes(user: string, groups: Groups): Promise<number>
}

/** Keeps deleted and dropped files for a while (`../../erasure/file-trash.ts`). */
export interface Trash {
  takes(path: string): boolean
  add(path: string): Promise<void>
  /** Takes a file that an entry of `list` has dropped on a device. Resolves to false if it stays. */
  addDropped(path: string, list: string): Promise<boolean>
  /** The files of a user, who is named as in the first segment of their paths. */
  pathsOf(user: string): Promise<readonly string[]>
  /** Deletes the user's files that no entry refers to, without waiting any longer. */
  empty(user: string): Promise<void>
}

interface Reservation {
  readonly bytes: number
  /** By `performance.now()`. From then on, the upload is dropped if its space is needed. */
  readonly expiresAt: number
}

type Reservations = readonly (readonly [path: string, upload: Reservation])[]

const usersMax = 4096
const listingMs = 60_000
/**
 * The files that a user can no longer delete, as in a team that she has left, do not count against
 * her quota, up to this multiple of it. Without a limit, she could store any amount by joining and
 * leaving teams.
 */
const inaccessibleFactorMax = 3

const groupNameOf = (path: string): string => nameOf(groupOf(path)) ?? ''

class UserUsage {
  /** The reservations of the uploads that have begun, by path. */
  readonly unfinished = new Map<string, Reservation>()
  /**
   * Cancelled uploads that got a signed URL, with which a browser writes straight to S3. Such a URL
   * cannot be revoked, so the file may still arrive until the URL expires.
   */
  cancelled: (readonly [path: string, upload: Reservation])[] = []
  /**
   * The user's bytes in each group. An emptied group stays with 0 until the next listing, so that
   * its team's quota is told of the 0.
   */
  groups = new Map<string, number>()
  listing: Promise<void> | undefined
  listedAt = -Infinity
  listingTookMs = 0
  /** What has changed while a listing runs, which may have missed it. */
  readonly changes = new Map<string, number | undefined>()
  /** The files that have gone into the trash while a listing runs. */
  readonly trashedMeanwhile = new Set<string>()
  /** The bytes of each stored file, by path. */
  sizes = new Map<string, number>()
  /** The exempt bytes in the trash, by the name of their team's quota, or `undefined` for her own. */
  readonly exemptBytes = new Map<string | undefined, number>()

  /** Records the size of a stored file, or with `undefined` that the file is gone. */
  set(path: string, bytes: number | undefined): void {
    const before = this.sizes.get(path)
    const countedBefore = before === undefined ? 0 : countedBytes(before)
    const countedAfter = bytes === undefined ? 0 : countedBytes(bytes)
    const added = countedAfter - countedBefore
    const group = groupNameOf(path)
    if (added !== 0) this.groups.set(group, (this.groups.get(group) ?? 0) + added)
    if (bytes === undefined) this.sizes.delete(path)
    else this.sizes.set(path, bytes)
    if (this.listing !== undefined) this.changes.set(path, bytes)
    this.unfinished.delete(path)
  }
}

export class Usage {
  teamQuotas: TeamQuotas | undefined
  trash: Trash | undefined
  readonly #storage: FileStorage
  readonly #bytesMax: number
  #users = new RecentMap<string, UserUsage>(usersMax)

  constructor(storage: FileStorage, bytesMax: number) {
    this.#storage = storage
    this.#bytesMax = bytesMax
  }

  /**
   * Throws `ERR_QUOTA` if the user or the team has no space for the file, and `ERR_OVERLOADED` if
   * other uploads have reserved that space for now. Without `reservationMs` it only checks.
   */
  async reserve({ path, bytes }: AnnouncedFile, reservationMs?: number): Promise<void> {
    const user = userOf(path)
    const group = groupNameOf(path)
    await this.teamQuotas?.prepare(group)
    const usage = this.#open(user)
    const { unfinished } = usage
    const teamQuota = this.teamQuotas?.quotaOfGroup(group)
    const bytesMax = teamQuota?.bytesMax ?? this.#bytesMax

    // These are functions, because other requests change the usage during each `await` below.
    let inaccessibleBytes = 0
    const storedBytes = (): number =>
      teamQuota?.bytes() ?? sumOfGroups(this.#ownGroups(usage)) - inaccessibleBytes
    // If this path was announced before with more bytes, the upload URL that was signed then still
    // works. So the larger size counts.
    const neededBytes = (): number =>
      countedBytes(Math.max(bytes, unfinished.get(path)?.bytes ?? 0))
    const isFull = (): boolean => storedBytes() + neededBytes() > bytesMax

    // Another server may have deleted a file, so the storage is listed again before a refusal. A
    // listing is reused for ten times as long as it took, so a user who keeps trying cannot keep
    // the server listing.
    const listingAgeMsMax = isFull() ? 10 * usage.listingTookMs : listingMs
    const mayFreeSpace = usage.listing !== undefined && usage.trashedMeanwhile.size > 0
    if (mayFreeSpace || performance.now() - usage.listedAt >= listingAgeMsMax)
      await this.#refreshListing(user, usage)
    this.teamQuotas?.recordUsage(user, usage.groups)
    if (teamQuota === undefined && isFull())
      inaccessibleBytes = await this.#inaccessibleBytes(user, usage)

    // Each round drops one stalled upload, until the file fits beside the remaining reservations.
    for (;;) {
      if (isFull())
        throw new StoreError(
          'ERR_QUOTA',
          teamQuota?.refuse() ?? `The files of a user may have ${bytesMax} bytes.`
        )
      const { reserved, stalledPath } = this.#competingUploads(path, usage, teamQuota, bytesMax)
      if (storedBytes() + neededBytes() + reserved <= bytesMax) break
      if (stalledPath === undefined)
        throw new HttpError(429, 'ERR_OVERLOADED', 'Other uploads take the room for now.')
      await this.#storage.extended?.abandon(stalledPath)
      unfinished.delete(stalledPath)
    }
    if (reservationMs !== undefined)
      unfinished.set(path, { bytes: neededBytes(), expiresAt: performance.now() + reservationMs })
  }

  /**
   * Returns the bytes that other uploads have reserved in the quota of the file at `path`, and one
   * of the user's own uploads there that has stalled, and so can be dropped.
   */
  #competingUploads(
    path: string,
    usage: UserUsage,
    teamQuota: TeamQuota | undefined,
    bytesMax: number
  ): { readonly reserved: number; readonly stalledPath: string | undefined } {
    const sharesQuota = ([other]: readonly [string, Reservation]): boolean =>
      this.teamQuotas?.quotaOfGroup(groupNameOf(other))?.name === teamQuota?.name
    const ofUser = [...usage.unfinished].filter(upload => upload[0] !== path && sharesQuota(upload))
    usage.cancelled = usage.cancelled.filter(([, upload]) => isActive(upload))
    // A cancelled upload's signed URL can still be used, so its bytes may yet arrive. If they all
    // stayed reserved, cancelling would free no space. If none did, Ada could collect URLs by
    // beginning and cancelling uploads, and then store any amount. So up to one quota of such bytes
    // is ignored, and only the excess counts as reserved.
    const cancelled = Math.max(reservedBytes(usage.cancelled.filter(sharesQuota)) - bytesMax, 0)
    const ofTeam = teamQuota === undefined ? [] : this.#uploadsOfOthers(usage).filter(sharesQuota)
    const [stalledPath] = ofUser.find(([, upload]) => !isActive(upload)) ?? []
    return { reserved: reservedBytes(ofUser) + reservedBytes(ofTeam) + cancelled, stalledPath }
  }

  /** The upload keeps its reservation for this long from now. */
  setExpiry(path: string, reservationMs: number): void {
    const { unfinished } = this.#users.get(userOf(path)) ?? {}
    const upload = unfinished?.get(path)
    if (upload !== undefined)
      unfinished?.set(path, { ...upload, expiresAt: performance.now() + reservationMs })
  }

  /** Without `bytes`, the file has as many as were reserved. */
  stored(path: string, bytes?: number): void {
    const usage = this.#users.get(userOf(path))
    const size = bytes ?? usage?.unfinished.get(path)?.bytes
    if (size !== undefined) usage?.set(path, size)
    this.#notifyTeam(path)
  }

  /**
   * Call when an upload has ended without a file. A storage with `sign` has given out a signed URL
   * for it, so the upload is remembered as cancelled.
   */
  release(path: string): void {
    const usage = this.#users.get(userOf(path))
    const upload = usage?.unfinished.get(path)
    if (upload !== undefined && 'sign' in this.#storage.upload)
      usage?.cancelled.push([path, upload])
    usage?.unfinished.delete(path)
  }

  deleted(path: string): void {
    this.release(path)
    this.#users.get(userOf(path))?.set(path, undefined)
    this.#notifyTeam(path)
  }

  trashed(path: string): void {
    const usage = this.#users.get(userOf(path))
    // A listing that runs decides anew which files are exempt. If it took this one for gone, it would
    // exempt a whole quota besides.
    if (usage?.listing !== undefined) usage.trashedMeanwhile.add(path)
    else if (usage !== undefined) this.#exempt(usage, path)
    this.#notifyTeam(path)
  }

  /** Stops counting a file in the trash, unless a whole quota of such files is exempt already. */
  #exempt(usage: UserUsage, path: string): void {
    const bytes = usage.sizes.get(path)
    if (bytes === undefined) return
    const quota = this.teamQuotas?.quotaOfGroup(groupNameOf(path))
    const exemptBytes = (usage.exemptBytes.get(quota?.name) ?? 0) + countedBytes(bytes)
    if (exemptBytes > (quota?.bytesMax ?? this.#bytesMax)) return
    usage.exemptBytes.set(quota?.name, exemptBytes)
    usage.set(path, undefined)
  }

  /** Drops the cached usage, so that the storage is listed again. */
  reset(): void {
    this.#users = new RecentMap(usersMax)
  }

  /** Lists the user's files anew, and resolves to their bytes by group. */
  async groupsOf(user: string): Promise<Groups> {
    const usage = this.#open(user)
    await this.#refreshListing(user, usage)
    return usage.groups
  }

  #open(user: string): UserUsage {
    const usage = this.#users.get(user) ?? new UserUsage()
    this.#users.set(user, usage)
    return usage
  }

  /** The groups that count against the user's own quota. */
  #ownGroups({ groups }: UserUsage): Groups {
    return new Map(
      [...groups].filter(([group]) => this.teamQuotas?.quotaOfGroup(group) === undefined)
    )
  }

  async #inaccessibleBytes(user: string, usage: UserUsage): Promise<number> {
    const all = (await this.teamQuotas?.inaccessibleBytes(user, this.#ownGroups(usage))) ?? 0
    return Math.min(all, inaccessibleFactorMax * this.#bytesMax)
  }

  /** The uploads of other users that are under way. */
  #uploadsOfOthers(usage: UserUsage): Reservations {
    return [...this.#users.entries()].flatMap(([, other]) =>
      other === usage ? [] : [...other.unfinished].filter(([, upload]) => isActive(upload))
    )
  }

  /**
   * Tells the teams' quotas that a file has come or gone. They get the user's sums if her files
   * were ever listed, and are asked to recount if that listing is missing or old.
   */
  #notifyTeam(path: string): void {
    const user = userOf(path)
    const usage = this.#users.get(user)
    if (usage === undefined || performance.now() - usage.listedAt > listingMs)
      this.teamQuotas?.invalidate(user, groupNameOf(path))
    if (usage !== undefined && usage.listedAt > -Infinity)
      this.teamQuotas?.recordUsage(user, usage.groups)
  }

  /** Lists the user's files, or joins the listing that is under way. */
  #refreshListing(user: string, usage: UserUsage): Promise<void> {
    return (usage.listing ??= this.#list(user, usage).finally(() => {
      usage.listing = undefined
    }))
  }

  async #list(user: string, usage: UserUsage): Promise<void> {
    const startedAt = performance.now()
    const { unfinished, changes } = usage
    changes.clear()
    // The storage may have uploads that began at another server, or here before a restart.
    const reservationMs = 'sign' in this.#storage.upload ? signedUrlMs : listingMs
    for await (const { path, bytes, storedAt } of this.#storage.extended?.unfinished(user) ?? []) {
      const leftMs = Math.min(storedAt + reservationMs - Date.now(), reservationMs)
      if (!unfinished.has(path) && !changes.has(path))
        unfinished.set(path, { bytes, expiresAt: startedAt + leftMs })
    }
    const sizes = await this.#storage.sizes(user)
    // While the trash cannot be read, its files count, so that uploads go on during an outage.
    const trashed = sizes.size === 0 ? [] : await this.trash?.pathsOf(user).catch(() => [])
    const changesMeanwhile = [...changes]
    // The usage is rebuilt from the listing, and then from the changes that it may have missed.
    Object.assign(usage, { sizes: new Map(), groups: new Map(), listing: undefined })
    for (const [path, bytes] of [...sizes, ...changesMeanwhile]) usage.set(path, bytes)
    usage.exemptBytes.clear()
    for (const path of [...(trashed ?? []), ...usage.trashedMeanwhile]) this.#exempt(usage, path)
    usage.trashedMeanwhile.clear()
    usage.listedAt = performance.now()
    usage.listingTookMs = usage.listedAt - startedAt
  }
}

const isActive = ({ expiresAt }: Reservation): boolean => expiresAt > performance.now()
const reservedBytes = (uploads: Reservations): number =>
  uploads.reduce((sum, [, { bytes }]) => sum + countedBytes(bytes), 0)
const sumOfGroups = (groups: Groups): number =>
  [...groups.values()].reduce((sum, bytes) => sum + bytes, 0)

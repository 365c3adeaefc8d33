/**
 * The quotas of the files at a relay. An *album* holds one group's files. It *lists* the files that
 * members can download. Some of those are *borrowed*, which means that another album stores their
 * bytes, as after the group has got a new link. Some are *marked*: the members' last *statement*,
 * their list of the needed files, has left them out, and they are deleted after a grace period.
 *
 * There are three quotas. An album's own quota counts the files that it lists, wherever their bytes
 * are. The whole relay has a quota too, and so has each IP address. These two count the bytes on
 * the disk, so a borrowed file costs them almost nothing. The address that is charged for an album
 * is that album's *payer*.
 *
 * A file's name includes its size. An album's *record* lists its files (`record.ts`), and a
 * `Shortage` names the quota that refuses a request.
 */
import { Counts } from '../../dynamo/core/containers/counts.ts'
import { bytesOfName, neededFilesMax } from '../../relay-formats/album.ts'
import { everybody, countsToward, effectiveLimit } from '../limits/payers.ts'
import type { FileLimits } from './limits.ts'
import { isListed, isUnmarked, type AlbumRecord } from './record.ts'
import type { Shortage } from './refusal.ts'

/** A smaller file counts as this large, so that the quotas also limit the number of objects. */
const fileBytesMin = 16 * 1024
/** An estimate of the bytes of an album's record: a fixed part, and a part for each entry. */
const overheadBytes = { album: 4096, entry: 128 } as const

export const countedBytesOf = (name: string): number => Math.max(bytesOfName(name), fileBytesMin)

const sumOf = (names: readonly string[]): number =>
  names.reduce((sum, name) => sum + countedBytesOf(name), 0)

/**
 * The number and size of three sets of an album's files. `own` are those whose bytes this album
 * stores itself. Only they have a `stamp`, the id under which those bytes lie in the bucket.
 * `listed` are those that members can download, and `unmarked` are the listed files that are not
 * waiting to be deleted.
 */
type Totals = Record<'own' | 'listed' | 'unmarked', { files: number; bytes: number }>

/**
 * A cache, because one upload asks for the totals many times. A record's map of files is immutable,
 * so its totals cannot become stale.
 */
const knownTotals = new WeakMap<AlbumRecord['files'], Totals>()

function totalsOf({ files }: AlbumRecord): Totals {
  const known = knownTotals.get(files)
  if (known !== undefined) return known
  const none = { files: 0, bytes: 0 }
  const totals = { own: { ...none }, listed: { ...none }, unmarked: { ...none } }
  const add = (total: typeof none, bytes: number): void => {
    total.files += 1
    total.bytes += bytes
  }
  for (const [name, file] of files) {
    const bytes = countedBytesOf(name)
    if (file.stamp !== undefined) add(totals.own, bytes)
    if (isListed(file)) add(totals.listed, bytes)
    if (isUnmarked(file)) add(totals.unmarked, bytes)
  }
  knownTotals.set(files, totals)
  return totals
}

/**
 * The bytes that an album's payer pays for. An upload counts in full from its first part, so that
 * it is not refused halfway.
 */
export function storedBytesOf(record: AlbumRecord): number {
  const { files, uploads, borrowers, statement } = record
  const entries = files.size + uploads.size + borrowers.size
  const recordBytes = overheadBytes.album + entries * overheadBytes.entry + (statement?.bytes ?? 0)
  return totalsOf(record).own.bytes + sumOf([...uploads.keys()]) + recordBytes
}

export interface FreeQuota {
  readonly files: number
  readonly bytes: number
}

/**
 * Returns how much more the album may list. The quota itself applies to the unmarked files, so that
 * deleting a file makes room at once. But marked files stay until their grace period ends, so they
 * need a limit too: the marked and the unmarked files together may take twice the quota.
 */
export function freeQuotaWithMarked(limits: FileLimits, record: AlbumRecord): FreeQuota {
  const { listed } = totalsOf(record)
  return {
    files: 2 * neededFilesMax - listed.files - record.uploads.size,
    bytes: 2 * limits.albumBytesMax - listed.bytes - sumOf([...record.uploads.keys()])
  }
}

/** Returns the quota of the album itself that refuses one more file, if there is any. */
export function albumShortage(
  limits: FileLimits,
  record: AlbumRecord,
  name: string
): Shortage | undefined {
  if (bytesOfName(name) > limits.fileBytesMax)
    return {
      reason: 'fileBytesMax',
      message: `The relay takes files of up to ${sizeText(limits.fileBytesMax)}. Choose a smaller one, or ask its operator to raise fileBytesMax.`
    }
  const full = (message: string): Shortage => ({ reason: 'albumBytesMax', message })
  const { unmarked } = totalsOf(record)
  const incomingNames = [...record.uploads.keys(), name]
  if (unmarked.files + incomingNames.length > neededFilesMax)
    return full(
      `A group can have ${neededFilesMax} files at the relay. Delete some, and empty the bin if the app has one.`
    )
  if (unmarked.bytes + sumOf(incomingNames) > limits.albumBytesMax)
    return full(
      `The group's files have filled their ${sizeText(limits.albumBytesMax)} at the relay. Delete some, and empty the bin if the app has one. Or ask its operator to raise albumBytesMax.`
    )
  const free = freeQuotaWithMarked(limits, record)
  if (free.files > 0 && free.bytes >= countedBytesOf(name)) return undefined
  return full(
    `The relay keeps the group's deleted files for ${limits.graceDays} days, and has no room for more until then. Its operator can raise albumBytesMax.`
  )
}

/** An album's size, and the address that pays for it (`limits/payers.ts`). */
export interface Usage {
  readonly payer: string
  readonly bytes: number
}

/** A request to let an album grow. */
export interface Growth {
  readonly id: string
  /** The album's whole size after the change. */
  readonly bytes: number
  /** The payer that stands for the writer's address. */
  readonly writer: string
  /**
   * True if the change may exceed the quotas by a small margin, the *reserve*. A new statement may
   * do so. A statement takes space itself, but a group at a full relay must be able to send one,
   * since that is how it deletes or moves files.
   */
  readonly usesReserve: boolean
}

/**
 * A ledger knows the size of all albums, and applies the quotas of each address and of the relay.
 * Before an album grows, it calls `reserve` to book the bytes. After it has shrunk, it reports its
 * new size with `settle`.
 */
export interface FileLedger {
  /** Resolves to what `reserve` would answer, without reserving anything. */
  offer(growth: Growth): Promise<Usage | Shortage>
  reserve(growth: Growth): Promise<Usage | Shortage>
  settle(id: string, usage: Usage): Promise<unknown>
}

/**
 * Decides whether an album may grow, and who pays for it. `held` is the album's present usage.
 * `totalOf` returns the bytes of a payer or of `everybody`, including this album's bytes.
 */
export function offerFor(
  limits: FileLimits,
  held: Usage | undefined,
  totalOf: (payer: string) => number,
  { bytes, writer, usesReserve }: Growth
): Usage | Shortage {
  const fits = (payer: string, bytesMax: number): boolean => {
    const ownBytes = held !== undefined && countsToward(payer, held.payer) ? held.bytes : 0
    return totalOf(payer) - ownBytes + bytes <= effectiveLimit(bytesMax, usesReserve)
  }
  if (!fits(everybody, limits.storedBytesMax))
    return {
      reason: 'storedBytesMax',
      message: `The relay has filled its ${sizeText(limits.storedBytesMax)} for files. Its operator can raise storedBytesMax of the files.`
    }
  // An album keeps its payer while that address has space. But other users behind the same NAT can
  // use up the payer's quota. The album then moves to the address of the present writer.
  const candidates = [held?.payer ?? writer, writer]
  const payer = candidates.find(candidate => fits(candidate, limits.addressStoredBytesMax))
  if (payer !== undefined) return { payer, bytes }
  return {
    reason: 'addressStoredBytesMax',
    message: `The files from this network have filled their ${sizeText(limits.addressStoredBytesMax)} at the relay. Its operator can raise addressStoredBytesMax of the files.`
  }
}

/** The ledger of a relay that has all its albums in one process. */
export class LocalLedger implements FileLedger {
  readonly #limits: FileLimits
  readonly #usages = new Map<string, Usage>()
  readonly #bytesByPayer = new Counts<string>()

  constructor(limits: FileLimits) {
    this.#limits = limits
  }

  get counts(): { readonly albums: number; readonly storedBytes: number } {
    return { albums: this.#usages.size, storedBytes: this.#bytesByPayer.get(everybody) ?? 0 }
  }

  async offer(growth: Growth): Promise<Usage | Shortage> {
    return this.#offer(growth)
  }

  async reserve(growth: Growth): Promise<Usage | Shortage> {
    const offer = this.#offer(growth)
    if (!('reason' in offer)) await this.settle(growth.id, offer)
    return offer
  }

  async settle(id: string, usage: Usage): Promise<void> {
    const held = this.#usages.get(id)
    if (held !== undefined) this.#add(held.payer, -held.bytes)
    this.#add(usage.payer, usage.bytes)
    if (usage.bytes === 0) this.#usages.delete(id)
    else this.#usages.set(id, usage)
  }

  #offer(growth: Growth): Usage | Shortage {
    const totalOf = (payer: string): number => this.#bytesByPayer.get(payer) ?? 0
    return offerFor(this.#limits, this.#usages.get(growth.id), totalOf, growth)
  }

  #add(payer: string, bytes: number): void {
    for (const each of [payer, everybody]) this.#bytesByPayer.add(each, bytes)
  }
}

function sizeText(bytes: number): string {
  const units = ['bytes', 'KiB', 'MiB', 'GiB']
  const power = Math.min(Math.floor(Math.log2(bytes) / 10), units.length - 1)
  return `${Number((bytes / 1024 ** power).toFixed(1))} ${units[power]}`
}

/**
 * Tells which values of a codec are copies of one entry (`README.md`). Ada and Ben may have moved a
 * card to two lists, or Ada may have moved it on, and then given its id to another card. The values
 * are opaque, so only the request ids of writes can tell these cases apart. There are two facts:
 *
 * - A stored write lists the writes that it has superseded, the latest first. They belong to its
 *   entry, up to the tombstone of a move: what comes after that is the entry that has left the key.
 * - A forwarding address names the writes of each move, at its source and at its destination
 *   (`dynamo/core/codec-moves.ts`).
 *
 * A union-find over those writes gives the entries. A *site* is a key that was read.
 */
import { groupedBy } from '../../support/grouped-by.ts'
import { codecMovesIn, type CodecMove } from '../../../dynamo/core/codec-moves.ts'
import { writerOf, type RequestId } from '../../../dynamo/core/identifiers.ts'
import { latestWritesMin, supersededWritesMax } from '../../../dynamo/core/limits.ts'
import { codecMoveMissedBy, type EntryPath } from '../../../dynamo/core/move-traces.ts'
import { isAboutExpiry } from '../../../dynamo/core/versions/overdue.ts'
import type { Sibling } from '../../../dynamo/core/versions/record.ts'
import { isSeries } from '../../../dynamo/core/versions/series.ts'
import type { CodecCollectionOptions } from '../../api/collections.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import type { Site } from './repair.ts'

export interface CodecSite extends Site<CodecCollectionOptions<unknown>> {
  /** The siblings of the key's forwarding address. */
  readonly address: readonly SiblingInfo[]
}

/** The values that one entry has at one key. */
export interface Copy {
  readonly site: CodecSite
  readonly values: readonly SiblingInfo[]
}

interface Move extends CodecMove {
  readonly from: EntryPath
}

/** A request id is unique only within its key. */
const nameOf = (path: EntryPath, request: string): string => JSON.stringify([...path, request])
const isSamePath = (a: EntryPath, b: EntryPath): boolean => a[0] === b[0] && a[1] === b[1]
const isRepair = ({ joins }: Move): boolean => joins !== undefined

export class CodecEntries {
  readonly #sites: readonly CodecSite[]
  readonly #hasServersTime: boolean
  readonly #moves: readonly Move[]
  readonly #parents = new Map<string, string>()

  /** `hasServersTime` says that the movers have dated their addresses by the servers' clocks. */
  constructor(sites: readonly CodecSite[], hasServersTime: boolean) {
    this.#sites = sites
    this.#hasServersTime = hasServersTime
    // A move whose source still has the value is under way, or was refused.
    this.#moves = sites.flatMap(({ path, address, siblings }) =>
      codecMovesIn(address)
        .filter(({ took }) => siblings.every(({ requestId }) => !took.includes(requestId)))
        .map(move => ({ ...move, from: path }))
    )
    for (const { from, to, took, tombstone, put, joins } of this.#moves)
      this.#unite([
        ...[tombstone, ...took].map(request => nameOf(from, request)),
        ...[put, joins].flatMap(request => (request === undefined ? [] : nameOf(to, request)))
      ])
    for (const site of sites) for (const sibling of site.stored) this.#addPast(site, sibling)
  }

  /** Returns the copies of each entry. The first copy is the one that is to stay. */
  all(): readonly (readonly Copy[])[] {
    return [...this.#copiesByEntry().values()]
  }

  /** The copies of the entry to which this write belongs, in the order of {@link all}. */
  copiesOf(path: EntryPath, request: string): readonly Copy[] {
    return this.#copiesByEntry().get(this.#rootOf(nameOf(path, request))) ?? []
  }

  /** The key to which the writer of this tombstone has last moved its entry. */
  endOf(source: EntryPath, tombstone: string): EntryPath | undefined {
    const entry = this.#rootOf(nameOf(source, tombstone))
    const own = this.#moves
      .filter(move => writerOf(move.tombstone as RequestId) === writerOf(tombstone as RequestId))
      .filter(move => this.#rootOf(nameOf(move.from, move.tombstone)) === entry)
    return own.toSorted((a, b) => a.atMs - b.atMs).at(-1)?.to
  }

  /** True for the write by which a move, or a repair, has brought a value to this key. */
  isArrival(path: EntryPath, request: string): boolean {
    return this.#moves.some(({ to, put }) => put === request && isSamePath(to, path))
  }

  #copiesByEntry(): ReadonlyMap<string, readonly Copy[]> {
    const copies = this.#sites.flatMap(site => {
      const values = site.siblings.filter(({ value }) => value !== undefined)
      const byEntry = groupedBy(values, each => this.#rootOf(nameOf(site.path, each.requestId)))
      return Array.from(byEntry, ([entry, ofEntry]) => ({ entry, site, values: ofEntry }))
    })
    // A copy that has missed a move comes last, whatever the clocks say. Among the others the latest
    // move counts, and a tie goes by the key, so that all devices choose alike.
    const ranked = copies
      .map(copy => ({
        ...copy,
        isLeftBehind: Number(copy.values.every(({ hasMissedMove }) => hasMissedMove)),
        arrivalMs: this.#arrivalMs(copy.entry, copy.site.path),
        key: JSON.stringify(copy.site.path)
      }))
      .toSorted(
        (a, b) =>
          a.isLeftBehind - b.isLeftBehind || b.arrivalMs - a.arrivalMs || (a.key < b.key ? -1 : 1)
      )
    return groupedBy(ranked, ({ entry }) => entry)
  }

  /** The hybrid time at which a user has written this value. A move that changes nothing keeps it. */
  editTimeOf({ path }: CodecSite, { requestId, hybridTime }: SiblingInfo): number {
    let [name, time] = [nameOf(path, requestId), hybridTime]
    // The count ends the walk if false addresses form a cycle.
    for (let left = this.#moves.length; left > 0; left--) {
      const move = this.#moves.find(({ to, put }) => put !== undefined && nameOf(to, put) === name)
      if (move?.takenTime === undefined) break
      const [only, other] = move.took
      time = move.takenTime
      if (only === undefined || other !== undefined) break
      name = nameOf(move.from, only)
    }
    return time
  }

  /** When a user has last moved the entry to this key, or 0. */
  #arrivalMs(entry: string, path: EntryPath): number {
    const arrivals = this.#moves.filter(
      move =>
        !isRepair(move) &&
        isSamePath(move.to, path) &&
        this.#rootOf(nameOf(move.from, move.tombstone)) === entry
    )
    return Math.max(0, ...arrivals.map(({ atMs }) => atMs))
  }

  /** Unites the writes that `sibling` has superseded, each with those of its own entry. */
  #addPast({ path, stored }: CodecSite, sibling: Sibling): void {
    const departures = this.#moves.filter(({ from }) => isSamePath(from, path))
    const arrivals = this.#moves.filter(({ to }) => isSamePath(to, path))
    // A full list has forgotten writes, and only its beginning is without gaps.
    const isFull = sibling.superseded.length >= supersededWritesMax
    const repairs = [...departures, ...arrivals].filter(isRepair)
    const isOfRepair = (request: string | undefined): boolean =>
      repairs.some(({ tombstone, put }) => request === tombstone || request === put)
    const isDeparture = (request: string): boolean =>
      departures.some(({ tombstone }) => tombstone === request)
    // A repair spares the other entries at its keys, but lists their past all the same. That past is
    // left out here, and so is all that comes first in such a list. A delete that has spared nothing
    // lists only its own entry, and may be the last write that still knows its past.
    const mayHaveSpared = (request: string | undefined): boolean =>
      repairs.some(
        move => request === move.put || (request === move.tombstone && move.leavesValues)
      )
    const spared = mayHaveSpared(sibling.request)
      ? stored.flatMap(each => (each !== sibling && each.value ? each.superseded : []))
      : []
    const requests = [sibling, ...sibling.superseded.slice(0, isFull ? latestWritesMin : undefined)]
      .filter(write => !isAboutExpiry(write) && !isSeries(write.request))
      .map(({ request }) => request)
      .filter(request => isDeparture(request) || spared.every(each => each.request !== request))

    const lives: string[][] = [[]]
    const times = new Map([
      ...arrivals.map(({ put, atMs }) => [put, atMs] as const),
      ...departures.map(({ tombstone, atMs }) => [tombstone, atMs] as const)
    ])
    times.delete(sibling.request)
    for (const request of this.#hasServersTime ? inOrderOfTimes(requests, times) : requests) {
      if (isDeparture(request) && request !== sibling.request) lives.push([])
      lives.at(-1)?.push(request)
    }
    const isUseful = ([first]: readonly string[]): boolean => !mayHaveSpared(first)
    for (const life of lives.filter(isUseful)) this.#unite(life.map(each => nameOf(path, each)))
    if (isOfRepair(sibling.request)) return

    const known = new Set<string>([...requests, ...stored.map(({ request }) => request)])
    const forgotten = [
      ...arrivals.map(({ atMs, put }) => ({ atMs, request: put, isArrival: true })),
      ...departures.map(({ atMs, tombstone }) => ({ atMs, request: tombstone, isArrival: false }))
    ]
      .flatMap(({ request, ...event }) =>
        isFull && request !== undefined && !known.has(request) ? { ...event, request } : []
      )
      .toSorted((a, b) => a.atMs - b.atMs)
    // What has arrived at a key stays there until it is moved on. So a forgotten arrival belongs to
    // the next forgotten write, and the last one to the oldest write that is remembered.
    for (const [at, { request, isArrival }] of forgotten.entries()) {
      const next = forgotten[at + 1]?.request ?? requests.at(-1) ?? request
      if (isArrival) this.#unite([nameOf(path, request), nameOf(path, next)])
    }

    // A late edit belongs to the move that it has missed, unless it came after another move and so
    // is the next entry of this id.
    if (lives.length > 1 || forgotten.at(-1)?.isArrival === false) return
    const ofUsers = stored.filter(({ request }) => !isOfRepair(request))
    const missed = codecMoveMissedBy(sibling, ofUsers)
    if (missed) this.#unite([nameOf(path, sibling.request), nameOf(path, missed.request)])
  }

  #unite(names: readonly string[]): void {
    const [root, ...others] = names.map(name => this.#rootOf(name))
    if (root === undefined) return
    for (const other of others) if (other !== root) this.#parents.set(other, root)
  }

  #rootOf(name: string): string {
    const parent = this.#parents.get(name)
    return parent === undefined ? name : this.#rootOf(parent)
  }
}

/**
 * A list of superseded writes is only roughly in order, so an arrival may come after a departure
 * that was before it. This sorts the writes that have a time among their own places, latest first.
 */
function inOrderOfTimes(
  requests: readonly string[],
  times: ReadonlyMap<string | undefined, number>
): readonly string[] {
  const sorted = requests
    .filter(request => times.has(request))
    .toSorted((a, b) => (times.get(b) ?? 0) - (times.get(a) ?? 0))
  return requests.map(request => (times.has(request) ? (sorted.shift() ?? request) : request))
}

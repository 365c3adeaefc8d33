/**
 * Reunites a moved entry with the edits that have missed its move (`README.md`). Ada moves an
 * entry, while Ben edits it offline under its old key, so it ends up under both keys.
 *
 * A move leaves a *forwarding address*, a stored note of where the entry has gone. This file reads
 * all keys that those addresses lead to, makes one repair, and begins again, until no repair is
 * left. `data-type-repairs.ts` and `codec-repairs.ts` plan the repairs. Before those come the
 * redirects of this device's own writes, which `redirects.ts` and `codec-redirects.ts` plan.
 */
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import { storedRequest } from '../../../dynamo/core/stored-request.ts'
import type { EntryPath } from '../../../dynamo/core/move-traces.ts'
import { isClosedMove, movedReasons } from '../../../dynamo/core/move-refusals.ts'
import { addressListOf, placesIn } from '../../../dynamo/core/forwarding-address.ts'
import { formatDot } from '../../../dynamo/core/versions/dot.ts'
import type { Peer } from '../../api/peer.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import { checkRequestOptions } from '../../engine/input/options.ts'
import { keyBytes } from '../../support/key-input.ts'
import { textOf } from '../../support/text.ts'
import type { MovedWrite, RedirectResult } from '../../sync/outbox/moved-writes.ts'
import type { BatchKey } from '../../sync/requests/batch.ts'
import { hasValue } from '../mirror/edits.ts'
import { openBatches, type BatchDependencies } from './batch.ts'
import type { Step } from './entry-steps.ts'
import { CodecRedirects } from './codec-redirects.ts'
import { CodecRepairs, type CodecSite } from './codec-repairs.ts'
import { entryKey } from './collection-reads.ts'
import type { Definition } from './collection.ts'
import { DataTypeRepairs, sourcesOf, type TypedSite } from './data-type-repairs.ts'
import { codecFormat, dataTypeFormat, isAtOwners } from './formats.ts'
import { cannotFollow, DataTypeRedirects, type Redirect, type Redirects } from './redirects.ts'
import type { Repair, RepairWrite } from './repair.ts'
import type { Outcome } from './strays.ts'

type Siblings = readonly SiblingInfo[]

/** The keys that a search has read. It leaves out those of collections that this tab has not opened. */
interface Sites {
  readonly ofDataTypes: TypedSite[]
  readonly ofCodecs: CodecSite[]
  /** Why a key that the addresses lead to is left out. */
  gap?: 'not opened' | 'forbidden'
}

/** The most keys that one search reads, and the most repairs of one run. */
const sitesMax = 48
const repairsMax = 16
/** Stands for the siblings of a key that cannot be read. It is compared by identity. */
const unreadable: Siblings = []

/**
 * Gets this file's code. A page draws its local data before it has that code, which comes with the
 * script of the engine. Every other peer has it from its start.
 */
export type LoadReunion = () => Promise<typeof Reunion>

export const loadReunion: LoadReunion = () => Promise.resolve(Reunion)

export class Reunion {
  readonly #peer: Peer
  readonly #dependencies: BatchDependencies
  /** The refused writes for which a search of this run has found no home. */
  readonly #searchedFor = new Set<string>()
  /** Those that wait for a later run. */
  readonly #postponed = new Set<string>()
  #hasRedirected = false

  constructor(peer: Peer, dependencies: BatchDependencies) {
    this.#peer = peer
    this.#dependencies = dependencies
  }

  /**
   * Repairs the entries at these keys. It never rejects: the outcome is `'unknown'` if the owners
   * could not be asked, and `'refused'` if further writes are of no use for now.
   */
  async run(start: readonly EntryPath[]): Promise<Outcome> {
    const dependencies = this.#dependencies
    if (dependencies.engineLink.options.isReadOnly) return 'refused'
    try {
      for (let repairs = 0; repairs < repairsMax; repairs++) {
        const sites = await this.#search(start)
        if (sites === undefined) return 'unknown'
        if (await this.#listUnread(start, sites)) return 'unknown'
        if (await this.#redirect(sites)) continue
        const repair =
          new DataTypeRepairs(dependencies, sites.ofDataTypes).next() ??
          new CodecRepairs(dependencies, sites.ofCodecs).next()
        if (repair === undefined && this.#postponed.size > 0) return 'unknown'
        if (repair === undefined) return repairs === 0 ? 'nothing' : 'reunited'
        await this.#write(repair)
      }
      return this.#hasRedirected ? 'unknown' : 'refused'
    } catch (error) {
      if (isRetryable(error)) return 'unknown'
      await Promise.allSettled(start.map(path => this.#end(path, undefined, failureOf(error))))
      return 'refused'
    }
  }

  /** Lists the refused writes at keys that this tab cannot read yet. True if there are any. */
  async #listUnread(start: readonly EntryPath[], sites: Sites): Promise<boolean> {
    const read = [...sites.ofDataTypes, ...sites.ofCodecs]
    const unread = start.filter(path => !read.some(site => site.path === path))
    const ended = unread.map(path => this.#end(path, undefined, { reason: movedReasons.redirect }))
    return (await Promise.all(ended)).includes(true)
  }

  /** Takes the first refused write at these sites a step further. False if there is none. */
  async #redirect(sites: Sites): Promise<boolean> {
    // Values go before deletes. If Ben has moved an entry away and back, the put of his second move
    // says where the first one ends.
    const due = [...sites.ofDataTypes, ...sites.ofCodecs]
      .flatMap(site => site.moved.map(write => ({ site, write })))
      .filter(({ write }) => !this.#postponed.has(write.id))
    const next = due.find(({ write }) => write.sibling.value !== undefined) ?? due[0]
    if (next === undefined) return false
    const { site, write } = next
    this.#hasRedirected = true
    const end = (result: RedirectResult): Promise<boolean> => this.#end(site.path, write.id, result)
    try {
      const redirect = this.#plan(sites, site, write)
      if (redirect === undefined) {
        // The app learns that the write is stuck, but it still follows once its home is known.
        this.#postponed.add(write.id)
        await end({ reason: movedReasons.redirect })
        return true
      }
      const { repair, result, foundNoHome } = redirect
      // The keys are not read at one moment, so only a second search shows that there is no home.
      if (foundNoHome && !this.#searchedFor.has(write.id)) this.#searchedFor.add(write.id)
      else if (typeof result === 'object') {
        // A value is listed before it is deleted.
        await end(result)
        await this.#write(repair)
      } else {
        // If the owners do not have the new write yet, `peer.sent()` must go on waiting. A later
        // search finds the write at the home.
        const outcome = await this.#write(repair)
        const isDone = outcome === 'durable' || (outcome === 'saved' && foundNoHome)
        if (isDone && result !== undefined) await end(result)
      }
    } catch (error) {
      if (isRetryable(error)) throw error
      await end(failureOf(error))
    }
    return true
  }

  /** `undefined` if the home is not known yet, as in a collection that this tab has not opened. */
  #plan(sites: Sites, site: TypedSite | CodecSite, write: MovedWrite): Redirect | undefined {
    const redirects: Redirects<typeof site> =
      'of' in site.options
        ? new DataTypeRedirects(this.#dependencies, sites.ofDataTypes)
        : new CodecRedirects(this.#dependencies, sites.ofCodecs)
    const redirect = redirects.of(site, write)
    if (!redirect?.foundNoHome) return redirect
    // The entry may be where this user cannot look.
    if (write.sibling.isMove) {
      const unknown = redirects.unknownMovesFrom(site, write)
      if (unknown.length === 0) return redirect
      if (sites.gap === 'not opened') return undefined
      // A closed move that has left no address has taken the entry to another team.
      const id = write.sibling.requestId
      const hasLeftTeam = unknown.some(isClosedMove) && redirects.hasOnlyOwnAddresses(site, id)
      return sites.gap || hasLeftTeam ? redirects.takeBack(site, id) : redirect
    }
    if (sites.gap === 'not opened') return undefined
    const hasAddress = sites.ofDataTypes.length + sites.ofCodecs.length > 1
    return sites.gap || !hasAddress ? cannotFollow : redirect
  }

  #end(path: EntryPath, id: string | undefined, result: RedirectResult): Promise<boolean> {
    const key = keyBytes(entryKey(...path))
    return this.#dependencies.engineLink.call('endRedirect', {}, key, id, result)
  }

  /**
   * Reads the keys at `start`, and all keys that they lead to. Returns `undefined` if the owners of
   * a key could not be asked, or if this device has a write of that key that has not reached them.
   */
  async #search(start: readonly EntryPath[]): Promise<Sites | undefined> {
    const sites: Sites = { ofDataTypes: [], ofCodecs: [] }
    // The loop also visits the paths that it adds.
    const paths = new Map(start.map(path => [JSON.stringify(path), path]))
    for (const path of paths.values()) {
      const [list, id] = path
      const siblings = await this.#read(entryKey(list, id))
      const address = await this.#read([addressListOf(list), id])
      if (siblings === undefined || address === undefined) return undefined
      const options = this.#dependencies.collections.definitionOf(list)
      const isReadable = siblings !== unreadable
      if (!isReadable) sites.gap ??= 'forbidden'
      else if (options === undefined) sites.gap = 'not opened'
      const sources =
        options && isReadable ? await this.#addSite(sites, path, options, siblings, address) : []
      for (const next of [...placesIn(address), ...sources])
        if (paths.size < sitesMax && !paths.has(JSON.stringify(next)))
          paths.set(JSON.stringify(next), next)
    }
    return sites
  }

  /** The keys to which this device has moved the entry at `path`, by its own addresses. */
  async #ownRouteFrom(path: EntryPath): Promise<readonly string[]> {
    const route = new Set<string>()
    for (let [list, id] = path; route.size < sitesMax;) {
      const { stored, ownDots } = await this.#stored(keyBytes([addressListOf(list), id]))
      const own = stored.filter(({ dot }) => ownDots.includes(formatDot(dot)))
      const [next] = placesIn(
        own.map(({ value, wallTime }) => ({ text: value && textOf(value), hybridTime: wallTime }))
      )
      if (next === undefined || route.has(JSON.stringify(next))) break
      route.add(JSON.stringify(next))
      ;[list, id] = next
    }
    return [...route]
  }

  #stored(key: Uint8Array) {
    const { engineLink } = this.#dependencies
    const request = checkRequestOptions(engineLink.options, 'get', undefined)
    return engineLink.call('siblings', {}, key, request)
  }

  /** Returns the keys from which the entries there have come. */
  async #addSite(
    sites: Sites,
    path: EntryPath,
    options: Definition,
    siblings: Siblings,
    address: Siblings
  ): Promise<readonly EntryPath[]> {
    const { collections, engineLink } = this.#dependencies
    const [list, id] = path
    const key = keyBytes(entryKey(list, id))
    const mayWrite = await engineLink.call('mayWrite', {}, key)
    // The key is read a second time, for its siblings as the owners store them (`stored`), and for
    // this device's own writes. A sibling that has gone between the two reads is missing from
    // `stored`, so under access rules it is not forwarded.
    const {
      stored = [],
      ownDots = [],
      moved = []
    } = hasValue(siblings) ||
    (!('of' in options) && siblings.length > 0) ||
    engineLink.options.authorities.length > 0
      ? await this.#stored(key)
      : {}
    const inner = 'of' in options ? dataTypeFormat(options) : codecFormat(options)
    const format = collections.formats(list, options, () => inner)(id)
    const site = { path, list, siblings, stored, ownDots, moved, format, mayWrite }
    if (!('of' in options)) {
      const isLeftBehind = ownDots.length > 0 && siblings.some(each => each.hasMissedMove)
      const ownRoute = isLeftBehind || moved.length > 0 ? await this.#ownRouteFrom(path) : []
      sites.ofCodecs.push({ ...site, options, address, ownRoute })
      return []
    }
    sites.ofDataTypes.push({ ...site, options })
    return sourcesOf({ ...site, options })
  }

  /** A key that is invalid, or that this user may not read, has no siblings. */
  async #read(key: ReturnType<typeof entryKey>): Promise<Siblings | undefined> {
    try {
      const { siblings, from } = await this.#peer.get(key)
      return from === 'owners' && siblings.every(isAtOwners) ? siblings : undefined
    } catch (error) {
      if (isStoreError(error) && /^ERR_(FORBIDDEN|KEY_)/.test(error.code)) return unreadable
      throw error
    }
  }

  async #write(planned: Repair): Promise<'durable' | 'saved' | 'out of date'> {
    if (planned.length === 0) return 'durable'
    const hasRules = this.#dependencies.engineLink.options.authorities.length > 0
    const isMove = planned.some(({ valueAfterMove }) => valueAfterMove)
    const repair = hasRules && !isMove ? planned.map(besideMoveTombstone) : planned
    // If a key has changed since the search, the next search decides anew.
    let isOutOfDate = false
    let moveId = ''
    const stepOf = (write: RepairWrite): Step => {
      const { replaces, value, valueAfterMove, movesTo, expiresAtMs, keepsMoveTombstone } = write
      const isReplaced = ({ dot }: SiblingInfo): boolean => replaces.some(each => each.dot === dot)
      return {
        isMove: true,
        expiresAtMs,
        expiryIntent: write.namesExpiry ? 'named' : undefined,
        valueAfter: (siblings, round) => {
          isOutOfDate ||= siblings.filter(isReplaced).length < replaces.length
          // The delete of a move is computed before its put, and must not be made without it.
          if (isOutOfDate && valueAfterMove && moveId)
            throw new StoreError('ERR_CONFLICT', 'The entry has changed during its repair.')
          if (isOutOfDate) return 'unchanged'
          if (movesTo && round) moveId = storedRequest(round.plan.requestId, undefined)
          return valueAfterMove?.(moveId) ?? value
        },
        // The write supersedes only the values that the repair names. It also supersedes all
        // tombstones, except that of a move if the repair asks to keep it.
        spares: each =>
          each.value === undefined ? !!keepsMoveTombstone && !!each.isMove : !isReplaced(each)
      }
    }
    try {
      const { durable } = await this.#peer.batch(batch => {
        for (const write of repair) openBatches.get(batch)?.add(batchKeyOf(write), stepOf(write))
      })
      if (!isOutOfDate) return durable ? 'durable' : 'saved'
    } catch (error) {
      if (!isOutOfDate) throw error
    }
    return 'out of date'
  }
}

const isRetryable = (error: unknown): boolean => isStoreError(error) && error.retryable

/** A rule's own words say best why a write cannot follow. */
function failureOf(error: unknown): RedirectResult {
  const reason = isStoreError(error) ? error.details['reason'] : undefined
  return typeof reason === 'string'
    ? { reason: `${movedReasons.final} ${reason}` }
    : cannotFollow.result
}

/**
 * Under access rules, the delete of a stray leaves the move's own tombstone in place, because the
 * home vouches only for that one. A server would also take a further one for that of a second move.
 */
function besideMoveTombstone(write: RepairWrite): RepairWrite {
  const { site, replaces, movesTo } = write
  const hasTombstone = movesTo !== undefined && site.siblings.some(({ isMove }) => isMove)
  return hasTombstone ? { site, replaces, keepsMoveTombstone: true } : write
}

function batchKeyOf({ site, value, movesTo, joins, keepsMoveTombstone }: RepairWrite): BatchKey {
  const isOfCodec = !('of' in site.options)
  return {
    key: keyBytes(entryKey(...site.path)),
    waitPolicy: 'always',
    endsMissedMove: value !== undefined && keepsMoveTombstone !== true,
    route: movesTo && { from: site.path, to: movesTo, isOfCodec, keepsShape: true, joins }
  }
}

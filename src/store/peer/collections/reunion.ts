/**
 * Brings the replicas of a moved entry together again (`README.md`). It reads all places that
 * forwarding addresses lead to, and then takes one of three steps, until none is left:
 *
 * - A *stray* is merged into its *home*, the replica with the latest arrival.
 * - A stray that its home contains is deleted.
 * - An entry that has moved onto a taken id is written to its source, which becomes its home.
 *
 * A step supersedes only what it has read, and deletes only what the owners have under a later
 * arrival. So any number of devices may take steps at once, and stop after any of them.
 */
import { isStoreError } from '../../../dynamo/core/errors.ts'
import { addressListOf } from '../../../dynamo/core/move-traces.ts'
import { parseDot } from '../../../dynamo/core/versions/dot.ts'
import { keptExpiryMs } from '../../../dynamo/core/versions/overdue.ts'
import type { Peer } from '../../api/peer.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import {
  arrivalOf,
  byArrival,
  missedMoveMsOf,
  withArrival,
  withMissedMove
} from '../../crdt/arrivals.ts'
import { areOneEntry } from '../../crdt/common-history.ts'
import { encodeStore, type DotStore } from '../../crdt/dot-store.ts'
import { haveSameContent } from '../../crdt/moved-store.ts'
import { collectionOf } from '../../crdt/moves.ts'
import { mergeWithOriginals } from '../../crdt/originals.ts'
import { placesIn, type EntryPath } from '../../support/forwarding-address.ts'
import { keyBytes } from '../../support/key-input.ts'
import type { BatchKey } from '../../sync/requests/batch.ts'
import { openBatches, type BatchDependencies } from './batch.ts'
import { entryKey } from './collection-reads.ts'
import { dataTypeFormat, isAtOwners, type Format } from './formats.ts'
import { storeFor, type TypedList } from './moved-value.ts'
import type { Outcome } from './strays.ts'

type Siblings = readonly SiblingInfo[]

/** A key, as the owners have it. */
interface Site extends TypedList {
  readonly path: EntryPath
  readonly siblings: Siblings
  readonly format: Format<unknown>
  readonly mayWrite: boolean
}

/** Those siblings of a key that are one entry. */
interface Replica {
  readonly site: Site
  readonly siblings: Siblings
  readonly store: DotStore
}

/** A write that supersedes only the siblings that it `replaces`. */
interface Repair {
  readonly site: Site
  readonly replaces: Siblings
  readonly value?: Uint8Array
  readonly expiresAtMs?: number
  /** Only for a delete. */
  readonly movesTo?: EntryPath
}

/** The most keys that one look reads, and the most steps that it takes. */
const sitesMax = 48
const stepsMax = 16

export class Reunion {
  readonly #peer: Peer
  readonly #dependencies: BatchDependencies

  constructor(peer: Peer, dependencies: BatchDependencies) {
    this.#peer = peer
    this.#dependencies = dependencies
  }

  /** Never rejects. */
  async run(start: readonly EntryPath[]): Promise<Outcome> {
    if (this.#dependencies.engineLink.options.isReadOnly) return 'refused'
    try {
      for (let steps = 0; steps < stepsMax; steps++) {
        const found = await this.#search(start)
        if (found === undefined) return 'unknown'
        const { replicas } = found
        const [repair] = [
          ...replicas.flatMap(each => unlessRefused(() => this.#towardsHome(each, replicas)) ?? []),
          ...replicas.flatMap(each => unlessRefused(() => this.#backToSource(each, found)) ?? [])
        ]
        if (repair === undefined) return steps === 0 ? 'nothing' : 'reunited'
        await this.#write(repair)
      }
      return 'refused'
    } catch (error) {
      return isStoreError(error) && error.retryable ? 'unknown' : 'refused'
    }
  }

  /** Gives `undefined` if the owners of a key could not be asked, or lack a write of this device. */
  async #search(start: readonly EntryPath[]): Promise<Found | undefined> {
    const { collections, engineLink } = this.#dependencies
    const paths = new Map(start.map(path => [JSON.stringify(path), path]))
    const found = { sites: [] as Site[], replicas: [] as Replica[] }
    for (const path of paths.values()) {
      const [list, id] = path
      const options = collections.definitionOf(list)
      const siblings = await this.#read(entryKey(list, id))
      const address = await this.#read([addressListOf(list), id])
      if (siblings === undefined || address === undefined) return undefined
      const next = [...placesIn(address)]
      if (options !== undefined) {
        const format = collections.formats(list, options, () => dataTypeFormat(options))(id)
        const mayWrite = await engineLink.call('mayWrite', {}, keyBytes(entryKey(list, id)))
        const site = { path, list, options, siblings, format, mayWrite }
        found.sites.push(site)
        for (const replica of unlessRefused(() => replicasAt(site)) ?? []) {
          found.replicas.push(replica)
          const source = arrivalOf(replica.store)?.from
          if (source !== undefined) next.push(source)
        }
      }
      for (const each of next) if (paths.size < sitesMax) paths.set(JSON.stringify(each), each)
    }
    return found
  }

  /** A key that is invalid, or that this user may not read, has no siblings. */
  async #read(key: ReturnType<typeof entryKey>): Promise<Siblings | undefined> {
    try {
      const { siblings, from } = await this.#peer.get(key)
      return from === 'owners' && siblings.every(isAtOwners) ? siblings : undefined
    } catch (error) {
      if (isStoreError(error) && /^ERR_(FORBIDDEN|KEY_)/.test(error.code)) return []
      throw error
    }
  }

  #towardsHome(stray: Replica, all: readonly Replica[]): Repair | undefined {
    const { site, siblings } = stray
    const home = all
      .filter(({ store }) => areOneEntry([stray.store, store]))
      .reduce((best, each) => (byArrival(each.store, best.store) > 0 ? each : best), stray)
    if (home.site === site || !mayHaveMissedMove(stray) || !fitsWhole(stray, home.site))
      return undefined
    const mergedWith = (part: Siblings): DotStore =>
      mergeWithOriginals([home.store, carried(site, part, home.site)])
    const contained = siblings.filter(each => haveSameContent(mergedWith([each]), home.store))
    const own = siblings.filter(
      each => !contained.includes(each) && this.#mayForward(each, site, home.site)
    )
    if (own.length > 0 && home.site.mayWrite)
      return this.#put(home.site, home.siblings, mergedWith(own), own)
    if (contained.length === 0 || !site.mayWrite) return undefined
    site.format.check?.(contained)
    return { site, replaces: contained, movesTo: home.site.path }
  }

  /**
   * Offline, Ada has moved Cara's bill to table 7, where Dan has sat down meanwhile. Online, that
   * move would have failed, so the bill goes back. Of two that have moved there, the earlier stays.
   */
  #backToSource(moved: Replica, { sites, replicas }: Found): Repair | undefined {
    const { site, siblings, store } = moved
    const from = JSON.stringify(arrivalOf(store)?.from)
    const source = sites.find(({ path }) => JSON.stringify(path) === from)
    const isTaken = replicas.some(each => each.site === site && byArrival(each.store, store) < 0)
    if (!isTaken || source?.mayWrite !== true || !site.mayWrite) return undefined
    const isSourceFree = source.siblings.every(({ value }) => value === undefined)
    const mayGo = siblings.every(each => this.#mayForward(each, site, source))
    if (!isSourceFree || !mayGo || !fitsWhole(moved, source)) return undefined
    site.format.check?.(siblings)
    const wallMs = this.#dependencies.editor.nowMs
    const move = { from: site.path, to: source.path, namesSource: true, wallMs }
    return this.#put(source, [], withArrival(carried(site, siblings, source), move), siblings)
  }

  /**
   * Under access rules, a write goes on only with the rights of its own writer. Otherwise Ben could
   * change an approved expense by editing it where it was, and waiting for an admin to look.
   */
  #mayForward(sibling: SiblingInfo, from: Site, to: Site): boolean {
    const { engineLink } = this.#dependencies
    if (engineLink.options.authorities.length === 0) return true
    const isOwn = sibling.writerReplica === engineLink.replicaId
    if (isOwn && engineLink.status().ticket?.role === 'client') return true
    // A server also writes for its users. And an edit that was stored before the move has passed
    // the rules for the entry, as one that the mover had seen would have.
    const edit = parseDot(sibling.dot)
    const wasFirst = from.siblings.some(({ isMove, dot }) => {
      const { actor, counter } = parseDot(dot)
      return isMove && actor === edit.actor && counter > edit.counter
    })
    return (isOwn || wasFirst) && collectionOf(from) === collectionOf(to)
  }

  /** Encrypts and checks `store`, which has the values of `replaces` and of `brought`. */
  #put(site: Site, replaces: Siblings, store: DotStore, brought: Siblings): Repair {
    const { collections, editor } = this.#dependencies
    const { list, options, path } = site
    const expiresAtMs = keptExpiryMs([...replaces, ...brought])
    const inner = { ...dataTypeFormat(options), write: () => encodeStore(store) }
    const format = collections.formats(list, options, () => inner)(path[1], expiresAtMs || Infinity)
    const value = format.write(replaces, undefined, editor.writer(entryKey(...path), false))
    return { site, replaces, value, expiresAtMs }
  }

  async #write({ site, replaces, value, expiresAtMs, movesTo }: Repair): Promise<void> {
    const isRead = ({ dot }: SiblingInfo): boolean => replaces.some(each => each.dot === dot)
    const isMerge = value !== undefined && replaces.length > 0
    const batchKey: BatchKey = {
      key: keyBytes(entryKey(...site.path)),
      waitPolicy: 'always',
      route: movesTo && { from: site.path, to: movesTo }
    }
    await this.#peer.batch(batch =>
      openBatches.get(batch)?.add(batchKey, {
        isMove: true,
        expiresAtMs,
        // If the entry has changed since the search, the next search decides anew.
        valueAfter: now => (now.filter(isRead).length === replaces.length ? value : 'unchanged'),
        // The home may have missed a move itself, which its tombstone must go on saying.
        spares: each => (each.value === undefined ? isMerge && !!each.isMove : !isRead(each))
      })
    )
  }
}

interface Found {
  readonly sites: readonly Site[]
  readonly replicas: readonly Replica[]
}

/** Throws if a sibling cannot be read. */
function replicasAt(site: Site): readonly Replica[] {
  let replicas: Replica[] = []
  for (const sibling of site.siblings) {
    const store = site.format.store?.([sibling])
    if (store === undefined) continue
    const related = replicas.filter(each => areOneEntry([each.store, store]))
    const siblings = [...related.flatMap(each => each.siblings), sibling]
    replicas = replicas.filter(each => !related.includes(each))
    replicas.push({ site, siblings, store: site.format.store?.(siblings) ?? store })
  }
  return replicas
}

/**
 * False for an entry that somebody has edited beside a stray of another entry. That edit has merged
 * the two, and Dan's booking must not follow Cara's.
 */
function mayHaveMissedMove({ site, siblings, store }: Replica): boolean {
  const hasTrace = (missedMoveMsOf(store) ?? arrivalOf(store)) !== undefined
  return hasTrace || site.siblings.length > siblings.length
}

/** These siblings as an entry of the list `to`. */
function carried(from: Site, siblings: Siblings, to: Site): DotStore {
  return storeFor(withMissedMove(from.format.store?.(siblings) as DotStore, undefined), from, to)
}

/** False if the collection `to` lacks a field. An edit of that field would be lost there. */
function fitsWhole({ site, siblings, store }: Replica, to: Site): boolean {
  return haveSameContent(carried(site, siblings, to), store)
}

/** A replica that cannot be read, or that a rule does not let this user change, stays as it is. */
function unlessRefused<Result>(plan: () => Result): Result | undefined {
  try {
    return plan()
  } catch {
    return undefined
  }
}

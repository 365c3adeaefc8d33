/**
 * Reunites a moved entry with the edits that have missed its move (`README.md`). Ada moves an
 * entry, while Ben edits it offline under its old key, so it ends up under both keys.
 *
 * A move leaves a *forwarding address*, a stored note of where the entry has gone. This file reads
 * all keys that those addresses lead to, makes one repair, and begins again, until no repair is
 * left. `data-type-repairs.ts` and `codec-repairs.ts` plan the repairs.
 */
import { isStoreError } from '../../../dynamo/core/errors.ts'
import { addressListOf, placesIn, type EntryPath } from '../../../dynamo/core/move-traces.ts'
import type { Peer } from '../../api/peer.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import { checkRequestOptions } from '../../engine/input/options.ts'
import { keyBytes } from '../../support/key-input.ts'
import type { BatchKey } from '../../sync/requests/batch.ts'
import { hasValue } from '../mirror/edits.ts'
import { openBatches, type BatchDependencies, type Step } from './batch.ts'
import { codecRepairOf, type CodecSite } from './codec-repairs.ts'
import { entryKey } from './collection-reads.ts'
import type { Definition } from './collection.ts'
import { DataTypeRepairs, sourcesOf, type TypedSite } from './data-type-repairs.ts'
import { codecFormat, dataTypeFormat, isAtOwners } from './formats.ts'
import type { Repair, RepairWrite } from './repair.ts'
import type { Outcome } from './strays.ts'

type Siblings = readonly SiblingInfo[]

/** The keys that a search has read. It leaves out those of collections that this tab has not opened. */
interface Sites {
  readonly ofDataTypes: TypedSite[]
  readonly ofCodecs: CodecSite[]
}

/** The most keys that one search reads, and the most repairs of one run. */
const sitesMax = 48
const repairsMax = 16

/**
 * Gets this file's code. A page draws its local data before it has that code, which comes with the
 * script of the engine. Every other peer has it from its start.
 */
export type LoadReunion = () => Promise<typeof Reunion>

export const loadReunion: LoadReunion = () => Promise.resolve(Reunion)

export class Reunion {
  readonly #peer: Peer
  readonly #dependencies: BatchDependencies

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
        const repair =
          new DataTypeRepairs(dependencies, sites.ofDataTypes).next() ??
          codecRepairOf(dependencies, sites.ofCodecs)
        if (repair === undefined) return repairs === 0 ? 'nothing' : 'reunited'
        await this.#write(repair)
      }
      return 'refused'
    } catch (error) {
      return isStoreError(error) && error.retryable ? 'unknown' : 'refused'
    }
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
      const sources = options ? await this.#addSite(sites, path, options, siblings, address) : []
      for (const next of [...placesIn(address), ...sources])
        if (paths.size < sitesMax) paths.set(JSON.stringify(next), next)
    }
    return sites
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
    // the dots of this device's own writes. A sibling that has gone between the two reads is
    // missing from `stored`, so under access rules it is not forwarded.
    const request = checkRequestOptions(engineLink.options, 'get', undefined)
    const { stored = [], ownDots = [] } =
      hasValue(siblings) || (!('of' in options) && siblings.length > 0)
        ? await engineLink.call('siblings', {}, key, request)
        : {}
    const inner = 'of' in options ? dataTypeFormat(options) : codecFormat(options)
    const format = collections.formats(list, options, () => inner)(id)
    const site = { path, list, siblings, stored, ownDots, format, mayWrite }
    if (!('of' in options)) {
      sites.ofCodecs.push({ ...site, options, address })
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
      if (isStoreError(error) && /^ERR_(FORBIDDEN|KEY_)/.test(error.code)) return []
      throw error
    }
  }

  async #write(repair: Repair): Promise<void> {
    // If a key has changed since the search, the next search decides anew.
    let isOutOfDate = false
    const stepOf = ({ replaces, value, expiresAtMs, keepsMoveTombstone }: RepairWrite): Step => {
      const isReplaced = ({ dot }: SiblingInfo): boolean => replaces.some(each => each.dot === dot)
      return {
        isMove: true,
        expiresAtMs,
        valueAfter: siblings => {
          isOutOfDate ||= siblings.filter(isReplaced).length < replaces.length
          return isOutOfDate ? 'unchanged' : value
        },
        // The write supersedes only the values that the repair names. It also supersedes all
        // tombstones, except that of a move if the repair asks to keep it.
        spares: each =>
          each.value === undefined ? !!keepsMoveTombstone && !!each.isMove : !isReplaced(each)
      }
    }
    await this.#peer.batch(batch => {
      for (const write of repair) openBatches.get(batch)?.add(batchKeyOf(write), stepOf(write))
    })
  }
}

function batchKeyOf({ site, movesTo, joins }: RepairWrite): BatchKey {
  const isOfCodec = !('of' in site.options)
  return {
    key: keyBytes(entryKey(...site.path)),
    waitPolicy: 'always',
    route: movesTo && { from: site.path, to: movesTo, isOfCodec, keepsShape: true, joins }
  }
}

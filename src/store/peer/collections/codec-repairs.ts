/**
 * Plans the repair of a codec's value that is at two keys (`README.md`). Ada moves an entry, while
 * Ben edits it offline under its old key, or moves it elsewhere. A codec's value has no CRDT state by
 * which to merge the two. So one value becomes a sibling of the other, as it would have become a
 * sibling of any concurrent write, and the application's `merge` gets both.
 *
 * A *site* is a key at which the entry may be, with its siblings. `reunion.ts` finds the sites by
 * the forwarding addresses that moves leave behind. The *home* is the copy of the entry that stays,
 * and a *stray* is a value of that entry at any other site.
 */
import { equalBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { keptExpiryMs } from '../../../dynamo/core/versions/overdue.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import type { BatchDependencies } from './batch.ts'
import { CodecEntries, type CodecSite, type Copy } from './codec-entries.ts'
import { entryKey } from './collection-reads.ts'
import { codecFormat, plain } from './formats.ts'
import { RepairRights } from './repair-rights.ts'
import {
  bringsNaming,
  joinedExpiryMs,
  unlessRefused,
  type Repair,
  type RepairWrite
} from './repair.ts'

export type { CodecSite }

export interface Stray {
  readonly site: CodecSite
  readonly sibling: SiblingInfo
  /** True for an edit that has missed a move, and false for the copy of another move. */
  readonly isLateEdit: boolean
}

export class CodecRepairs {
  readonly #dependencies: BatchDependencies
  readonly #sites: readonly CodecSite[]
  readonly #rights: RepairRights
  readonly entries: CodecEntries

  constructor(dependencies: BatchDependencies, sites: readonly CodecSite[]) {
    this.#dependencies = dependencies
    this.#sites = sites
    this.#rights = new RepairRights(dependencies.engineLink)
    this.entries = new CodecEntries(sites, !this.#rights.areUnlimited)
  }

  /** The next repair that these keys need, if any. */
  next(): Repair | undefined {
    const { areUnlimited } = this.#rights
    for (const [home, ...others] of this.entries.all()) {
      // Under access rules, any writer of a source could make an address name false writes. So only
      // the edits that have missed a move follow, and a second mover's own device joins his copy.
      if (!home || (!areUnlimited && home.values.every(each => each.hasMissedMove))) continue
      for (const { site, values } of others.filter(each => each.site.mayWrite))
        for (const sibling of values.filter(each => areUnlimited || each.hasMissedMove)) {
          const stray = { site, sibling, isLateEdit: sibling.hasMissedMove === true }
          const repair = unlessRefused(() => this.#forwarded(stray, home))
          if (repair !== undefined) return repair
        }
    }
    return undefined
  }

  /** Deletes a stray at its site, and writes it beside the values at its home. */
  #forwarded(stray: Stray, home: Copy): Repair | undefined {
    const { site, sibling } = stray
    const removal = removalOf(site, [sibling], home)
    const write = this.carry(stray, home)
    // Both writes go into one batch, which sends its delete after its put. As two separate calls,
    // they would leave a gap in which Ada could resolve the conflict at the home. The edit would then
    // still be at its old key, and would be forwarded again.
    if (write !== undefined) {
      const mayForward = this.#rights.mayForwardValue(site, sibling, home.site, this.#sites)
      return home.site.mayWrite && mayForward ? [removal, write] : undefined
    }
    const renewal = this.#rights.areUnlimited ? this.renewal(stray, home) : undefined
    return renewal === undefined ? [removal] : [removal, renewal]
  }

  /**
   * The write that makes it safe to delete a stray for which {@link carry} has none.
   *
   * Ada's and Ben's devices may each have read only a part of the moves, and choose opposite homes.
   * They must not delete both copies in favour of each other. So a delete alone needs a substitute
   * that was written later, which cannot hold both ways. An earlier one is written again, and no
   * concurrent delete covers that new write.
   */
  renewal(stray: Stray, home: Copy): RepairWrite | undefined {
    const substitute = this.#substituteFor(stray, home) as SiblingInfo
    if (timeOf(substitute) > timeOf(stray.sibling)) return undefined
    return this.#again(substitute, home.site, keptExpiryMs(home.site.siblings))
  }

  /**
   * The write that takes a stray to its home, or `undefined` if the home needs none. Throws if the
   * stray cannot be read, or if the collection's check refuses the write.
   */
  carry(stray: Stray, home: Copy): RepairWrite | undefined {
    const { site, sibling } = stray
    const substitute = this.#substituteFor(stray, home)
    const expiresAtMs = joinedExpiryMs(this.#sites, [...home.site.siblings, sibling])
    const namesExpiry = bringsNaming(this.#sites, [sibling], home.site.siblings)
    if (substitute === undefined)
      return { ...this.put(home.site, valueOf(site, sibling), [], expiresAtMs), namesExpiry }
    const keepsExpiry = !namesExpiry && expiresAtMs === keptExpiryMs(home.site.siblings)
    return keepsExpiry
      ? undefined
      : { ...this.#again(substitute, home.site, expiresAtMs), namesExpiry }
  }

  /** The latest value at the home that equals the stray, or wins over it. */
  #substituteFor({ site, sibling, isLateEdit }: Stray, home: Copy): SiblingInfo | undefined {
    const { entries } = this
    // A forwarded value is a new write. Where the last write wins, Ben's edit of Monday must not win
    // over what Ada has written at the destination on Tuesday. A move's own write must not count as
    // such an edit. But two moved copies are compared by when their values were edited.
    const wins = (each: SiblingInfo): boolean =>
      home.site.options.merge === 'last-write-wins' &&
      !(isLateEdit && entries.isArrival(home.site.path, each.requestId)) &&
      entries.editTimeOf(home.site, each) > entries.editTimeOf(site, sibling)
    const codec = plain(home.site.options.codec)
    const bytes = codec.encode(valueOf(site, sibling))
    return latestFirst(home.values).find(each =>
      home.site.format
        .read([each])
        .values.some(value => wins(each) || equalBytes(codec.encode(value), bytes))
    )
  }

  #again(sibling: SiblingInfo, site: CodecSite, expiresAtMs: number): RepairWrite {
    return this.put(site, valueOf(site, sibling), [sibling], expiresAtMs)
  }

  /** Encodes, encrypts and checks a value. */
  put(
    site: CodecSite,
    given: unknown,
    replaces: readonly SiblingInfo[],
    expiresAtMs: number
  ): RepairWrite {
    const { collections, editor } = this.#dependencies
    const { list, options, path, siblings } = site
    const formats = collections.formats(list, options, () => codecFormat(options))
    // The `false` is `isPut`: the value is written as an update.
    const writer = editor.writer(entryKey(...path), false)
    const value = formats(path[1], expiresAtMs || Infinity).write(siblings, given, writer)
    // A server would take a write that spares a move's tombstone for a late edit.
    return { site, replaces, value, expiresAtMs, keepsMoveTombstone: this.#rights.areUnlimited }
  }
}

/** The delete of strays that are at `home` now. Throws if the collection's check refuses it. */
export function removalOf(
  site: CodecSite,
  replaces: readonly SiblingInfo[],
  home: Copy
): RepairWrite {
  site.format.check?.(replaces)
  const joins = latestFirst(home.values)[0]?.requestId ?? ''
  return { site, replaces, movesTo: home.site.path, joins }
}

export function valueOf(site: CodecSite, sibling: SiblingInfo): unknown {
  const { values, error } = site.format.read([sibling])
  if (error !== undefined) throw error
  return values[0]
}

const timeOf = ({ hybridTime }: SiblingInfo): number => hybridTime

export const latestFirst = (siblings: readonly SiblingInfo[]): readonly SiblingInfo[] =>
  siblings.toSorted((a, b) => timeOf(b) - timeOf(a))

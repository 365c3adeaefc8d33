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
import { unlessRefused, type Repair, type RepairWrite } from './repair.ts'

export type { CodecSite }

interface Stray {
  readonly site: CodecSite
  readonly sibling: SiblingInfo
  readonly home: Copy
  /** True if the last write wins in this collection, and the home has a later one. */
  readonly hasLost: boolean
}

/** The next repair that these keys need, if any. */
export function codecRepairOf(
  dependencies: BatchDependencies,
  sites: readonly CodecSite[]
): Repair | undefined {
  const rights = new RepairRights(dependencies.engineLink)
  const entries = new CodecEntries(sites)
  const lastMoveTime = Math.max(
    ...sites.flatMap(({ siblings }) => siblings.filter(({ isMove }) => isMove).map(timeOf))
  )
  // A forwarded value is a new write. Where the last write wins, Ben's edit of Monday must not win
  // over what Ada has written at the destination on Tuesday. A move's own write must not count as
  // such an edit. So a late edit loses only to a write after `lastMoveTime`, and two moved copies
  // are compared by when their values were edited.
  const isLater = (site: CodecSite, stray: SiblingInfo, home: Copy): boolean =>
    home.values.some(each =>
      stray.hasMissedMove
        ? timeOf(each) > Math.max(timeOf(stray), lastMoveTime)
        : entries.editTimeOf(home.site, each) > entries.editTimeOf(site, stray)
    )
  for (const [home, ...others] of rights.areUnlimited ? entries.all() : [withLateEdits(sites)]) {
    if (home === undefined) continue
    for (const { site, values } of others.filter(each => each.site.mayWrite))
      for (const sibling of values) {
        const hasLost =
          home.site.options.merge === 'last-write-wins' && isLater(site, sibling, home)
        const stray = { site, sibling, home, hasLost }
        const repair = unlessRefused(() => forwarded(dependencies, rights, stray))
        if (repair !== undefined) return repair
      }
  }
  return undefined
}

const timeOf = ({ hybridTime }: SiblingInfo): number => hybridTime

/**
 * Under access rules, any writer of a source could make an address name false writes. So the home is
 * the only site that has a value, and only the edits that have missed a move follow it.
 */
function withLateEdits(sites: readonly CodecSite[]): readonly Copy[] {
  const [home, rival] = sites.filter(({ siblings }) =>
    siblings.some(({ value, hasMissedMove }) => value !== undefined && !hasMissedMove)
  )
  if (home === undefined || rival !== undefined) return []
  const strays = sites
    .filter(site => site !== home)
    .map(site => ({ site, values: site.siblings.filter(({ hasMissedMove }) => hasMissedMove) }))
  return [
    { site: home, values: home.siblings.filter(({ value }) => value !== undefined) },
    ...strays
  ]
}

/**
 * Deletes a stray at its site, and writes it beside the values at its home. It is not needed there if
 * the home has an equal value already, or one that wins over it.
 */
function forwarded(
  dependencies: BatchDependencies,
  rights: RepairRights,
  { site, sibling, home, hasLost }: Stray
): Repair | undefined {
  const { values, error } = site.format.read([sibling])
  if (error !== undefined) return undefined
  site.format.check?.([sibling])
  const valuesOf = (each: SiblingInfo): readonly unknown[] => home.site.format.read([each]).values
  const codec = plain(home.site.options.codec)
  const bytes = codec.encode(values[0])
  const latestFirst = home.values.toSorted((a, b) => timeOf(b) - timeOf(a))
  const substitute = latestFirst.find(each =>
    valuesOf(each).some(value => hasLost || equalBytes(codec.encode(value), bytes))
  )
  const joins = latestFirst[0]?.requestId ?? ''
  const removal = { site, replaces: [sibling], movesTo: home.site.path, joins }
  // Ada's and Ben's devices may each have read only a part of the moves, and choose opposite homes.
  // They must not delete both copies in favour of each other. So a delete alone needs a substitute
  // that was written later, which cannot hold both ways. An earlier one is written again, and no
  // concurrent delete covers that new write.
  if (substitute !== undefined) {
    if (!rights.areUnlimited || timeOf(substitute) > timeOf(sibling)) return [removal]
    return [removal, writeAt(dependencies, home.site, valuesOf(substitute)[0], [substitute])]
  }
  if (!home.site.mayWrite || !rights.mayForwardValue(site, sibling, home.site)) return undefined
  // Both writes go into one batch, which sends its delete after its put. As two separate calls,
  // they would leave a gap in which Ada could resolve the conflict at the home. The edit would then
  // still be at its old key, and would be forwarded again.
  return [removal, writeAt(dependencies, home.site, values[0], [])]
}

function writeAt(
  { collections, editor }: BatchDependencies,
  site: CodecSite,
  given: unknown,
  replaces: readonly SiblingInfo[]
): RepairWrite {
  const { list, options, path, siblings } = site
  // The move may have changed the expiry, and siblings expire together.
  const expiresAtMs = keptExpiryMs(siblings)
  const formats = collections.formats(list, options, () => codecFormat(options))
  // The `false` is `isPut`: the value is written as an update.
  const writer = editor.writer(entryKey(...path), false)
  const value = formats(path[1], expiresAtMs || Infinity).write(siblings, given, writer)
  return { site, replaces, value, expiresAtMs, keepsMoveTombstone: true }
}

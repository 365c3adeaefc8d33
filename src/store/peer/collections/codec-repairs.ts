/**
 * Plans the repair of a codec's value that has missed a move (`README.md`). Ada moves an entry,
 * while Ben edits it offline under its old key. A codec's value has no CRDT state by which to merge
 * the two. So Ben's edit becomes a sibling of the moved value, as it would have become a sibling of
 * any concurrent write, and the application's `merge` gets both.
 *
 * A *site* is a key at which the entry may be, with its siblings. `reunion.ts` finds the sites by
 * the forwarding addresses that moves leave behind. The *home* is the site that has the moved
 * value.
 */
import { equalBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { keptExpiryMs } from '../../../dynamo/core/versions/overdue.ts'
import type { CodecCollectionOptions } from '../../api/collections.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import type { BatchDependencies } from './batch.ts'
import { entryKey } from './collection-reads.ts'
import { codecFormat, plain } from './formats.ts'
import { codecMovesFrom, RepairRights } from './repair-rights.ts'
import { unlessRefused, type Repair, type Site } from './repair.ts'

export type CodecSite = Site<CodecCollectionOptions<unknown>>

/** The next repair that these keys need, if any. */
export function codecRepairOf(
  dependencies: BatchDependencies,
  sites: readonly CodecSite[]
): Repair | undefined {
  const [home, rival] = sites.filter(({ siblings }) =>
    siblings.some(({ value, hasMissedMove }) => value !== undefined && !hasMissedMove)
  )
  // If the addresses lead to two values, nothing tells which of them is the moved entry.
  if (home === undefined || rival !== undefined) return undefined
  const lastMoveTime = Math.max(
    ...sites.flatMap(({ siblings }) => siblings.filter(({ isMove }) => isMove).map(timeOf))
  )
  for (const site of sites.filter(each => each !== home && each.mayWrite))
    for (const edit of site.siblings.filter(({ hasMissedMove }) => hasMissedMove)) {
      const repair = unlessRefused(() => forwarded(dependencies, edit, site, home, lastMoveTime))
      if (repair !== undefined) return repair
    }
  return undefined
}

const timeOf = ({ hybridTime }: SiblingInfo): number => hybridTime

/**
 * Deletes `edit` at its site, and writes it beside the values at `home`. The delete is enough if
 * `home` has an equal value already, or one that wins over the edit.
 */
function forwarded(
  dependencies: BatchDependencies,
  edit: SiblingInfo,
  site: CodecSite,
  home: CodecSite,
  lastMoveTime: number
): Repair | undefined {
  const { values, error } = site.format.read([edit])
  if (error !== undefined) return undefined
  site.format.check?.([edit])
  const removal = { site, replaces: [edit], movesTo: home.path }
  const { list, options, path } = home
  const codec = plain(options.codec)
  const bytes = codec.encode(values[0])
  const isAtHome = home.format
    .read(home.siblings)
    .values.some(each => equalBytes(codec.encode(each), bytes))
  // A forwarded edit is a new write. Where the last write wins, Ben's edit of Monday must not win
  // over what Ada has written at the destination on Tuesday. The move's own write at the
  // destination must not count as such an edit, so only a write after `lastMoveTime` wins.
  const hasLost =
    options.merge === 'last-write-wins' &&
    home.siblings.some(each => timeOf(each) > Math.max(timeOf(edit), lastMoveTime))
  if (isAtHome || hasLost) return [removal]
  const { collections, editor, engineLink } = dependencies
  // Under access rules, a device may forward another writer's edit only if that edit was stored
  // before the move (`repair-rights.ts`). With a codec this cannot be shown, because the tombstone
  // of a later repair looks like that of the move. So only the device that made the edit forwards
  // it.
  const moves = codecMovesFrom(site, home)
  if (!home.mayWrite || !new RepairRights(engineLink).isOwnEdit(site, edit, moves)) return undefined
  // The move may have changed the expiry, and siblings expire together.
  const expiresAtMs = keptExpiryMs(home.siblings)
  const formats = collections.formats(list, options, () => codecFormat(options))
  // The `false` is `isPut`: the edit is written as an update.
  const writer = editor.writer(entryKey(...path), false)
  const value = formats(path[1], expiresAtMs || Infinity).write(home.siblings, values[0], writer)
  // Both writes go into one batch, which sends its delete after its put. As two separate calls,
  // they would leave a gap in which Ada could resolve the conflict at the home. The edit would then
  // still be at its old key, and would be forwarded again.
  return [removal, { site: home, replaces: [], value, expiresAtMs, keepsMoveTombstone: true }]
}

/**
 * `peer.changes` at the running peer. It converts the pages of a list's change feed into what
 * callers get: entries with opaque (*sealed*) contexts, and cursors as text.
 */
import { fromBase64Url, toBase64Url } from '../../../dynamo/core/bytes/bytes.ts'
import { partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import { withoutOverdue } from '../../../dynamo/core/versions/overdue.ts'
import type { ListChanges } from '../../api/changes.ts'
import type { RangeEntry } from '../../api/requests.ts'
import type { Run } from '../../engine/driver/run.ts'
import type { FeedItem } from '../../sync/feed/feed-page.ts'
import { followList, type FollowingPeer } from '../../sync/feed/list-feed.ts'
import type { CheckedChanges } from '../../engine/input/call-input.ts'
import { withLargeTexts } from '../../sync/requests/large-texts.ts'
import { withSmallTexts } from '../../sync/requests/sealed-results.ts'
import { mapped } from '../../engine/runtime/iterators.ts'
import { textOf } from '../../support/text.ts'

/**
 * The prefix of a cursor's text. It versions the format, and makes sure that the text is never
 * empty.
 */
const cursorMark = 'c1.'

export function listChanges(
  peer: FollowingPeer,
  { list, cursor }: CheckedChanges,
  signal: AbortSignal | undefined
): AsyncIterable<ListChanges> {
  // A cursor that cannot be decoded counts as none, so the feed begins by sending the whole list.
  const bytes =
    cursor?.startsWith(cursorMark) === true
      ? fromBase64Url(cursor.slice(cursorMark.length))
      : undefined
  return mapped(
    followList(peer, list, { cursor: cursor === 'now' ? cursor : bytes, signal }),
    page => ({
      // The feed's generator holds on to its last page until the next one comes. `splice` empties
      // that page, so that its items do not stay in memory meanwhile.
      changes: (page.items as FeedItem[]).splice(0).map(item => entryOf(peer.run, item)),
      cursor: cursorMark + toBase64Url(page.cursor),
      reset: page.reset,
      isCurrent: page.isCurrent
    })
  )
}

function entryOf(run: Run, { key, record }: FeedItem): RangeEntry {
  const item = partsOf(key)?.[1] ?? key
  // Expired values are shown as deleted. The servers' time decides that, so `clockLeadMs`, by which
  // this peer's clock is ahead of theirs, is subtracted.
  const shown = withoutOverdue(record, run.clock.wallMs() - run.protocol.clockLeadMs)
  // Small values are decoded to text at once. `withLargeTexts` decodes a large one at its first
  // use.
  const result = withSmallTexts(run, key, { record: shown, from: 'owners' })
  const { values, texts, siblings } = result
  return withLargeTexts({
    key: key.slice(),
    item: item.slice(),
    itemText: textOf(item),
    values,
    texts,
    siblings,
    // The context is sealed only on demand, because sealing takes longer than all the rest, and
    // most readers of a feed never write.
    get context() {
      return result.context
    }
  })
}

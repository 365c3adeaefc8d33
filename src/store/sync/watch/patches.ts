/**
 * The messages from a watch to the tab that shows it. A watch runs in the tab that runs the peer.
 * The app may be in that tab or another, and keeps its own copy of the data
 * (`peer/mirror/mirror.ts`).
 *
 * A *view* is what the watch shows of a key or a range. A *patch* updates the tab's copy of the
 * view. The first patches of a range list all its items, and later ones have only the changes. So
 * when Ben ticks one of 10,000 tasks, Ada's tab gets a patch with one item.
 */
import type { ErrorCode } from '../../../dynamo/core/errors.ts'
import type { ContextSeal } from '../../../dynamo/core/versions/context-seal.ts'
import type { WholeRecord } from '../../../dynamo/core/versions/record.ts'
import type { Writers } from '../requests/read-results.ts'
import { writerOf } from '../../../dynamo/core/identifiers.ts'
import type { OfflineList, OfflineState } from '../../api/offline.ts'
import type { RangeChange, WatchChange } from '../../api/requests.ts'

/** The limits of one patch. They keep it so small that the tab can draw between two patches. */
export const patchMax = { items: 256, bytes: 256 * 1024 } as const

/**
 * One item of a range, as the watch shows it. The tab turns the record into the siblings and the
 * context that the app sees only when it needs them.
 */
export interface ShownItem {
  /** The second part of its key, as a name (`toMapKey`). */
  readonly name: string
  /**
   * In the tab that runs the peer, this is the peer's own object and not a copy. So the app must
   * get only copies of its values.
   */
  readonly record: WholeRecord
}

/** What a tab needs, beside the records of a patch, to build the results that the app sees. */
export interface RecordReader {
  /**
   * The peer ids of the members that wrote the records' siblings. A sibling names its writer only
   * by a replica id, at the start of its request id, so that is the map's key.
   */
  readonly writers: ReadonlyMap<string, string>
  /** The cluster's key for turning a record's vector clock into a context token for the app. */
  readonly seal: Pick<ContextSeal, 'cluster' | 'tag' | 'key'>
  /**
   * True for records that were read from the database before the peer ran. Their contexts are made
   * without the servers' time, which the others have (`peer/mirror/`).
   */
  readonly isEarly: boolean
}

/** The fields of a view that only the tab's own code reads, and that the app does not see. */
interface ViewStatus {
  /** False on a device that knows that it is offline, and has nothing of the key or the range. */
  readonly isKnown: boolean
  /**
   * True if an edit may build on this view without a read from the owners first. That is so if the
   * view is current, or if the device knows that it is offline.
   */
  readonly isEditable: boolean
  /**
   * A barrier, by which a tab learns that its copy has caught up with its writes. The tab calls
   * `markWatch` with a number. A view with that `mark` has every write that was answered before
   * that call. It is 0 at first.
   */
  readonly mark: number
}

export type KeyPatch = WatchChange & ViewStatus

/**
 * The state of a range's view: whether it is current or cached, whether it is whole, and where the
 * items beyond its limit begin.
 */
export interface RangeState extends Omit<RangeChange, 'entries'>, ViewStatus {
  /**
   * True while all that there is to show are the first pages of a download. A live value shows
   * them. The public call `watchRange` waits instead, because a program takes the first value that
   * it yields for the whole list.
   */
  readonly isFirstLoad?: boolean
  /**
   * True if the owners themselves may lack items. The app is then not told that the list is whole
   * (`isWhole`).
   */
  readonly isOrphaned?: boolean
}

export interface RangePatch {
  /**
   * True when a full listing begins. The listing ends with the next patch that has a `view`, and
   * the tab then drops all items that the listing has not named.
   */
  readonly isFirst: boolean
  /**
   * Items that are new or have changed. A full listing has them in the order of the range, and
   * later patches in any order.
   */
  readonly changed: readonly ShownItem[]
  readonly reader: RecordReader
  /** The names of the items that were deleted, or have left the window. */
  readonly removed: readonly string[]
  /**
   * `undefined` while more patches of the same change follow. The tab must not show any part of the
   * change before it has the last patch.
   */
  readonly view: RangeState | undefined
}

/**
 * Collects what a tab needs to turn these items into results: their writers, and the `seal` with
 * which contexts are made for callers.
 */
export function readerOf(
  items: readonly ShownItem[],
  members: Writers,
  { cluster, tag, key }: ContextSeal,
  isEarly = false
): RecordReader {
  const writers = new Map<string, string>()
  for (const { record } of items)
    for (const { request } of record.siblings) {
      const replica = writerOf(request)
      const member = writers.has(replica) ? undefined : members.ofReplica(replica)
      if (member !== undefined) writers.set(replica, member.peerId)
    }
  return { writers, seal: { cluster, tag, key }, isEarly }
}

/**
 * The download progress of a list that is kept offline. The error is plain data, because an error
 * object does not reach another tab intact.
 */
export interface OfflineListStatus extends Omit<OfflineList, 'error'> {
  readonly error: { readonly code: ErrorCode; readonly message: string } | undefined
}

export interface OfflineUpdate extends Pick<OfflineState, 'bytes' | 'bytesMax'> {
  readonly lists: readonly OfflineListStatus[]
}

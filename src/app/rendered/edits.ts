/**
 * Lets a server-rendered page edit a collection while its peer is still loading. The *rendered
 * rows* are the entries that the server has read and sent with the page. Until the peer has loaded,
 * an edit is shown optimistically on those rows, and is queued in memory. Once the peer is there,
 * the queued edits are replayed on the real collection.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { CollectionReads, DataTypeCollection } from '../../store/api/collections.ts'
import { boundBytes, isForPeer } from '../../store/api/first-value.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { Rendered } from '../../store/api/rendered.ts'
import type { Live } from '../../store/support/live.ts'
import { isSameData } from '../../store/support/same-data.ts'
import { earlyRows } from './early-rows.ts'
import { jsonCopy } from './json-copy.ts'
import { isUserGone } from './page-logins.ts'
import { makeWaitingEdits, waitForPeer, waitingMax } from './waiting-edits.ts'

/** `put`, `update` and `delete` of a collection with a data type. */
export type Edits<Value> = Pick<DataTypeCollection<Value>, 'put' | 'update' | 'delete'>

export type CollectionOf<Value> = (peer: Peer) => DataTypeCollection<Value>

export interface EditDependencies<Value> {
  readonly peer: Peer | undefined
  readonly collectionOf: CollectionOf<Value>
  readonly rendered: Rendered<Value> | undefined
}

type Change<Value> = (value: Value | undefined) => Value | undefined

/**
 * Returns the three calls. Each asks for the `dependencies` anew, because an event handler that
 * holds these calls may have been made before the peer had loaded.
 */
export function editsOn<Value>(dependencies: () => EditDependencies<Value>): Edits<Value> {
  const target = (): Edits<Value> => {
    const { peer, collectionOf, rendered } = dependencies()
    if (peer !== undefined) {
      // The queued edits are replayed first, so that this edit follows them.
      makeWaitingEdits(peer)
      return collectionOf(peer)
    }
    if (rendered !== undefined && !isUserGone(rendered)) return earlyEdits(rendered, collectionOf)
    throw new StoreError('ERR_CLOSED', 'The page has no peer, and no rendered rows to edit.')
  }
  const update = async (...input: Parameters<Edits<Value>['update']>): Promise<unknown> =>
    target().update(...input)
  return {
    put: async (...input) => target().put(...input),
    update: update as Edits<Value>['update'],
    delete: async (...input) => target().delete(...input)
  }
}

const bases = /* @__PURE__ */ new WeakMap<Rendered, { peer: object; live: Live<unknown> }>()

/**
 * Returns a live query that starts from the rendered rows. While it has a subscriber, the peer
 * knows those rows, so a replayed edit can build on them without a read from the network. All edits
 * of the same rendered rows share one such query.
 */
function baseOfEdits<Value>(
  collection: CollectionReads<Value>,
  initial: Rendered<Value>
): Live<unknown> {
  const known = bases.get(initial)
  if (known?.peer === collection.peer) return known.live
  const live =
    'id' in initial
      ? collection.liveEntry(initial.id, { initial })
      : collection.live({
          initial,
          from: boundBytes(initial.from),
          to: boundBytes(initial.to),
          reverse: initial.reverse,
          // The live query that draws the screen will start from the rows that this query holds. So
          // the limit must cover all rows on the screen: the rendered rows (`writes` has one item
          // for each), and at most one more for each queued edit.
          limit: initial.writes.length + waitingMax
        })
  bases.set(initial, { peer: collection.peer, live })
  return live
}

function earlyEdits<Value>(
  rendered: Rendered<Value>,
  collectionOf: CollectionOf<Value>
): Edits<Value> {
  const rows = earlyRows(rendered)
  const queueEdit = <Result>(
    id: string,
    optimisticValue: Value | undefined,
    call: (collection: DataTypeCollection<Value>) => Promise<Result>
  ): Promise<Result> => {
    const replay = async (peer: Peer): Promise<Result> => {
      if (!isForPeer(rendered, peer))
        throw new StoreError('ERR_NOT_ADMITTED', 'Another user has logged in. Nothing was written.')
      const collection = collectionOf(peer)
      const unsubscribe = baseOfEdits(collection, rendered).subscribe(() => undefined)
      return call(collection).finally(unsubscribe)
    }
    const { promise, resolve } = Promise.withResolvers<Result>()
    waitForPeer({ cluster: rendered.cluster, make: peer => resolve(replay(peer)) })
    rows.set(id, optimisticValue)
    return promise
  }
  const update = async (
    ...[id, change, options]: Parameters<Edits<Value>['update']>
  ): Promise<unknown> => {
    // The id is outside the range that the server has read, so there is no value to run `change`
    // on. The edit is queued, and nothing is shown for it.
    if (!rows.knows(id))
      return queueEdit(id, undefined, collection => collection.update(id, change, options))
    const before = rows.get(id)
    const changed = change(before && jsonCopy(before))
    if (changed === undefined) return undefined
    const after = jsonCopy(changed)
    // If the peer has the value that the page showed, the shown result is written. Otherwise the
    // change runs again on the newer value.
    const replayedChange: Change<Value> = now => (isSameData(now, before) ? after : change(now))
    return queueEdit(id, after, collection => collection.update(id, replayedChange, options))
  }
  return {
    put: (id, given, options) => {
      const value = jsonCopy(given)
      return queueEdit(id, value, collection => collection.put(id, value, options))
    },
    update: update as Edits<Value>['update'],
    delete: (id, options) => queueEdit(id, undefined, collection => collection.delete(id, options))
  }
}

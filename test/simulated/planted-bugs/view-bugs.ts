/** The planted bugs of a device's confirmed state, and of the watches that keep it up to date. */
import type { PlantedBug } from './planted-bug.ts'

const foundBy = 'simulated/store/sync/local-view.test.ts'
const onDisk = 'nodejs/store/sync/kept-copies.test.ts'

const keepingOffline = 'simulated/store/sync/keeping-offline.test.ts'
const wholeLists = 'simulated/store/sync/whole-lists.test.ts'
const rendered = 'simulated/app/rendered.test.ts'

export const viewBugs: readonly PlantedBug[] = [
  {
    name: 'owner-does-not-confirm',
    breaks: "a server's own write leaves its watch if the feed is late",
    file: 'store/sync/outbox/acknowledgements.ts',
    find: 'if (!isRepetition) this.#steps.confirm(',
    replace: 'if (!isRepetition && !this.#dependencies.options.durable) this.#steps.confirm(',
    foundBy: 'simulated/store/sync/watching.test.ts'
  },
  {
    name: 'rendered-write-outranks-delete',
    breaks: 'an entry that was deleted offline is back among the rendered rows',
    file: 'store/peer/mirror/rendered-subject.ts',
    find: '!covers(record.context, parseDot(dot))',
    replace: '!covers(emptyRecord.context, parseDot(dot))',
    foundBy: rendered
  },
  {
    name: 'rendered-edit-replaces-copy',
    breaks: 'an edit of rendered rows erases a write that the back end had missed',
    file: 'store/peer/collections/entry-write.ts',
    find: '[...stale, ...missedMoves]',
    replace: 'missedMoves',
    foundBy: rendered
  },
  {
    name: 'new-item-outdates-nothing',
    breaks: 'offline, a list with a hole before its newest item is called whole',
    file: 'store/sync/local/local-view.ts',
    find: 'if (!isInReplica) this.cache.recordArrival',
    replace: 'if (isInReplica) this.cache.recordArrival',
    foundBy: wholeLists
  },
  {
    name: 'two-moments-are-one',
    breaks: 'parts of a list from two contacts are called one whole',
    file: 'store/sync/local/cache-rows.ts',
    find: '.filter(({ from, before }) => from < before)',
    replace:
      '.map((span, _, all) => (all.length > 1 ? { from: prefixName(list), before: prefixName(list) + forwards.end } : span))',
    foundBy: wholeLists
  },
  {
    name: 'download-is-whole-at-once',
    breaks: 'the first pages of a download are called whole',
    file: 'store/sync/watch/list-follower.ts',
    find: '(isCurrent || check !== undefined)',
    replace: '(isCurrent || check !== null)',
    foundBy: keepingOffline
  },
  {
    name: 'download-starts-over',
    breaks: 'a cursor in the middle of a reset is not resumed',
    file: 'dynamo/protocol/feed/cursor.ts',
    find: 'last.length > 0 &&',
    replace: 'last.length < 0 &&',
    foundBy: keepingOffline
  },
  {
    name: 'window-starts-over',
    breaks: 'a long window is read from its start after each break',
    file: 'store/sync/watch/list-follower.ts',
    find: '? this.downloaded : []',
    replace: '? this.downloaded.slice(0, 0) : []',
    foundBy: keepingOffline
  },
  {
    name: 'replica-of-a-device-is-whole',
    breaks: 'a device that owns a list has missed some items, and calls it whole',
    file: 'store/sync/local/local-view.ts',
    find: 'return !options.durable &&',
    replace: 'return options.durable &&',
    foundBy: keepingOffline
  },
  {
    name: 'stopping-peer-evicts',
    breaks: 'the last read of a peer that stops pushes an offline list out',
    file: 'store/sync/watch/fetched-list.ts',
    find: 'this.#following?.abort()',
    replace: 'this.#following = void this.#following?.abort()',
    foundBy: keepingOffline
  },
  {
    name: 'page-is-merged',
    breaks: 'after a reap, a page brings the old value back as a sibling',
    file: 'store/sync/watch/watched-items.ts',
    find: 'else if (!isEarlier) this.#setConfirmed(item, record)',
    replace: 'else if (!isEarlier) this.#setConfirmed(item, mergeRecords(item.record, record))',
    foundBy
  },
  {
    name: 'absence-corrects-nothing',
    breaks: 'a watch keeps a value whose delete the owners have forgotten',
    file: 'store/sync/watch/watched-items.ts',
    find: "(order === 'newer' && record.siblings.length > 0)\n",
    replace: "order === 'newer'\n",
    foundBy
  },
  {
    name: 'check-is-ignored',
    breaks: 'a kept list that differs from its cursor stays wrong',
    file: 'store/sync/watch/checksum-check.ts',
    find: 'local === this.ownersChecksum',
    replace: 'this.ownersChecksum >= 0',
    foundBy
  },
  {
    name: 'reset-removes-nothing',
    breaks: 'an item that a reset does not name stays',
    file: 'store/sync/watch/list-follower.ts',
    find: 'name => listed.has(name))',
    replace: 'name => listed.has(name) || true)',
    foundBy
  },
  {
    name: 'lost-write-stays-shown',
    breaks: 'a write that all owners have lost is shown for ever',
    file: 'store/sync/watch/mismatches.ts',
    find: 'items().replace(key, found.confirmed)',
    replace: 'items().mergeWrites(key, found.confirmed)',
    foundBy
  },
  {
    name: 'absent-owner-is-overruled',
    breaks: 'a write leaves the screen while the only server that has it is away',
    file: 'store/sync/watch/mismatches.ts',
    find: 'protocol.owners(key)',
    replace: 'protocol.countedOwners(key)',
    foundBy
  },
  {
    name: 'window-skips-its-owner',
    breaks: 'a window never shows a write that the followed owner had before the others',
    file: 'store/sync/watch/watch-reads.ts',
    find: 'owner === undefined || replied.includes(owner)',
    replace: 'owner === undefined || replied.length > 0',
    foundBy
  },
  {
    name: 'part-is-whole',
    breaks: 'offline, a part of a list is said to be all of it',
    file: 'store/sync/requests/ranges.ts',
    find: 'markComplete(reading.next)',
    replace: 'markComplete(undefined)',
    foundBy
  },
  {
    name: 'damaged-list-is-whole',
    breaks: 'a list with a damaged row keeps its mark and its cursor',
    file: 'store/sync/local/local-view.ts',
    find: 'cache.forgetDamaged(keyOfRow(row))',
    replace: 'cache.forget(keyOfRow(row))',
    foundBy
  },
  {
    name: 'overdue-sibling-revived',
    breaks: 'a late edit brings an overdue value back into a new one',
    file: 'dynamo/core/versions/overdue.ts',
    find: 'isAlive(other) && renews(other, sibling)',
    replace: 'isAlive(other)',
    foundBy: 'simulated/store/engine/expiry.test.ts'
  },
  {
    name: 'overdue-stays-live',
    breaks: 'offline, a live view keeps a value after its time',
    file: 'store/sync/watch/watched-items.ts',
    find: 'isGone ? forgetAtMs : this.#expiryMs(record, shown)',
    replace: 'isGone ? forgetAtMs : Infinity',
    foundBy
  },
  {
    name: 'kept-copy-is-no-echo',
    breaks:
      'after a reload, an own write that is not acknowledged yet comes back beside its delete',
    file: 'store/sync/outbox/entries.ts',
    find: 'entry.recordEcho(confirmed)',
    replace: 'void confirmed',
    foundBy
  },
  {
    name: 'cursor-before-its-page',
    breaks: 'a cursor is stored before all rows of its page are',
    file: 'store/sync/local/cache-writes.ts',
    find: 'rows.length === this.#rows.size',
    replace: 'rows.length <= this.#rows.size',
    foundBy: onDisk
  },
  {
    name: 'list-evicted-in-part',
    breaks: 'the items of a list stay behind when its cursor is evicted',
    file: 'store/sync/local/cached-copies.ts',
    find: 'this.items(list)) this.forget(fromMapKey(item))',
    replace: 'this.items(list)) this.invalidateListOf(fromMapKey(item))',
    foundBy: onDisk
  },
  {
    name: 'kept-copy-goes-too-soon',
    breaks: 'a device forgets what it has shown, because its replica has got another write',
    file: 'store/sync/local/local-view.ts',
    find: 'hasAll(await this.stored.replica(key), copy)',
    replace: 'copy.siblings.length >= 0',
    foundBy
  },
  {
    name: 'read-passes-the-list-by',
    breaks: 'an edit is made to less than a kept list shows',
    file: 'store/sync/local/local-view.ts',
    find: 'const confirmed = inMemory ?? answer',
    replace: 'const confirmed = this.#inMemory(key) ?? (inMemory && answer) ?? answer',
    foundBy: 'simulated/store/collections/edits-at-once.test.ts'
  },
  {
    name: 'hidden-value-shows-again',
    breaks: 'a value comes back beside its successor when a page no longer names it',
    file: 'store/sync/watch/watched-items.ts',
    find: 'withHiddenWritesNamed(record, item.record)',
    replace: 'withHiddenWritesNamed(record)',
    foundBy
  },
  {
    name: 'page-names-no-lost-write',
    breaks: 'a write that its server has lost stands beside the one that has replaced it',
    file: 'dynamo/protocol/feed/page-items.ts',
    find: 'index < namesMax || isUnconfirmed(write)',
    replace: 'index < namesMax && isUnconfirmed(write)',
    foundBy
  },
  {
    name: 'replica-outranks-absence',
    breaks: 'a deleted item is back after a reload',
    file: 'store/sync/local/stored-view.ts',
    find: 'wasDeletedBy(replica, kept.usedMs)',
    replace: 'wasDeletedBy(replica, 0)',
    foundBy
  },
  {
    name: 'old-delete-uncovers-replica',
    breaks: 'a deleted item is back when its old delete is forgotten',
    file: 'store/sync/local/local-view.ts',
    find: '!hasValue((await this.stored.replica(key)) ?? emptyRecord)',
    replace: '!hasValue((await this.cache.find(key)) ?? emptyRecord)',
    foundBy
  },
  {
    name: 'dropped-copy-outranks-absence',
    breaks: 'a deleted item is back when the replica gives up its copy',
    file: 'store/sync/local/cached-copies.ts',
    find: 'wasDeletedBy(record, known.usedMs)',
    replace: 'wasDeletedBy(record, 0)',
    foundBy: onDisk
  },
  {
    name: 'watched-copy-lingers',
    breaks: "on a busy server, a teammate's edit waits for a batch of spare copies",
    file: 'dynamo/protocol/requests/deferred-copies.ts',
    find: 'if (logs.countAwaited(put.key)) return none',
    replace: 'logs.countAwaited(put.key)',
    foundBy: 'simulated/store/collections/teammates.test.ts'
  },
  {
    name: 'engine-overtakes-first-rows',
    breaks: 'a list that depends on another is shown only when all copies are indexed',
    file: 'store/peer/tabs/head-start.ts',
    find: 'this.#cancelPause?.()',
    replace: 'void 0',
    foundBy: 'nodejs/store/tabs/head-start.test.ts'
  },
  {
    name: 'write-waits-for-first-rows',
    breaks: 'an edit is lost if its page is closed while lists are still being read',
    file: 'store/peer/tabs/carrier.ts',
    find: 'tab.headStart.end()\n    // `tab.direct`',
    replace: '// `tab.direct`',
    foundBy: 'nodejs/store/tabs/head-start.test.ts'
  }
]

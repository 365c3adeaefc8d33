/**
 * One-line bugs that the simulator must find. If you change one of these lines, move its bug to the
 * code that now has the same job. A bug that the simulator no longer finds shows a hole in its
 * workload, its faults or its checkers.
 *
 * Some bugs are left to `test/simulated/dynamo`, because few seeds reach them: a hint counts
 * although its write failed; one damaged row causes the loss of others; a copy whose actor was
 * truncated restarts its counter; epochs are leased twice.
 */
import { absenceBugs } from './absence-bugs.ts'
import { accessBugs } from './access-bugs.ts'
import { albumBugs } from './album-bugs.ts'
import { batchBugs } from './batch-bugs.ts'
import { conflictBugs } from './conflict-bugs.ts'
import { dayBugs } from './day-bugs.ts'
import { deviceBugs } from './device-bugs.ts'
import { editBugs } from './edit-bugs.ts'
import { excuseBugs } from './excuse-bugs.ts'
import { friendsBugs } from './friends-bugs.ts'
import { boxBugs } from './box-bugs.ts'
import { deriveBugs } from './derive-bugs.ts'
import { hookBugs } from './hook-bugs.ts'
import { modelBugs } from './model-bugs.ts'
import { moveBugs } from './move-bugs.ts'
import { outboxBugs } from './outbox-bugs.ts'
import { overloadBugs } from './overload-bugs.ts'
import type { PlantedBug } from './planted-bug.ts'
import { pageBugs } from './page-bugs.ts'
import { presenceBugs } from './presence-bugs.ts'
import { teamBugs } from './team-bugs.ts'
import { textBugs } from './text-bugs.ts'
import { restoreBugs } from './restore-bugs.ts'
import { ruleBugs } from './rule-bugs.ts'
import { viewBugs } from './view-bugs.ts'
import { linkBugs } from './link-bugs.ts'
import { lockoutBugs } from './lockout-bugs.ts'
import { peopleBugs } from './people-bugs.ts'
import { cardBugs } from './card-bugs.ts'
import { roleBugs } from './role-bugs.ts'
import { historyBugs } from './history-bugs.ts'
import { unsentBugs } from './unsent-bugs.ts'
import { mailboxBugs } from './mailbox-bugs.ts'
import { visitBugs } from './visit-bugs.ts'

export const plantedBugs: readonly PlantedBug[] = [
  ...absenceBugs,
  ...accessBugs,
  ...albumBugs,
  ...deviceBugs,
  ...dayBugs,
  ...restoreBugs,
  ...teamBugs,
  ...modelBugs,
  ...hookBugs,
  ...deriveBugs,
  ...boxBugs,
  ...editBugs,
  ...conflictBugs,
  ...excuseBugs,
  ...presenceBugs,
  ...textBugs,
  ...ruleBugs,
  ...viewBugs,
  ...outboxBugs,
  ...overloadBugs,
  ...pageBugs,
  ...batchBugs,
  ...moveBugs,
  ...linkBugs,
  ...peopleBugs,
  ...lockoutBugs,
  ...roleBugs,
  ...cardBugs,
  ...unsentBugs,
  ...historyBugs,
  ...mailboxBugs,
  ...visitBugs,
  ...friendsBugs,
  // Data types and expiry.
  {
    name: 'upgrades-add-up',
    breaks: 'two upgrades of one entry both count',
    file: 'store/crdt/upgrades.ts',
    find: 'if (upgrades.length < 2) return store',
    replace: 'if (upgrades.length < 99) return store',
    foundBy: 'simulated/store/collections/merges.test.ts'
  },
  {
    name: 'upgrade-undoes-removal',
    breaks: "one device's upgrade brings back what a user removed after another",
    file: 'store/crdt/merge.ts',
    find: '< removedAt',
    replace: '< removedAt * 0',
    foundBy: 'unit/store/crdt/upgrades.test.ts'
  },
  {
    name: 'remover-counts-inside-entry',
    breaks: 'an edit that wins over the removal of a key loses elements that its writer saw',
    file: 'store/crdt/merge.ts',
    find: 'removedInside(node, upgraders) ?? seen',
    replace: 'seen',
    foundBy: 'unit/store/crdt/histories.test.ts'
  },
  {
    name: 'recounted-key-replaces-count',
    breaks: 'a key that is added again replaces the count that a concurrent editor saw',
    file: 'store/crdt/actors.ts',
    find: 'traceOf(state.actor) === state.trace',
    replace: 'traceOf(state.actor) <= state.trace',
    foundBy: 'unit/store/crdt/histories.test.ts'
  },
  {
    name: 'merged-edits-inseparable',
    breaks: 'a removed count comes back with an edit whose writer never saw it',
    file: 'store/crdt/merge.ts',
    find: 'edits.length < 2 ||',
    replace: 'edits.length < 999 ||',
    foundBy: 'unit/store/crdt/histories.test.ts'
  },
  {
    name: 'put-skips-unchanged',
    breaks: 'a later put loses a field that looked unchanged',
    file: 'store/crdt/data-types.ts',
    find: "!isChanged && !edit.isNew && edit.kind !== 'put'",
    replace: '!isChanged && !edit.isNew',
    foundBy: 'simulated/store/collections/merges.test.ts'
  },
  {
    name: 'actor-goes-on-blindly',
    breaks: 'an edit of a stale value overwrites the last count of its actor',
    file: 'store/crdt/actors.ts',
    find: 'seen.get(actor) !== counter',
    replace: 'counter < 0',
    foundBy: 'unit/store/crdt/histories.test.ts'
  },
  {
    name: 'retired-while-offline',
    breaks: 'a restored device retires the actors of its other life',
    file: 'store/peer/collections/formats.ts',
    find: 'bytes = siblings.every(isAtOwners) ?',
    replace: 'bytes = siblings.every(() => isAtOwners) ?',
    foundBy: 'unit/store/crdt/histories.test.ts'
  },
  {
    name: 'summed-counts-stay',
    breaks: 'a retired actor counts twice beside a stale sibling',
    file: 'store/crdt/retirement.ts',
    find: '!isSummed(periods[index] as StartTimes)',
    replace: 'index >= 0 || !isSummed',
    foundBy: 'unit/store/crdt/histories.test.ts'
  },
  {
    name: 'overdue-value-shown',
    breaks: 'an offline edit of an overdue value is acknowledged and then deleted',
    file: 'dynamo/core/versions/overdue.ts',
    find: 'if (!siblings.some(isExpired)) return record',
    replace: 'if (siblings.length > 0) return record',
    foundBy: 'simulated/store/engine/expiry.test.ts'
  },
  {
    name: 'renewal-taken-for-new',
    breaks: 'a late edit is lost although its entry was renewed in time',
    file: 'dynamo/core/versions/overdue.ts',
    find: 'marker === undefined',
    replace: 'marker === undefined || wallTime > 0',
    foundBy: 'simulated/store/engine/expiry.test.ts'
  },
  {
    name: 'delete-taken-for-renewal',
    breaks: 'a late edit brings a deleted and expired value back into a new one',
    file: 'dynamo/core/versions/overdue.ts',
    find: 'generation <= dueGeneration ||',
    replace: 'generation >= 0 ||',
    foundBy: 'simulated/store/engine/expiry.test.ts'
  },
  {
    name: 'own-clock-trusted',
    breaks: 'a device with a wrong date replaces a value that is alive',
    file: 'dynamo/protocol/membership/server-clocks.ts',
    find: 'return this.#leadMs ?? 0',
    replace: 'return 0',
    foundBy: 'simulated/store/engine/expiry.test.ts'
  },
  // The feed of a list.
  {
    name: 'feed-sum-of-values',
    breaks: 'a reader that crashed keeps an item that was created and deleted',
    file: 'dynamo/protocol/feed/list-sums.ts',
    find: 'record === undefined ? 0 : hashOf(key, recordHashBytes(record))',
    replace: 'checksumOf(key, record)',
    foundBy: 'simulated/dynamo/feed/feed.test.ts'
  },
  {
    name: 'feed-match-undated',
    breaks: 'a reader that crashed keeps an item whose tombstone was reaped',
    file: 'dynamo/protocol/feed/feed-server.ts',
    find: 'atMs <= state.atMs + time.graceMs / 2',
    replace: 'atMs + time.graceMs > 0',
    foundBy: 'simulated/dynamo/feed/feed.test.ts'
  },
  {
    name: 'feed-of-a-passing-owner',
    breaks: 'a server that owns a list only until another has joined serves it as empty',
    file: 'dynamo/protocol/feed/readiness.ts',
    find: '!stays(routing.self) &&',
    replace: '!stays(routing.self) && routing.isJoining(routing.self) &&',
    foundBy: 'simulated/dynamo/feed/feed.test.ts'
  },
  {
    name: 'feed-break-unnoticed',
    breaks: 'a log with a long hole resumes a reader that has a reaped item',
    file: 'dynamo/protocol/feed/list-logs.ts',
    find: 'Math.max(log.head.sinceMs, this.#unbroken.sinceMs)',
    replace: 'log.head.sinceMs',
    foundBy: 'simulated/dynamo/feed/feed.test.ts'
  },
  {
    name: 'feed-goes-back-unsaid',
    breaks: 'a reader that crashed keeps the older value of a lagging owner',
    file: 'dynamo/protocol/feed/follower.ts',
    find: '      yield* this.#deliver({})\n    }\n    this.#isFromNow',
    replace: '    }\n    this.#isFromNow',
    foundBy: 'simulated/dynamo/feed/feed.test.ts'
  },
  {
    name: 'feed-resets-unsaid',
    breaks: 'a reader that crashed during a reset resumes from its old cursor',
    file: 'store/sync/feed/list-feed.ts',
    find: 'reset && this.#lastPage.cursor.length > 0',
    replace: 'reset && this.#lastPage.cursor.length < 0',
    foundBy: 'simulated/dynamo/feed/feed.test.ts'
  },
  {
    name: 'feed-log-read-too-far',
    breaks: 'an owner reads changes that its sum does not have yet',
    file: 'dynamo/protocol/feed/feed-server.ts',
    find: 'number: logs.durable',
    replace: 'number: logs.durable + 1000',
    foundBy: 'simulated/dynamo/feed/feed.test.ts'
  },
  {
    name: 'feed-reports-reaps',
    breaks: 'a reap is sent to the watchers as a change',
    file: 'dynamo/protocol/feed/list-logs.ts',
    find: 'if (after !== undefined) this.dependencies.livePages.changed(log, key, after)',
    replace: 'this.dependencies.livePages.changed(log, key, after ?? (before as StoredRecord))',
    foundBy: 'simulated/dynamo/feed/feed.test.ts'
  },
  {
    name: 'feed-loss-as-reap',
    breaks: 'a reader keeps an item that the only owner has dropped',
    file: 'dynamo/protocol/feed/list-logs.ts',
    find: 'before !== undefined && !isDeleted(before)',
    replace: 'before !== undefined && !isDeleted(before) && before.siblings.length < 0',
    foundBy: 'simulated/dynamo/feed/feed.test.ts'
  },
  {
    name: 'feed-reset-with-tombstones',
    breaks: 'a reset sends tombstones',
    file: 'dynamo/protocol/feed/feed-server.ts',
    find: '({ record }) => !isDeleted(record)',
    replace: '({ record }) => !isDeleted(record) || record.siblings.length > 0',
    foundBy: 'simulated/dynamo/feed/feed.test.ts'
  },
  {
    name: 'feed-grant-not-checked',
    breaks: 'a watcher gets live pages after its ticket has shrunk',
    file: 'dynamo/protocol/feed/live-pages.ts',
    find: ' || !this.dependencies.rights.mayList(peer, prefix)',
    replace: '',
    foundBy: 'simulated/dynamo/feed/feed.test.ts'
  },
  {
    name: 'feed-gap-unseen',
    breaks: 'a watcher does not notice that a live page was lost',
    file: 'dynamo/protocol/feed/follower.ts',
    find: ' || live.after > version',
    replace: '',
    foundBy: 'simulated/dynamo/feed/feed.test.ts'
  },
  // Members that lie.
  {
    name: 'forged-stamps-kept',
    breaks: 'forged stamps push honest actors out of a context for good',
    file: 'dynamo/core/versions/coordinated-puts.ts',
    find: 'highestStamp(context) <= ceiling',
    replace: 'ceiling > 0',
    foundBy: 'simulated/simulation/lies.test.ts'
  },
  {
    name: 'hash-ignores-request',
    breaks: 'anti-entropy does not see that a dot has two values',
    file: 'dynamo/core/versions/record-hash.ts',
    find: 'addWords(wordOf(request, 24), wordOf(request, 28) ^ (value?.length ?? -1))',
    replace: 'void [request, value]',
    foundBy: 'simulated/simulation/lies.test.ts'
  },
  {
    name: 'flood-takes-reserve',
    breaks: 'a flood leaves no room for honest writes',
    file: 'dynamo/protocol/replica/reserves.ts',
    find: 'Math.floor(max * reservedShare)',
    replace: '0',
    foundBy: 'simulated/simulation/lies.test.ts'
  },
  {
    name: 'births-not-counted',
    breaks: 'new keys that arrive together exceed the limit',
    file: 'dynamo/protocol/replica/replica-operation.ts',
    find: 'index.keys + this.#pendingNewKeys',
    replace: 'index.keys',
    foundBy: 'simulated/simulation/lies.test.ts'
  },
  {
    name: 'retry-sent-as-own',
    breaks: 'a coordinator is accused of the lies that its retry passes on',
    file: 'dynamo/protocol/requests/put-coordinator.ts',
    find: ' && this.#puts.every(put => put.write?.wallTime !== 0)',
    replace: '',
    foundBy: 'simulated/simulation/lies.test.ts'
  },
  {
    name: 'giver-waited-for-ever',
    breaks: 'a peer that claims to have more keeps others from repairing an owner',
    file: 'dynamo/protocol/partition/comparison-server.ts',
    find: 'this.nowMs - sinceMs < waitMsMax',
    replace: 'waitMsMax > 0',
    foundBy: 'simulated/simulation/lies.test.ts'
  },
  {
    name: 'withheld-value-waited-for',
    breaks: 'one owner that withholds a value fails every read',
    file: 'dynamo/protocol/requests/get-coordinator.ts',
    find: 'const timeoutShare = 0.8',
    replace: 'const timeoutShare = 2',
    foundBy: 'simulated/simulation/lies.test.ts'
  },
  {
    name: 'lost-value-still-supersedes',
    breaks: 'a read is empty when the holder of the latest value loses it',
    file: 'dynamo/protocol/requests/get-coordinator.ts',
    find: 'this.#mergeAgain()\n    return this.#firstMissing()',
    replace:
      'this.#merged = siblingsAlone(this.#merged.siblings.filter(held => held.dot !== dot)); return this.#firstMissing()',
    foundBy: 'simulated/dynamo/requests/digest-reads.test.ts'
  },
  {
    name: 'any-incarnation-taken',
    breaks: 'a forged eviction cannot be refuted',
    file: 'dynamo/protocol/membership/membership.ts',
    find: 'incarnation <= ceilingAt(this.io.now.wallMs)',
    replace: 'true',
    foundBy: 'simulated/simulation/lies.test.ts'
  },
  // Versions: what a write supersedes, and what a merge keeps.
  {
    name: 'merge-forgets-sibling',
    breaks: 'a merge drops a sibling that the other side has not seen',
    file: 'dynamo/core/versions/record.ts',
    find: 'if (!covers(b.context, mine.dot)) merged.push(mine)',
    replace: 'continue'
  },
  {
    name: 'last-write-by-the-wall-clock',
    breaks:
      'under last-write-wins, a write loses to an earlier one after the wall clock was set back',
    file: 'dynamo/core/versions/hybrid-clock.ts',
    find: 'Math.max(latest, time + 1)',
    replace: 'Math.max(latest, 0)'
  },
  {
    name: 'part-knows-all',
    breaks: 'one part of a large record supersedes the siblings in the other parts',
    file: 'dynamo/core/versions/record-parts.ts',
    find: 'record: siblingsAlone(siblings), hasValues',
    replace: 'record: { context: record.context, siblings }, hasValues'
  },
  {
    name: 'large-record-in-one-piece',
    breaks: 'a record is sent in one piece however large it is',
    file: 'dynamo/core/versions/record-parts.ts',
    find: 'sizeOf(record.siblings) <= bytesMax',
    replace: 'sizeOf(record.siblings) <= bytesMax * 1000'
  },
  {
    name: 'context-names-no-writes',
    breaks: 'a retried write comes back when the next coordinator holds only its other dot',
    file: 'dynamo/protocol/replica/replica-operation.ts',
    find: 'this.#afterGraves(seen, row, graves)',
    replace: 'this.#afterGraves({ ...seen, writes: [] }, row, graves)',
    foundBy: 'simulated/dynamo/requests/repeated-requests.test.ts'
  },
  {
    name: 'merge-revives-superseded',
    breaks: 'a merge keeps a sibling that the other side has superseded',
    file: 'dynamo/core/versions/record.ts',
    find: 'if (!covers(a.context, theirs.dot)) merged.push(theirs)',
    replace: 'merged.push(theirs)'
  },
  {
    name: 'merge-drops-context',
    breaks: 'a merge joins the siblings, and keeps the context of one side',
    file: 'dynamo/core/versions/record.ts',
    find: 'const joined = joinContexts(a.context, b.context)',
    replace: 'const joined = joinContexts(a.context, a.context)'
  },
  {
    name: 'merge-drops-loose-dots',
    breaks: 'a merge drops the loose dots of one side',
    file: 'dynamo/core/versions/causal-context.ts',
    find: 'normalised(vector, [...a.loose, ...b.loose].sort(compareDots))',
    replace: 'normalised(vector, [...a.loose].sort(compareDots))'
  },
  {
    name: 'merge-takes-last-counter',
    breaks: 'a merge of version vectors takes the counter that came last, not the highest',
    file: 'dynamo/core/versions/version-vector.ts',
    find: 'counter: Math.max(a.counter, b.counter)',
    replace: 'counter: b.counter'
  },
  {
    name: 'dot-claims-its-past',
    breaks:
      'a caller who has seen one write counts as having seen all earlier ones of that replica',
    file: 'dynamo/core/versions/causal-context.ts',
    find: '=== counter + 1)',
    replace: '> counter)'
  },
  {
    name: 'put-ignores-context',
    breaks: 'a put does not supersede what its context has seen',
    file: 'dynamo/core/versions/puts.ts',
    find: 'withDots(context, seen,',
    replace: 'withDots({ vector: new Map(), loose: [] }, seen.slice(-1),'
  },
  {
    name: 'put-erases-unseen',
    breaks: 'a put supersedes what the coordinator has seen, not what the caller has',
    file: 'dynamo/core/versions/puts.ts',
    find: 'const dropped = supersededBy(record.siblings, context, writes)',
    replace: 'const dropped = supersededBy(record.siblings, record.context, writes)'
  },
  {
    name: 'delta-has-whole-context',
    breaks:
      "a put is replicated with the coordinator's whole context, and erases siblings that its caller has never seen",
    file: 'dynamo/protocol/replica/replica-operation.ts',
    find: 'dot,\n      withLongContext(delta, merged),',
    replace: 'dot,\n      { context: merged.context, siblings: delta.siblings },'
  },
  {
    name: 'last-write-wins',
    breaks: 'an incoming record replaces the copy instead of being merged',
    file: 'dynamo/protocol/replica/replica-operation.ts',
    find: 'mergeHeld(copy, ',
    replace: 'mergeHeld(emptyRecord, '
  },
  {
    name: 'retry-writes-again',
    breaks: 'a retry is written again although the record has its first write',
    file: 'dynamo/protocol/replica/replica-operation.ts',
    find: 'return repeatEarlierWrite(row, ',
    replace: 'return this.nowMs >= 0 ? undefined : repeatEarlierWrite(row, '
  },
  {
    name: 'superseded-retry-writes-again',
    breaks: 'a retry of a write that was superseded is written once more',
    file: 'dynamo/core/versions/order.ts',
    find: 'current.superseded.find(write => write.request === request)',
    replace: 'current.superseded.find(write => write.request === current.request)'
  },
  {
    name: 'context-forgets-nobody',
    breaks: 'a context remembers every actor that ever wrote the key',
    file: 'dynamo/core/versions/causal-context.ts',
    find: 'if (vector.size <= actorsMax && loose.length <= dotsMax) return context',
    replace: 'if (vector.size <= actorsMax || loose.length <= dotsMax) return context'
  },

  // Actors and epochs: no dot twice.
  {
    name: 'epoch-not-in-actor',
    breaks: 'a recreated copy mints under the actor of the previous copy',
    file: 'dynamo/protocol/replica/replica-operation.ts',
    find: 'actorOf(this.mintingId, next.epoch)',
    replace: 'actorOf(this.mintingId, Math.min(next.epoch, 1))'
  },

  // Durability: no acknowledgement before the write is on disk.
  {
    name: 'effects-before-durable',
    breaks: 'effects that wait for a write are performed before it is durable',
    file: 'dynamo/protocol/replica/replica.ts',
    find: "emit({ kind: 'write', batch, then, done,",
    replace: "for (const early of then) this.io.emit(early); emit({ kind: 'write', batch, done,"
  },
  {
    name: 'same-dot-after-failed-write',
    breaks: 'a replicated dot is minted again after a failed write at its coordinator',
    file: 'dynamo/protocol/replica/replica-operation.ts',
    find: 'if (isMinted) this.mintingId',
    replace: "if (isMinted && failure === 'overloaded') this.mintingId"
  },
  {
    name: 'anybody-coordinates',
    breaks: 'a tab coordinates writes although a durable peer is reachable',
    file: 'dynamo/protocol/partition/routing.ts',
    find: 'routing.isDurable(peer) && isCandidate(peer)',
    replace: 'isCandidate(peer)'
  },
  {
    name: 'reads-before-durable',
    breaks: 'a read is answered with a row that is not durable yet',
    file: 'dynamo/protocol/replica/replica.ts',
    find: 'writing = { row, operations: applied, change,',
    replace: 'writing = { row: (slot.row = row), operations: applied, change,'
  },
  {
    name: 'endless-queue',
    breaks: 'any number of calls may wait at a peer',
    file: 'store/engine/driver/calls.ts',
    find: 'this.#operations < this.#inFlightMax ||',
    replace: 'this.#operations >= 0 ||'
  },
  {
    name: 'gone-disk-not-noticed',
    breaks: 'a peer treats the loss of its storage as single failed calls',
    file: 'store/engine/driver/driver.ts',
    find: 'goneCodes.has(error.code)',
    replace: "goneCodes.has(error.code) && error.code === 'ERR_STORE_LOCKED'",
    foundBy: 'simulated/dynamo/membership/settling.test.ts'
  },
  {
    name: 'failed-write-stays',
    breaks: 'a row whose write failed is kept in memory as if it were stored',
    file: 'dynamo/protocol/replica/replica.ts',
    find: 'if (slot.writing !== undefined) this.dependencies.hints.written(slot.key, false)',
    replace: 'if (slot.writing !== undefined) this.#setRow(slot, slot.writing.row)'
  },

  // Quorums.
  {
    name: 'one-peer-counts-twice',
    breaks: 'a duplicated acknowledgement counts twice',
    file: 'dynamo/core/quorum-tally.ts',
    find: 'if (tally.acknowledged.includes(peer)) return tally',
    replace: 'if (tally.failed.includes(peer)) return tally'
  },
  {
    name: 'one-short-of-a-quorum',
    breaks: 'a write is acknowledged one peer short of W',
    file: 'dynamo/protocol/requests/write-quorum.ts',
    find: ' acknowledged.length >=',
    replace: ' acknowledged.length + 1 >='
  },
  {
    name: 'asked-counts-as-answered',
    breaks: 'a peer that was asked counts as one that acknowledged',
    file: 'dynamo/protocol/requests/write-quorum.ts',
    find: ' acknowledged.length >=',
    replace: ' acknowledged.length + tally.pending.length >='
  },
  {
    name: 'refusal-counts',
    breaks: 'a replica that refused counts as one that acknowledged',
    file: 'dynamo/protocol/requests/put-coordinator.ts',
    find: "this.recordReply(from, status === 'ok')",
    replace: "this.recordReply(from, status !== 'overloaded')"
  },
  {
    name: 'retry-gets-smaller-quorum',
    breaks: 'a retry that asks for a larger W gets the answer of the first try',
    file: 'dynamo/protocol/requests/open-puts.ts',
    find: 'if (remembered !== undefined && remembered.acknowledged.length >= quorumFor(remembered.n))',
    replace: 'if (remembered !== undefined)'
  },
  {
    name: 'stray-is-forgotten',
    breaks: 'in a busy ring, a late copy of a hedged put undoes a delete',
    file: 'dynamo/protocol/replica/superseded-writes.ts',
    find: ' ?? this.#pinned.get(name)?.write',
    replace: '',
    foundBy: 'simulated/dynamo/requests/stray-puts.test.ts'
  },
  {
    name: 'doubt-is-denied',
    breaks: 'a write whose coordinator vanished is reported as not stored',
    file: 'dynamo/protocol/requests/put-request.ts',
    find: 'return this.#mayHaveWritten || this.#attempts.length > 0',
    replace: 'return this.#attempts.length > 0'
  },
  {
    name: 'late-dot-stays',
    breaks: 'the second dot of a hedged put comes back as a sibling',
    file: 'dynamo/protocol/replica/replica-operation.ts',
    find: 'previous?.request === request && covers',
    replace: 'previous?.request === request && this.nowMs < 0 && covers',
    foundBy: 'simulated/dynamo/requests/slow-server.test.ts'
  },
  {
    name: 'late-dot-is-shown',
    breaks: 'a hedged put wins last-write-wins over the puts after it',
    file: 'dynamo/core/versions/record.ts',
    find: 'wallTime < shown.wallTime ? { ...shown, wallTime } : shown',
    replace: 'dots.find(each => each.wallTime > wallTime) ?? shown',
    foundBy: 'simulated/dynamo/requests/slow-server.test.ts'
  },
  {
    name: 'hedge-is-recorded',
    breaks: 'a hedged put gets a second history record',
    file: 'dynamo/protocol/requests/replica-server.ts',
    find: 'isTooSlow || couldCountTwice',
    replace: 'isTooSlow',
    foundBy: 'simulated/dynamo/requests/slow-server.test.ts'
  },
  {
    name: 'hedges-without-budget',
    breaks: 'every put of a slow ring is sent twice',
    file: 'dynamo/protocol/requests/hedging.ts',
    find: 'this.#tokens -= puts',
    replace: 'this.#tokens -= 0',
    foundBy: 'simulated/dynamo/requests/slow-server.test.ts'
  },
  {
    name: 'forward-taken-twice',
    breaks: 'a duplicate of a forwarded put is coordinated again',
    file: 'dynamo/protocol/requests/replica-server.ts',
    find: 'if (this.#seenPuts.get(name) === true) return',
    replace: '',
    foundBy: 'simulated/dynamo/requests/coordination.test.ts'
  },
  {
    name: 'empty-fallback-answers',
    breaks: 'fallbacks that hold nothing answer "not found" by themselves',
    file: 'dynamo/protocol/requests/quorum-read.ts',
    find: 'if (countedIn(serving) === 0 && !isValueFoundLate) return false',
    replace: '',
    foundBy: 'simulated/dynamo/requests/read-repair.test.ts'
  },
  {
    name: 'read-by-one-ring',
    breaks: 'during a ring change, a read needs a quorum only in the next ring',
    file: 'dynamo/protocol/requests/quorum-read.ts',
    find: 'if (hasQuorum(serving) && (serving === next || hasQuorum(next))) return true',
    replace: 'if (hasQuorum(next)) return true',
    foundBy: 'simulated/dynamo/handoff/reads-while-moving.test.ts'
  },
  {
    name: 'write-by-one-ring',
    breaks: 'during a ring change, a write needs a quorum only in the next ring',
    file: 'dynamo/protocol/requests/write-quorum.ts',
    find: 'hasQuorumAmong(quorum.serving, acknowledged, quorum)',
    replace: 'true',
    foundBy: 'simulated/dynamo/handoff/writes-while-joining.test.ts'
  },
  {
    name: 'newcomer-vouches',
    breaks: 'an owner with gaps replies as if it had none',
    file: 'dynamo/protocol/requests/replica-server.ts',
    find: 'hadGaps || (record === undefined && gaps.isIn(partition))',
    replace: 'false',
    foundBy: 'simulated/dynamo/handoff/lost-copies.test.ts'
  },
  // Repairs.
  {
    name: 'joining-peer-forgets-gaps',
    breaks: 'a peer that restarts while it joins says "not found" for keys that it never got',
    file: 'dynamo/protocol/handoff/transfer.ts',
    find: "if (!isSettled) this.dependencies.gaps.doubtAll('restart')",
    replace:
      "if (!isSettled && !this.dependencies.routing.isJoining(this.dependencies.routing.self)) this.dependencies.gaps.doubtAll('restart')",
    foundBy: 'simulated/dynamo/handoff/reads-while-moving.test.ts'
  },
  {
    name: 'reads-repair-nothing',
    breaks: 'a read does not repair stale owners',
    file: 'dynamo/protocol/requests/read-repair.ts',
    find: 'if (merged === emptyRecord) return []',
    replace: 'if (merged !== emptyRecord) return []'
  },
  {
    name: 'reads-repair-no-tombstone',
    breaks: 'a read does not repair an owner that lacks a delete',
    file: 'dynamo/protocol/requests/read-repair.ts',
    find: 'if (merged === emptyRecord) return []',
    replace:
      'if (merged === emptyRecord || merged.siblings.every(({ value }) => value === undefined)) return []'
  },
  {
    name: 'reads-repair-fallbacks',
    breaks: 'a read repairs fallbacks too, which own nothing',
    file: 'dynamo/protocol/requests/read-repair.ts',
    find: 'const stale = owners.filter(',
    replace: 'const stale = [...replies.keys(), ...owners.slice(0, 0)].filter('
  },
  {
    name: 'differences-not-given',
    breaks: 'anti-entropy finds the copies that a co-owner lacks, and does not hand them off',
    file: 'dynamo/protocol/anti-entropy/anti-entropy.ts',
    find: 'sender.give(peer, persistent)',
    replace: 'sender.give(peer, [])',
    foundBy: 'simulated/dynamo/anti-entropy/anti-entropy.test.ts'
  },
  {
    name: 'comparisons-never-begin',
    breaks: 'replicas that nobody reads are never compared',
    file: 'dynamo/protocol/anti-entropy/anti-entropy.ts',
    find: 'peer === undefined || !index.isComplete',
    replace: 'peer === undefined || index.isComplete',
    foundBy: 'simulated/dynamo/anti-entropy/anti-entropy.test.ts'
  },
  {
    name: 'compares-once',
    breaks:
      'anti-entropy treats a write under way as lost, because it does not check that the difference lasts',
    file: 'dynamo/protocol/anti-entropy/anti-entropy.ts',
    find: 'found.lacking.filter(difference => seen.has(nameOf(difference)))',
    replace: 'found.lacking',
    foundBy: 'simulated/dynamo/anti-entropy/anti-entropy.test.ts'
  },
  {
    name: 'trie-misses-writes',
    breaks: 'the Merkle trie in memory is not told of a write',
    file: 'dynamo/protocol/partition/key-index.ts',
    find: 'this.trie.replace(place, before &&',
    replace: 'if (after === undefined) this.trie.replace(place, before &&'
  },
  {
    name: 'index-row-not-written',
    breaks: 'the Merkle sum of a write is not kept on the disk',
    file: 'dynamo/protocol/replica/replica.ts',
    find: 'batch.push(...change.operations, ',
    replace: 'batch.push(...(row === undefined ? change.operations : []), '
  },
  {
    name: 'compares-other-partitions',
    breaks: 'co-owners with different rings compare sums over different partitions',
    file: 'dynamo/protocol/partition/comparison-server.ts',
    find: ': ring === routing.ring().digest)',
    replace: ": ring !== '')",
    foundBy: 'simulated/dynamo/membership/membership-disagreement.test.ts'
  },
  {
    name: 'trie-keeps-old-sums',
    breaks: 'the Merkle trie adds the new hash of a key without subtracting the old one',
    file: 'dynamo/core/merkle/trie-node.ts',
    find: '} else subtractAt(node, at)',
    replace: '}'
  },

  // Hints.
  {
    name: 'hint-gone-before-acknowledged',
    breaks: 'a hint is deleted when it is sent, not when it is acknowledged',
    file: 'dynamo/protocol/handoff/hinted-handoff.ts',
    find: "if (typeof reply === 'string') return reply",
    replace:
      "if (typeof reply === 'string') return yield* all(entries, ({ key, copy }) => this.#dropHint(target, key, copy)), reply"
  },
  {
    name: 'hint-gone-though-refused',
    breaks: 'a hint is deleted though its target could not store it',
    file: 'dynamo/protocol/handoff/hinted-handoff.ts',
    find: 'new Set(reply.stored)',
    replace: 'new Set(entries.keys())',
    foundBy: 'simulated/dynamo/handoff/hints.test.ts'
  },
  {
    name: 'hint-gone-though-copy-changed',
    breaks: 'a hint is deleted although the copy has changed since its delivery',
    file: 'dynamo/protocol/handoff/hinted-handoff.ts',
    find: ' || recordHash(row.record) !== recordHash(delivered)',
    replace: '',
    foundBy: 'simulated/dynamo/requests/late-messages.test.ts'
  },
  {
    name: 'hint-lost-when-deletion-fails',
    breaks: 'a hint whose deletion failed is forgotten in memory and stays on the disk',
    file: 'dynamo/protocol/handoff/hint-index.ts',
    find: 'if (!isDurable) this.#set',
    replace: 'if (!isDurable && !isRemoved) this.#set'
  },
  {
    name: 'copy-goes-with-first-hint',
    breaks: 'a fallback drops its copy while other owners still wait for theirs',
    file: 'dynamo/protocol/handoff/hinted-handoff.ts',
    find: 'ownsInEitherRing(routing, key) || this.holds(key)',
    replace: 'ownsInEitherRing(routing, key)',
    foundBy: 'simulated/dynamo/handoff/hints.test.ts'
  },
  {
    name: 'hint-counts-twice',
    breaks: 'a hint that is stored again counts twice, so the copy is never dropped',
    file: 'dynamo/protocol/handoff/hint-index.ts',
    find: 'Number(before !== undefined)',
    replace: 'Number(before !== undefined && hint === undefined)'
  },
  {
    name: 'hints-forgotten-at-start',
    breaks: 'a peer that restarts does not know its hints',
    file: 'dynamo/protocol/roles/member-peer.ts',
    find: 'for (const row of options.hintRows) this.hints.restore(row)',
    replace: ''
  },
  {
    name: 'stray-hints-wait-for-ever',
    breaks: 'a hint still waits for a target that no longer owns the key',
    file: 'dynamo/protocol/handoff/hinted-handoff.ts',
    find: 'owners.length > 0 && !owners.includes(target)',
    replace: 'owners.length < 0'
  },
  {
    name: 'no-hint-for-silent-owner',
    breaks: 'a silent owner gets no hint when no fallback is left',
    file: 'dynamo/protocol/requests/put-coordinator.ts',
    find: 'if (write !== undefined) spawn',
    replace: 'if (write === undefined) spawn'
  },
  {
    name: 'fallback-coordinator-hints-once',
    breaks:
      'a fallback that coordinates keeps hints only for owners that cannot be reached at the moment',
    file: 'dynamo/protocol/requests/sending-plan.ts',
    find: 'isFallback || routing.isClosed() ? others :',
    replace:
      'routing.isClosed() ? others : isFallback ? others.filter(owner => !recipients.has(owner)) :',
    foundBy: 'simulated/dynamo/handoff/last-copies.test.ts'
  },
  {
    name: 'kept-by-non-owner',
    breaks: 'a non-owner accepts a handoff and keeps the copy for ever',
    file: 'dynamo/protocol/handoff/receiver.ts',
    find: "if (!routing.ring().isOwner(routing.self, partition)) return done('refused')",
    replace: 'void [routing, partition]',
    foundBy: 'simulated/dynamo/requests/late-messages.test.ts'
  },
  {
    name: 'stand-in-gets-no-hint',
    breaks: 'a fallback is not told which owner to keep a hint for',
    file: 'dynamo/protocol/requests/put-coordinator.ts',
    find: ' hintFor,',
    replace: ' hintFor: [],',
    foundBy: 'simulated/dynamo/handoff/hints.test.ts'
  },
  {
    name: 'replica-kept-by-non-owner',
    breaks: 'a peer that is neither owner nor fallback keeps a copy',
    file: 'dynamo/protocol/requests/replica-server.ts',
    find: "return ownsInEitherRing(routing, key) ? undefined : 'not-owner'",
    replace: 'return undefined',
    foundBy: 'simulated/dynamo/requests/late-messages.test.ts'
  },

  // Ring changes.
  {
    name: 'transfer-forgotten-after-crash',
    breaks: 'a transfer is not resumed after a crash',
    file: 'dynamo/protocol/handoff/transfer.ts',
    find: 'else if (serving !== next || !this.isSettled) {',
    replace: 'else if (this.dependencies.comparisons.ringChanges > 0 && !this.isSettled) {'
  },
  {
    name: 'obligation-lost-on-full-disk',
    breaks:
      'a partition counts as confirmed although the hint for a missing copy could not be stored',
    file: 'dynamo/protocol/handoff/delivery.ts',
    find: 'keep)).includes(false))\n     ',
    replace: 'keep)).length < 0)',
    foundBy: 'simulated/dynamo/handoff/last-copies.test.ts'
  },
  {
    name: 'heirs-noted-late',
    breaks:
      'a peer leaves with the only copies when its heirs are evicted while it waits for its outbox',
    file: 'store/peer/service/lifecycle.ts',
    find: 'depart(this.run, heirs)',
    replace: 'depart(this.run, heirs.slice(0, 0))',
    foundBy: 'simulated/dynamo/handoff/last-copies.test.ts'
  },
  {
    name: 'refused-copy-counts-as-given',
    breaks: 'a missing copy that its target did not store gets no hint',
    file: 'dynamo/protocol/handoff/delivery.ts',
    find: 'stored.has(index) ? []',
    replace: 'stored.size >= 0 * index ? []',
    foundBy: 'simulated/dynamo/handoff/deliveries.test.ts'
  },
  {
    name: 'confirmed-while-under-way',
    breaks: 'a partition counts as confirmed while its copies are still on their way',
    file: 'dynamo/protocol/handoff/sender.ts',
    find: 'yield* this.#delivery.ended()',
    replace: '',
    foundBy: 'simulated/dynamo/handoff/deliveries.test.ts'
  },
  {
    name: 'hurries-despite-requests',
    breaks: 'a busy server has many slices of a transfer in flight',
    file: 'dynamo/protocol/handoff/delivery.ts',
    find: 'admission.isQuiet &&',
    replace: 'admission.recordsPerSecond > 0 &&',
    foundBy: 'simulated/dynamo/handoff/deliveries.test.ts'
  },
  {
    name: 'newcomers-get-nothing',
    breaks: 'owners do not send their copies to pending owners',
    file: 'dynamo/protocol/handoff/transfer.ts',
    find: 'if (!this.#isEmpty(partition)) this.dependencies.sender.owe',
    replace: 'if (partition < 0) this.dependencies.sender.owe'
  },
  {
    name: 'lost-owner-keeps-copy',
    breaks: 'a peer that stops being an owner keeps its copies',
    file: 'dynamo/protocol/handoff/transfer.ts',
    find: 'routing.self, partition) ? [] : ownersOwed(routing, partition)',
    replace: 'routing.self, partition) ? [] : ownersOwed(routing, partition).slice(0, 0)'
  },
  {
    name: 'dropped-before-confirmed',
    breaks:
      'a peer that stops being an owner drops its copies when the first owner has confirmed them',
    file: 'dynamo/protocol/handoff/transfer.ts',
    find: 'if (owed.waiting.size > 0) return',
    replace: 'if (owed.waiting.size > owed.targets.length) return'
  },
  {
    name: 'lacking-counts-as-held',
    breaks: 'the copies that an owner lacks count as confirmed, and are not sent',
    file: 'dynamo/protocol/handoff/sender.ts',
    find: 'this.add(lacking)',
    replace: ''
  },
  {
    name: 'held-when-as-many',
    breaks: 'an owner confirms a partition when only the number of records matches',
    file: 'dynamo/protocol/partition/comparison-server.ts',
    find: 'if (equalHashes(sum, asked.sum)) {',
    replace: 'if (sum.count === asked.sum.count) {'
  },
  {
    name: 'up-before-complete',
    breaks: 'a joining peer is up before it has the copies that it owns',
    file: 'dynamo/protocol/handoff/completion.ts',
    find: 'if (transfer.owes(peer)) continue',
    replace: ''
  },
  {
    name: 'left-peer-joins-again',
    breaks: 'a peer that has left rejoins after a long absence, and stops with acknowledged writes',
    file: 'dynamo/protocol/absence/absence.ts',
    find: "with them.\n    if (this.dependencies.membership.status === 'left') return",
    replace: 'with them.',
    foundBy: 'simulated/dynamo/handoff/last-word.test.ts'
  },
  {
    name: 'never-left',
    breaks: 'a leaving peer never finishes leaving',
    file: 'dynamo/protocol/absence/departure.ts',
    find: 'knowsOthers && (!this.isDismissed || coordinator.open.size > 0)',
    replace: 'knowsOthers'
  },
  {
    name: 'left-with-its-hints',
    breaks: 'a leaving peer stops before its hints are delivered',
    file: 'dynamo/protocol/absence/departure.ts',
    find: "(\n        hints.waiting().length === 0 &&\n        !otherMembers(routing).some(heir => graveExchange.offerTo(heir) === 'pending')\n      )",
    replace:
      "true && !otherMembers(routing).some(heir => graveExchange.offerTo(heir) === 'pending')",
    foundBy: 'simulated/dynamo/handoff/hints.test.ts'
  },
  {
    name: 'left-unheard',
    breaks: 'a peer stops right after announcing that it has left, without a confirmation',
    file: 'dynamo/protocol/absence/departure.ts',
    find: "if (!hasHeirs) return this.io.report({ type: 'left', isHeard: false })",
    replace: "if (untilMs > 0) return this.io.report({ type: 'left', isHeard: hasHeirs })"
  },
  {
    name: 'heard-and-not-kept',
    breaks: 'a member confirms a departure before it is durable',
    file: 'dynamo/protocol/membership/membership.ts',
    find: 'if (!this.#writer.isAllDurable) return',
    replace: '',
    foundBy: 'simulated/dynamo/handoff/last-word.test.ts'
  },
  {
    name: 'left-without-heirs',
    breaks: 'a leaving peer leaves with the only copies when its heirs are evicted',
    file: 'dynamo/protocol/absence/departure.ts',
    find: 'return index.keys === 0 || this.#heirs.size === 0',
    replace: 'return true'
  },
  {
    name: 'ring-by-number-of-members',
    breaks:
      'the ring is recomputed only when the number of members changes, so peers disagree on it',
    file: 'dynamo/protocol/membership/rings.ts',
    find: '(\n    members.length === others.length &&\n    members.every((member, place) => isSame(member, others[place]))\n  )',
    replace: 'members.length === others.length'
  },
  {
    name: 'leaving-stays-in-ring',
    breaks: 'a leaving peer stays in the ring',
    file: 'dynamo/core/members/membership-view.ts',
    find: "const IN_RING: ReadonlySet<MemberStatus> = new Set(['joining', 'up'])",
    replace: "const IN_RING: ReadonlySet<MemberStatus> = new Set(['joining', 'up', 'leaving'])"
  },

  // Members.
  {
    name: 'older-member-record-wins',
    breaks: 'an older member record replaces a newer one',
    file: 'dynamo/core/members/membership-view.ts',
    find: 'compareMembers(record, known) <= 0',
    replace: 'compareMembers(record, known) === 0'
  },
  {
    name: 'digest-of-outdated-records',
    breaks: 'the digest of a view depends on member records that were replaced',
    file: 'dynamo/core/members/membership-view.ts',
    find: 'withoutTransients(before === undefined ? [] : [before])',
    replace: 'withoutTransients(before === undefined ? [] : [])'
  },
  {
    name: 'same-version-said-twice',
    breaks: 'a peer publishes different member records under one version',
    file: 'dynamo/protocol/membership/membership.ts',
    find: 'this.#sequence += 1',
    replace: 'this.#sequence += 0'
  },
  {
    name: 'suspect-for-ever',
    breaks: 'a suspect that answers stays a suspect',
    file: 'dynamo/protocol/membership/failure-detector.ts',
    find: 'if (!health.suspected) return',
    replace: 'if (health.connected) return'
  },
  {
    name: 'never-evicted',
    breaks: 'a tab that is gone for good keeps its place in the ring',
    file: 'dynamo/protocol/membership/evictions.ts',
    find: 'leftMs <= 0 &&',
    replace: 'leftMs === Number.MIN_SAFE_INTEGER &&'
  },
  {
    name: 'eviction-not-refuted',
    breaks: 'a returning peer does not refute its eviction',
    file: 'dynamo/protocol/membership/membership.ts',
    find: 'if (aboutSelf !== undefined) this.#refute(aboutSelf)',
    replace: 'if (aboutSelf?.issuer === this.#options.signer.peerId) this.#refute(aboutSelf)'
  },

  // Reaping.
  {
    name: 'reaped-before-the-grace',
    breaks: 'a tombstone is reaped as soon as all owners hold it',
    file: 'dynamo/protocol/anti-entropy/tombstone-reaper.ts',
    find: 'atMs + time.graceMs <= time.at',
    replace: 'atMs <= time.at'
  },
  {
    name: 'deletes-aged-by-the-wall-clock',
    breaks: 'a tombstone is dated by the wall clock of its coordinator',
    file: 'dynamo/protocol/replica/replica-operation.ts',
    find: 'this.dependencies.time.ofWrite(this.io.now)\n    const { request',
    replace: 'Math.max(this.io.now.wallMs - 1_700_000_000_000, 1)\n    const { request'
  },
  {
    name: 'reaped-and-not-remembered',
    breaks: 'a reaped tombstone comes back from an owner that has not reaped it yet',
    file: 'dynamo/protocol/anti-entropy/tombstone-reaper.ts',
    find: 'reaped.add(key, row.record)',
    replace: 'reaped.undo(key)'
  },
  {
    name: 'reaped-without-the-other-owners',
    breaks: 'the first owner reaps a tombstone that other owners have not agreed to drop',
    file: 'dynamo/protocol/anti-entropy/tombstone-reaper.ts',
    find: 'this.#bury(dropped, undefined)',
    replace: 'this.#bury(entries, undefined)'
  },
  {
    name: 'reaped-value',
    breaks: 'a record that still holds a value is taken for a delete',
    file: 'dynamo/core/versions/record.ts',
    find: 'maximalSiblings(record).every(sibling',
    replace: 'maximalSiblings(record).some(sibling'
  },

  // Damaged, lost and rolled-back disks.
  {
    name: 'old-disk-keeps-its-id',
    breaks: 'a peer with a rolled-back disk mints dots under its old replica id',
    file: 'dynamo/protocol/roles/member-peer.ts',
    find: 'options.mintingId ?? own.replica',
    replace: 'own.replica'
  },
  {
    name: 'damage-not-mended',
    breaks: 'a damaged row is not repaired',
    file: 'dynamo/protocol/anti-entropy/damaged-rows.ts',
    find: 'if (this.#repairing.has(name) || this.#repairing.size >= mendsMax) continue',
    replace: 'if (this.#repairing.has(name) || this.#repairing.size < mendsMax) continue',
    foundBy: 'simulated/dynamo/replica/damaged-rows.test.ts'
  },
  {
    name: 'sum-written-over-its-mark',
    breaks:
      'the first write to a partition leaves its sum on the disk, which is wrong after a crash',
    file: 'dynamo/protocol/partition/partition-sums.ts',
    find: 'return dirty.isMarked ? undefined : markOperation(partition, this.#hashOf(partition).count)',
    replace:
      'return dirty.isMarked || partition >= 0 ? undefined : markOperation(partition, this.#hashOf(partition).count)'
  },
  {
    name: 'sum-of-failed-write',
    breaks: 'the sum of a partition is trusted after a write to it failed',
    file: 'dynamo/protocol/partition/partition-sums.ts',
    find: 'if (!isDurable) dirty.isSure = false',
    replace: 'if (!isDurable && dirty.underWay < 0) dirty.isSure = false',
    foundBy: 'unit/dynamo/protocol/key-index.test.ts'
  },
  // The public calls.
  {
    name: 'update-denied-after-it-was-made',
    breaks: 'an update whose merge fails is reported as if nothing had been written',
    file: 'store/sync/requests/update.ts',
    find: 'if (isStoreError(error)) return written',
    replace: 'if (!isStoreError(error)) return written',
    foundBy: 'simulated/store/collections/callers-habits.test.ts'
  },
  {
    name: 'watch-takes-back',
    breaks: 'a watch shows the latest reply even if it is from a stale replica',
    file: 'store/sync/watch/watched-items.ts',
    find: "const isEarlier = order === 'equal' || (order === 'newer' && record.siblings.length > 0)",
    replace:
      "if (order === 'newer' && record.siblings.length > 0) item.record = record; const isEarlier = order === 'equal'",
    foundBy: 'simulated/store/sync/watching.test.ts'
  },

  // Lists.
  {
    name: 'watched-range-takes-back',
    breaks: 'a stale replica reverts a watched range',
    file: 'store/sync/watch/watched-items.ts',
    find: 'return isRecent || protocol.hasHint(key)',
    replace: 'return isRecent && protocol.hasHint(key)',
    foundBy: 'simulated/store/sync/watching.test.ts'
  },
  {
    name: 'replica-is-always-old',
    breaks: 'a watch believes an owner that lacks what the replica here has just got',
    file: 'store/sync/local/stored-view.ts',
    find: '(ms, { wallTime }) => Math.max(ms, wallTimeMs(wallTime)),',
    replace: '(ms, { wallTime }) => Math.min(ms, wallTimeMs(wallTime)),',
    foundBy: 'simulated/store/sync/watching.test.ts'
  },
  {
    name: 'late-digest-repairs-nothing',
    breaks: 'a read does not fetch the value of a newer digest that comes late',
    file: 'dynamo/protocol/requests/quorum-read.ts',
    find: 'this.fetchesValues() ? undefined : this.finish()',
    replace: 'this.finish()',
    foundBy: 'simulated/dynamo/requests/digest-reads.test.ts'
  },
  {
    name: 'page-has-one-copy',
    breaks: 'a page shows one copy of an item instead of the merge of all copies',
    file: 'dynamo/protocol/requests/range-coordinator.ts',
    find: 'record: mergeWithValues(copies.get(name)?.record ?? emptyRecord, record)',
    replace: 'record: mergeWithValues(emptyRecord, record)'
  },
  {
    name: 'next-page-skips',
    breaks: 'the next page of a list skips items',
    file: 'store/sync/local/spans.ts',
    find: 'reverse ? item.slice() : concatBytes(item, Uint8Array.of(0))',
    replace: 'reverse ? item.slice() : concatBytes(Uint8Array.of(0xff))'
  },

  // Offline reads from kept copies.
  {
    name: 'kept-only-in-memory',
    breaks: 'kept copies are never written to disk',
    file: 'store/sync/local/cached-copies.ts',
    find: 'this.#write(mapKey, { key, value })',
    replace: 'void value'
  },
  {
    name: 'empty-list-by-guess',
    breaks: 'offline, a list that was never read is shown as empty',
    file: 'store/sync/local/stored-view.ts',
    find: 'items.length > 0 || hasWritten',
    replace: 'items.length >= 0 || hasWritten',
    foundBy: 'simulated/store/sync/offline-lists.test.ts'
  },
  {
    name: 'stale-replica-trusted',
    breaks: 'an owner stores no kept copy although its replica is stale',
    file: 'store/sync/local/local-view.ts',
    find: 'if (isInReplica && record',
    replace: 'if (record',
    foundBy: 'simulated/store/sync/offline-lists.test.ts'
  },
  {
    name: 'deletes-pile-up',
    breaks: 'concurrent deletes fill a key',
    file: 'dynamo/protocol/replica/replica-operation.ts',
    find: 'dots.length < tombstoneSiblingsMax',
    replace: 'dots.length >= 0',
    foundBy: 'simulated/store/collections/callers-habits.test.ts'
  },
  {
    name: 'late-replies-not-measured',
    breaks: 'a timeout that is too short for a link never grows',
    file: 'dynamo/protocol/membership/reply-times.ts',
    find: 'this.#givenUp.set(id, sentAtMs)',
    replace: 'void id',
    foundBy: 'simulated/dynamo/requests/slow-links.test.ts'
  },
  {
    name: 'derived-row-is-never-updated',
    breaks: 'a derived row keeps its first value when its source changes',
    file: 'app/derive/row-writer.ts',
    find: '!(stored instanceof Unreadable) && isSameValue(stored, row.wanted)',
    replace: '(stored === undefined) === (row.wanted === undefined)',
    check: 'WRONG-ROW',
    day: true,
    derived: true
  }
]

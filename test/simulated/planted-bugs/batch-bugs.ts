/** The planted bugs of batches, of the order of awaited writes, and of `until: 'saved here'`. */
import type { PlantedBug } from './planted-bug.ts'

const foundBy = 'simulated/store/collections/batches.test.ts'
const tableTest = 'unit/integrations/tanstack.test.ts'
const outbox = 'store/sync/outbox/outbox.ts'
const batchEntries = 'store/sync/outbox/batch-entries.ts'
const failedWrites = 'store/sync/outbox/failed-writes.ts'
const sender = 'store/sync/outbox/sender.ts'
const sendOrder = 'store/sync/outbox/send-order.ts'

export const batchBugs: readonly PlantedBug[] = [
  {
    name: 'awaited-write-overtakes',
    breaks: 'an order is complete at the server before its lines are there',
    file: sendOrder,
    find: 'mustWait ? this.newRank()',
    replace: 'mustWait ? this.#lastRank',
    devices: true,
    check: 'OVERTAKEN'
  },
  {
    name: 'batch-deletes-at-once',
    breaks: 'a card is deleted before its copy on the other board is acknowledged',
    file: batchEntries,
    find: 'deletes > 0 && deletes < writes.length',
    replace: 'deletes > writes.length',
    devices: true,
    check: 'OVERTAKEN'
  },
  {
    name: 'batch-in-several-commits',
    breaks: 'a crash leaves a part of a batch on the disk',
    file: batchEntries,
    find: 'steps.rows.updateTogether(entries)\n      for',
    replace:
      'void (async () => { for (const each of entries) await steps.rows.save(each) })()\nfor',
    devices: true,
    check: 'TORN'
  },
  {
    name: 'batch-sent-before-stored',
    breaks: 'a batch that the disk has refused reaches the servers in part',
    file: batchEntries,
    find: 'state.awaitsCommit = true',
    replace: '(steps as OutboxSteps).sender.wake(entry.name, true)',
    foundBy
  },
  {
    name: 'large-batch-is-split',
    breaks: 'a batch of many rows takes several commits',
    file: 'store/sync/outbox/outbox-rows.ts',
    find: '(this.#groups.get(entry.number) ?? [entry])',
    replace: '[entry]',
    foundBy
  },
  {
    name: 'large-batch-stored-while-it-enters',
    breaks: 'an entry that changes while its batch enters is stored alone',
    file: batchEntries,
    find: 'steps.rows.holdUntil(entering)',
    replace: 'for (const entry of entries) steps.rows.update(entry)',
    foundBy
  },
  {
    name: 'large-batch-shown-in-parts',
    breaks: 'a live value shows a part of a large batch',
    file: batchEntries,
    find: 'this.showing = showing',
    replace: 'void showing',
    foundBy
  },
  {
    name: 'place-lost-at-reload',
    breaks: 'after a reload, an order overtakes its lines',
    file: 'store/sync/outbox/entry-row.ts',
    find: 'entry.rank = row.stampOrRank',
    replace: 'entry.rank = 0',
    foundBy
  },
  {
    name: 'coordinator-ignores-turns',
    breaks: 'a write of a backlog is made although the one before it has not arrived',
    file: 'dynamo/protocol/requests/put-sequencer.ts',
    find: 'put.after.map(',
    replace: 'put.after.slice(0, 0).map(',
    devices: true,
    check: 'OVERTAKEN'
  },
  {
    name: 'two-lists-go-in-single-file',
    breaks: 'a backlog that alternates between two lists takes a round trip for each write',
    file: 'store/engine/driver/protocol.ts',
    find: '.filter(owner => peer.wireVersions.has(owner))',
    replace: '.filter(() => false)',
    foundBy: 'simulated/store/outbox/backlog-order.test.ts'
  },
  {
    name: 'one-list-goes-in-single-file',
    breaks: 'a backlog of awaited writes to one list takes a round trip for each',
    file: sendOrder,
    find: 'listOf(each) !== list',
    replace: "listOf(each) !== '' + each.key.length",
    foundBy
  },
  {
    name: 'failing-list-holds-all-back',
    breaks: 'owners that keep failing stop the writes of every other list',
    file: sendOrder,
    find: 'nowMs - sinceMs < failingMsMax',
    replace: 'nowMs >= sinceMs',
    foundBy
  },
  {
    name: 'delete-passes-failing-put',
    breaks: 'a card is deleted while the owners of its new board keep failing',
    file: sender,
    find: 'if (!entries.awaitsPuts(entry)) return false',
    replace: 'if (rank >= 0) return false',
    foundBy
  },
  {
    name: 'delete-outlives-discarded-put',
    breaks: 'the delete of a discarded move can still be retried, and loses the card',
    file: failedWrites,
    find: '[entry] : [entry, ...deletes]',
    replace: '[entry] : [entry]',
    foundBy
  },
  {
    name: 'batch-takes-large-value',
    breaks: 'a batch is stored although one of its values is too large',
    file: 'store/peer/collections/batch.ts',
    find: 'mustFit(bytes)',
    replace: 'mustFit(0)',
    foundBy
  },
  {
    name: 'batch-has-no-bound',
    breaks: 'a batch takes any number of writes',
    file: 'store/peer/collections/batch.ts',
    find: 'this.#steps > batchWritesMax',
    replace: 'this.#steps < 0',
    foundBy
  },
  {
    name: 'waiting-delete-not-listed',
    breaks: 'the deletes of a refused move are not listed with it',
    file: failedWrites,
    find: 'if (!each.mayBeStoredElsewhere)\n',
    replace: 'if (each.mayBeStoredElsewhere)\n',
    foundBy
  },
  {
    name: 'replacing-edit-keeps-place',
    breaks: 'an order that was begun offline overtakes its lines',
    file: outbox,
    find: 'entry.rank = this.entries.at',
    replace: 'entry.rank = replaced[0]?.rank ?? this.entries.at',
    foundBy
  },
  {
    name: 'refused-write-holds-all-back',
    breaks: 'a refused write stops the writes of every other list',
    file: failedWrites,
    find: "this.#steps.storeAndShow(entry)\n    // These callers'",
    replace:
      "this.#steps.storeAndShow(entry)\n    this.#entries.at.waiting.order.add(entry)\n    // These callers'",
    foundBy
  },
  {
    name: 'table-queues-in-memory',
    breaks: 'a transaction waits in memory for the one before it',
    file: 'integrations/tanstack/options.ts',
    find: 'const writing = write()',
    replace:
      'const writing = earlierWrites.length > 0 ? Promise.allSettled(earlierWrites).then(write) : write()',
    foundBy: tableTest
  },
  {
    name: 'typing-holds-table-still',
    breaks: 'a table shows no changes of others while its user types',
    file: 'integrations/tanstack/options.ts',
    find: "earlierWrites.length > 0 ? 'saved here'",
    replace: "earlierWrites.length < 0 ? 'saved here'",
    foundBy: tableTest
  },
  {
    name: 'bad-row-drops-the-others',
    breaks: 'one bad row of an import loses all others, unlike in 0.2.0',
    file: 'integrations/tanstack/writes.ts',
    find: 'isUnwritten && subset.length > 1',
    replace: 'isUnwritten && subset.length < 0',
    foundBy: tableTest
  },
  {
    name: 'failed-move-deletes-row',
    breaks: 'a row is deleted although its insert into another table has failed',
    file: 'integrations/tanstack/writes.ts',
    find: 'if (errors.length === 0)\n',
    replace: 'if (errors.length >= 0)\n',
    foundBy: tableTest
  },
  {
    name: 'saved-here-waits-for-owners',
    breaks: "a write with until: 'saved here' waits on a silent link",
    file: 'store/sync/outbox/callers.ts',
    find: "options.until === 'saved here' ? 0",
    replace: "options.until === 'saved here' ? 1000",
    foundBy: 'simulated/store/outbox/saved-here.test.ts'
  }
]

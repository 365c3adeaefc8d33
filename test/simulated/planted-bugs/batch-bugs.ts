/** The planted bugs of batches, of the order of awaited writes, and of `until: 'saved here'`. */
import type { PlantedBug } from './planted-bugs.ts'

const foundBy = 'simulated/scenarios/batches.test.ts'
const outbox = 'store/outbox/outbox.ts'
const sender = 'store/outbox/sender.ts'
const sendOrder = 'store/outbox/send-order.ts'

export const batchBugs: readonly PlantedBug[] = [
  {
    name: 'awaited-write-overtakes',
    breaks: 'an order is complete at the server before its lines are there',
    file: sendOrder,
    find: 'mustWait ? this.newPlace()',
    replace: 'mustWait ? this.#lastPlace',
    devices: true,
    check: 'OVERTAKEN'
  },
  {
    name: 'batch-deletes-at-once',
    breaks: 'a card is deleted before its copy on the other board is acknowledged',
    file: outbox,
    find: 'deletes > 0 && deletes < writes.length',
    replace: 'deletes > writes.length',
    devices: true,
    check: 'OVERTAKEN'
  },
  {
    name: 'batch-in-several-commits',
    breaks: 'a crash leaves a part of a batch on the disk',
    file: outbox,
    find: 'this.#rows.updateTogether(entries)',
    replace: 'void (async () => { for (const each of entries) await this.#rows.save(each) })()',
    devices: true,
    check: 'TORN'
  },
  {
    name: 'batch-sent-before-stored',
    breaks: 'a batch that the disk has refused reaches the servers in part',
    file: outbox,
    find: 'state.awaitsCommit = true',
    replace: 'this.#sender.wake(entry.name, true)',
    foundBy
  },
  {
    name: 'large-batch-is-split',
    breaks: 'a batch of many rows takes several commits',
    file: 'store/outbox/outbox-rows.ts',
    find: '(this.#groups.get(entry.number) ?? [entry])',
    replace: '[entry]',
    foundBy
  },
  {
    name: 'large-batch-shown-in-parts',
    breaks: 'a live value shows a part of a large batch',
    file: outbox,
    find: 'this.showing = showing',
    replace: 'void showing',
    foundBy
  },
  {
    name: 'place-lost-at-reload',
    breaks: 'after a reload, an order overtakes its lines',
    file: 'store/outbox/entry-row.ts',
    find: '= [row.stampOrPlace, row',
    replace: '= [0, row',
    foundBy
  },
  {
    name: 'one-list-goes-in-single-file',
    breaks: 'a backlog of awaited writes to one list takes a round trip for each',
    file: sendOrder,
    find: 'listOf(key) !== list',
    replace: "listOf(key) !== '' + key.length",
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
    replace: 'if (place >= 0) return false',
    foundBy
  },
  {
    name: 'delete-outlives-discarded-put',
    breaks: 'the delete of a discarded move can still be retried, and loses the card',
    file: outbox,
    find: '[entry] : [entry, ...deletes]',
    replace: '[entry] : [entry]',
    foundBy
  },
  {
    name: 'saved-here-waits-for-owners',
    breaks: "a write with until: 'saved here' waits on a silent link",
    file: 'store/outbox/callers.ts',
    find: "options.until === 'saved here' ? 0",
    replace: "options.until === 'saved here' ? 1000",
    foundBy: 'simulated/scenarios/saved-here.test.ts'
  }
]

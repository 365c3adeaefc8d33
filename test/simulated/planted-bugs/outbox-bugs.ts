/** The planted bugs of a device's outbox. */
import type { PlantedBug } from './planted-bug.ts'

const foundBy = 'simulated/store/outbox/outbox.test.ts'
const byOldWrites = 'simulated/store/outbox/old-writes.test.ts'
const byRefusals = 'simulated/store/outbox/refused-writes.test.ts'

export const outboxBugs: readonly PlantedBug[] = [
  {
    name: 'entry-leaves-at-acknowledgement',
    breaks: 'an own write disappears between its acknowledgement and its echo',
    file: 'store/sync/outbox/entries.ts',
    find: 'entry.standsInForCachedCopy || !this.#isTooOldToShow(entry)',
    replace: 'entry.standsInForCachedCopy',
    foundBy
  },
  {
    name: 'early-read-leaves-out-delivered',
    breaks: 'a page that starts offline shows the value from before its last edit',
    file: 'store/sync/outbox/stored-overlay.ts',
    find: '>= tombstoneGraceMs / 2',
    replace: '>= 0',
    foundBy
  },
  {
    name: 'put-is-written-before-its-base',
    breaks: 'a put of a tab that hung loses to the put before it',
    file: 'store/peer/collections/editor.ts',
    find: 'const asShown = this.#edits.isAnyUnfinished(edit.key)',
    replace: 'const asShown = false',
    foundBy: 'simulated/store/tabs/tabs.test.ts'
  },
  {
    name: 'new-id-after-reload',
    breaks: 'an entry that may have been sent is a new write after a reload',
    file: 'store/sync/outbox/entry-row.ts',
    find: 'new OutboxEntry(number, { ...row, eventTag }, row.madeAtMs)',
    replace:
      'new OutboxEntry(number, { ...row, eventTag, request: `ffff${row.request.slice(4)}` as RequestId }, row.madeAtMs)',
    foundBy
  },
  {
    name: 'only-latest-writes-remembered',
    breaks: 'a device that has missed an acknowledgement brings a deleted value back',
    file: 'dynamo/core/versions/remembered-writes.ts',
    find: 'followedBy(2),',
    replace: '() => true, followedBy(2),',
    foundBy: byOldWrites
  },
  {
    name: 'series-of-earlier-run-dropped',
    breaks: "a copy of a device's folder brings an offline edit back that a later run had replaced",
    file: 'store/sync/outbox/entry.ts',
    find: '[seriesOf(this.request), ...earlier]',
    replace: '[seriesOf(this.request)]',
    foundBy: byOldWrites
  },
  {
    name: 'series-of-earlier-run-continued',
    breaks: 'an edit on a restored device is taken for one of its other life, and is lost',
    file: 'store/sync/outbox/entry.ts',
    find: 'last.state.isEndOfSeries\n      ? nextInSeries(earlier[0] as RequestId, this.madeAtMs - last.madeAtMs)\n      : undefined',
    replace: 'nextInSeries(earlier[0] as RequestId, 1)',
    foundBy: byOldWrites
  },
  {
    name: 'any-place-of-series-counts',
    breaks:
      'the later edits of a series are lost once a copy of the folder has delivered an earlier one',
    file: 'dynamo/core/versions/series-in-records.ts',
    find: 'request >= edit && ',
    replace: '',
    foundBy: byOldWrites
  },
  {
    name: 'edit-folded-into-sent-entry',
    breaks: 'an entry that may have been sent is replaced, so its dot is never superseded',
    file: 'store/sync/outbox/coalescing.ts',
    find: ' && !other.mayBeStoredElsewhere',
    replace: '',
    foundBy
  },
  {
    name: 'sent-before-marked',
    breaks: 'after a reload, an entry that was sent counts as never sent',
    file: 'store/sync/outbox/outbox.ts',
    find: 'this.#rows.hasOrAwaitsRow(entry) ? this.#rows.save(entry) : undefined',
    replace: 'undefined',
    foundBy
  },
  {
    name: 'batch-not-marked',
    breaks: 'after a reload, a batch that was sent counts as never sent',
    file: 'store/sync/outbox/entry-row.ts',
    find: ' || entry.isMarkedEarly',
    replace: '',
    foundBy: 'simulated/store/collections/batches.test.ts'
  },
  {
    name: 'dot-not-passed-on',
    breaks: 'an edit conflicts with the own edit before it',
    file: 'store/sync/outbox/acknowledgements.ts',
    find: 'other.inherit(entry)',
    replace: 'void other',
    foundBy
  },
  {
    name: 'provisional-dot-is-sent',
    breaks: 'owners get dots that nobody has minted',
    file: 'store/sync/outbox/entry-maker.ts',
    find: 'entry.seen = withoutProvisional(write.seen)',
    replace: 'entry.seen = { ...withoutProvisional(write.seen), context: write.seen.context }',
    foundBy
  },
  {
    name: 'edit-made-to-kept-copy',
    breaks: 'an edit just after a start undoes what others did meanwhile',
    file: 'store/sync/requests/edit-basis.ts',
    find: 'connectivity.isReaching || connectivity.isOffline',
    replace: 'connectivity.isReaching || connectivity.isDisconnected',
    foundBy
  },
  {
    name: 'lost-write-not-sent-again',
    breaks: 'a device gives up the last copy of its write to a server that has lost it',
    file: 'store/sync/outbox/delivered-writes.ts',
    find: 'else if (!entry.isIn(record)) this.#steps.sender.verifySoon(entry)',
    replace: 'else if (!entry.isIn(record)) this.#steps.remove(entry)',
    foundBy
  },
  {
    name: 'delivered-write-never-ages',
    breaks:
      'a device shows its own write after somebody has deleted it and the tombstone was reaped',
    file: 'store/sync/outbox/retention.ts',
    find: 'ageMs >= protocol.tombstoneGraceMs / 2',
    replace: 'ageMs < 0',
    foundBy
  },
  {
    name: 'held-write-is-on-the-server',
    breaks: 'a write that only tabs have counts as safe',
    file: 'store/sync/outbox/acknowledgements.ts',
    find: '!durable && hasServers(this.#dependencies)',
    replace: '!durable && !hasServers(this.#dependencies)',
    foundBy
  },
  {
    name: 'refusal-takes-nothing-along',
    breaks: 'edits that contain a refused one are not refused with it',
    file: 'store/sync/outbox/failed-writes.ts',
    find: '[] : this.#entries.builtOn(entry)',
    replace: '[] : this.#entries.builtOn(entry).slice(0, 0)',
    foundBy: byRefusals
  },
  {
    name: 'expired-login-discards',
    breaks: 'a week of offline work is thrown away when the login has expired',
    file: 'store/sync/outbox/failed-writes.ts',
    find: '!state.isAccepted) return this.#withdraw',
    replace: "(!state.isAccepted || reason === 'forbidden')) return this.#withdraw",
    foundBy: byRefusals
  },
  {
    name: 'full-disk-is-a-refusal',
    breaks: 'a write leaves the view because a server was full for a while',
    file: 'store/sync/outbox/sender.ts',
    find: 'refusalReasons.find(each => each === status)',
    replace: "refusalReasons.find(each => each === (status === 'full' ? 'max-keys' : status))",
    foundBy: byRefusals
  },
  {
    name: 'refusal-denies-doubt',
    breaks: 'a refused write whose earlier attempt may be stored is reported as not stored',
    file: 'store/sync/outbox/refusals.ts',
    find: "mayBeStoredElsewhere ? 'indeterminate' : 'none'",
    replace: "mayBeStoredElsewhere ? 'none' : 'none'",
    foundBy: byRefusals
  },
  {
    name: 'repeated-write-is-given-up',
    breaks: 'a repeated write that its owners have lost counts as deleted',
    file: 'store/sync/outbox/delivered-writes.ts',
    find: 'willNotBeResent &&\n      !isTooYoungToBeReaped(this.#dependencies, entry)',
    replace: '!receipt.isUnreadResend',
    foundBy
  },
  {
    name: 'outbox-keeps-its-read',
    breaks: 'a write leaves the view, and the value that it had replaced comes back',
    file: 'store/sync/outbox/sender.ts',
    find: ') this.#outbox.ownersAnswered(key, read)',
    replace: ') void read',
    foundBy
  },
  {
    name: 'expired-write-is-given-up',
    breaks: 'the value that an expired write had replaced comes back with a restored server',
    file: 'store/sync/outbox/delivered-writes.ts',
    find: 'receipt.isRetained && entry.hasExpiredIn(record)',
    replace: 'false',
    foundBy
  }
]

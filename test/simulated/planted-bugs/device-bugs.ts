/**
 * The planted bugs that try the checks of the runs with devices and with tabs. Each check has at
 * least one, which counts as found only if that very check fails. Most are crude on purpose, so
 * that many seeds find them.
 */
import { lineOf, type PlantedBug } from './planted-bug.ts'
import { viewBugs } from './view-bugs.ts'

const editor = 'store/peer/collections/editor.ts'
const openCalls = 'store/peer/tabs/open-calls.ts'

const ofDevices: readonly PlantedBug[] = [
  {
    name: 'window-with-a-hole',
    breaks: 'a window calls whatever the disk has of its range whole',
    file: 'store/sync/watch/range-window.ts',
    find: 'isCovered(watched.complete, visibleSpan) ||',
    replace: 'isCovered(watched.loaded, visibleSpan) ||',
    check: 'HOLE'
  },
  {
    name: 'unread-item-is-absent',
    breaks: 'offline, an item counts as absent because another part of its list was read',
    file: 'store/sync/local/cached-copies.ts',
    find: '.some(span => isIn(span, toMapKey(key)))',
    replace: '.some(span => isIn(span, span.from))',
    check: 'ABSENT'
  },
  {
    name: 'offline-list-is-evicted',
    breaks: 'an offline list is no safer than any watched list',
    file: 'store/sync/watch/offline-lists.ts',
    find: '?.isFollowed === true',
    replace: '?.isFollowed === false',
    check: 'EVICTED'
  },
  {
    name: 'reload-loses-the-download',
    breaks: 'a download that was broken begins with its first page again',
    ...lineOf(viewBugs, 'download-starts-over'),
    check: 'RESTARTED'
  },
  {
    name: 'counter-adds-its-total',
    breaks: 'an edit of a counter counts the additions of others again',
    file: 'store/crdt/data-types.ts',
    find: 'value - sumOf(others)',
    replace: 'value',
    check: 'INVENTED'
  },
  {
    name: 'forced-delete-covers-nothing',
    breaks: 'a deleted entry is back when its call has ended',
    file: 'store/sync/requests/write.ts',
    find: 'covered = request.force && !',
    replace: 'covered = !request.force && !',
    check: 'UNDELETED'
  },
  {
    name: 'edit-waits-for-owners',
    breaks: 'an edit is shown only after a round trip',
    file: editor,
    find: "edit, 'update', options,",
    replace: "edit, 'update', { r: 1, ...(options as object) },",
    check: 'UNSHOWN'
  },
  {
    name: 'edit-passes-outbox-by',
    breaks: 'an edit is on the screen, and not on the disk',
    file: editor,
    find: "edit, 'update', options,",
    replace: "edit, 'update', { sloppy: false, ...(options as object) },",
    check: 'UNSAVED'
  },
  {
    name: 'unsent-write-is-not-shown',
    breaks: 'an edit leaves the screen when its call ends, until a server has it',
    file: 'store/sync/outbox/entries.ts',
    find: "return entry.stage !== 'refused'",
    replace: "return entry.stage === 'held'",
    check: 'BACKWARDS'
  },
  {
    name: 'edit-made-to-nothing',
    breaks: 'an edit does not see the value on the screen',
    file: 'store/peer/collections/entry-write.ts',
    find: 'apply(shown.siblings',
    replace: 'apply([]',
    check: 'OLD-BASE'
  },
  {
    name: 'delete-needs-context',
    breaks: 'a user cannot delete an entry',
    file: editor,
    find: 'options, force: true',
    replace: 'options, force: false',
    check: 'REFUSED'
  },
  {
    name: 'overdue-stays-on-screen',
    breaks: 'offline, a screen keeps a value after its time',
    ...lineOf(viewBugs, 'overdue-stays-live'),
    check: 'OVERDUE'
  }
]

const ofTabs: readonly PlantedBug[] = [
  {
    name: 'named-expiry-cuts-merged-value',
    breaks: 'an edit that names an expiry gives it to the concurrent value that it is merged with',
    file: 'store/peer/collections/entry-write.ts',
    find: 'unseenIn(others, base).filter(isNamedSince)',
    replace: 'unseenIn(others, others).filter(isNamedSince)',
    foundBy: 'simulated/store/collections/merged-expiries.test.ts'
  },
  {
    name: 'expired-offer-is-edited',
    breaks: 'an update of a page that is being left is made to a value that has expired',
    file: 'store/peer/tabs/carried-updates.ts',
    find: 'keptExpiryMs(offer?.siblings ?? []) || Infinity',
    replace: 'keptExpiryMs(offer?.siblings ?? []) + Infinity',
    foundBy: 'simulated/store/tabs/leaving-page.test.ts'
  },
  {
    name: 'offer-hides-newer-value',
    breaks: 'an update of a page that is being left takes a newer value off the screen',
    file: 'store/peer/collections/entry-write.ts',
    find: 'unseenIn(beside, base)',
    replace: 'unseenIn(beside, beside)',
    foundBy: 'simulated/store/tabs/leaving-page.test.ts'
  },
  {
    name: 'reader-stays-with-browser',
    breaks: 'a reader follows a stale browser although the server is back',
    file: 'dynamo/protocol/feed/follower.ts',
    find: 'connectedServers > servers',
    replace: 'connectedServers < servers',
    foundBy: 'simulated/dynamo/requests/stale-replicas.test.ts'
  },
  {
    name: 'own-replica-is-current',
    breaks: 'a browser that comes back calls its stale replica current',
    file: 'dynamo/protocol/partition/routing.ts',
    find: '!routing.isDurable(self) &&',
    replace: 'routing.isDurable(self) &&',
    foundBy: 'simulated/dynamo/requests/stale-replicas.test.ts'
  },
  {
    name: 'one-number-for-each-tab',
    breaks: 'a call that the leader has passed over is lost behind a later call for another key',
    file: 'store/sync/outbox/taken-calls.ts',
    find: 'equalBytes(overwritten, key)',
    replace: 'equalBytes(overwritten, overwritten)',
    foundBy: 'simulated/store/tabs/repeated-calls.test.ts'
  },
  {
    name: 'one-number-for-each-key',
    breaks:
      'an update that the leader has passed over is lost behind a put that does not replace it',
    file: 'store/sync/outbox/taken-calls.ts',
    find: 'if (call.overwrites) record',
    replace: 'if (key !== undefined) record',
    foundBy: 'simulated/store/tabs/repeated-calls.test.ts'
  },
  {
    name: 'batch-lands-after-its-delete',
    breaks: 'a repeated batch brings back an entry that its tab has deleted since',
    file: 'store/sync/requests/batch.ts',
    find: 'leftOut.size > 0',
    replace: 'leftOut.size < 0',
    foundBy: 'simulated/store/tabs/repeated-calls.test.ts'
  },
  {
    name: 'clear-is-repeated',
    breaks: 'a tab that wakes clears a list a second time',
    file: 'store/peer/service/clear.ts',
    find: '!== undefined) throw interrupted()',
    replace: '=== null) throw interrupted()',
    foundBy: 'simulated/store/tabs/repeated-calls.test.ts'
  },
  {
    name: 'failed-write-keeps-its-mark',
    breaks: 'a repeated call resolves although its write has failed',
    file: 'store/sync/outbox/failed-writes.ts',
    find: "row !== 'stored'))",
    replace: "row === 'stored'))",
    foundBy: 'simulated/store/tabs/repeated-calls.test.ts'
  },
  {
    name: 'repeated-update-is-denied',
    breaks: 'an update that the next leader has written fails as if nothing was written',
    file: openCalls,
    find: 'call.resolve(result)',
    replace:
      "(earlierAttempts > 0 && call.name === 'update' ? call.reject(aborted(undefined)) : " +
      'call.resolve(result))',
    check: 'UNWANTED'
  },
  {
    name: 'watch-overtakes-repeated-write',
    breaks: 'an edit leaves the screen for a moment when another tab takes over',
    file: openCalls,
    find: 'repeated.length > 0',
    replace: 'repeated.length < 0',
    foundBy: 'simulated/store/tabs/tabs.test.ts'
  },
  {
    name: 'watch-stays-with-old-leader',
    breaks: 'after a takeover, a screen shows an old state for ever',
    file: openCalls,
    find: '!watches.includes(call)',
    replace: '!(call.hasLostLeader && call.options.showsWrites)',
    check: 'OUTDATED'
  },
  {
    name: 'write-stays-with-old-leader',
    breaks: 'a write that is open at a takeover never ends',
    file: openCalls,
    find: '!watches.includes(call)',
    replace: '!repeated.includes(call)',
    check: 'STUCK'
  },
  {
    name: 'lock-is-never-stolen',
    breaks: 'all tabs wait while the leader hangs',
    file: 'store/peer/tabs/election.ts',
    find: 'void this.#steal()',
    replace: 'void 0',
    check: 'STUCK'
  },
  {
    name: 'follower-says-on-the-server',
    breaks: 'a follower says "on the server" as soon as its own calls have ended',
    file: 'store/peer/tabs/followed-sync.ts',
    find: 'fromLeader?.states.get(name) ?? fromLeader?.rest',
    replace: "fromLeader && 'on the server'",
    check: 'UNSENT'
  },
  {
    name: 'repeated-update-has-no-value',
    breaks: 'the next leader gets an update without its value, and the edit is lost',
    file: 'store/peer/tabs/carried-updates.ts',
    find: '??= decide(round)',
    replace:
      '??= decide(round)).then(write => (numbered.call.isRepeated ? { ...write, value: undefined } : write)',
    check: 'VANISHED'
  }
]

export const deviceBugs: readonly PlantedBug[] = [
  ...ofDevices.map(bug => ({ ...bug, devices: true })),
  ...ofTabs.map(bug => ({ ...bug, tabs: true }))
]

/**
 * A planted bug beside each excuse. An excuse lets a symptom pass after two faults together. Its bug
 * causes that symptom after one fault, or none. The run and the check that have the excuse must find
 * it: a scenario has no excuses, and so could not show that one is too wide.
 */
import { excuses } from '../../stories/devices/scene.ts'
import { ringExcuses } from '../../../src/simulation/run/ring-excuses.ts'
import { excuses as ruleExcuses } from '../app/rules/rules-run.ts'
import { outboxBugs } from './outbox-bugs.ts'
import { lineOf, type PlantedBug } from './planted-bug.ts'
import { ruleBugs } from './rule-bugs.ts'
import { viewBugs } from './view-bugs.ts'

const takenBack = 'shown by a watch, and taken back'
const leavesScreen = 'an action leaves the screen'
const cuts = ['partition-halves', 'partition-one'] as const

const oneIsMajority = {
  file: 'app/agree/paxos.ts',
  find: 'Math.floor(peer.ring().replicas / 2) + 1',
  replace: 'Math.floor(peer.ring().replicas / 2)'
}

const feedIsNotKept = {
  file: 'store/sync/watch/list-follower.ts',
  find: 'confirmed.siblings.length > 0 || view.cache.has(key)',
  replace: 'confirmed.siblings.length < 0'
}

const ofRing: readonly PlantedBug[] = [
  {
    beside: ringExcuses.handedOver,
    name: 'read-delete-is-not-kept',
    breaks: 'a peer that is cut off does not know any deleted key that it has read',
    file: 'store/sync/local/local-view.ts',
    find: 'else this.cache.keep(key, record)',
    replace: 'else if (hasValue(record)) this.cache.keep(key, record)',
    faults: cuts,
    check: 'shown, and not known offline'
  },
  {
    beside: ringExcuses.unacknowledged,
    name: 'watch-believes-lagging-owner',
    breaks: 'a watch takes back what an owner lacks, although it was acknowledged',
    file: 'store/sync/watch/watched-items.ts',
    find: 'const order = compareRecords(item.record, record)',
    replace: "const order = key.length > 0 ? 'older' : compareRecords(item.record, record)",
    check: takenBack
  },
  {
    beside: ringExcuses.misdated,
    name: 'right-clock-dates-wrongly',
    breaks: 'a watch takes its copy for old, although no clock is wrong',
    file: 'store/sync/watch/watched-items.ts',
    find: 'return isRecent || protocol.hasHint(key)',
    replace: 'return (isRecent && learnedMs < 0) || protocol.hasHint(key)',
    faults: ['crash', 'disk-rollback', 'partition-halves'],
    check: takenBack
  },
  {
    beside: ringExcuses.evicted,
    name: 'cut-off-counts-as-evicted',
    breaks: 'a watch takes back a write as soon as an owner is cut off',
    file: 'store/sync/watch/watched-items.ts',
    find: 'const order = compareRecords(item.record, record)',
    replace:
      "const { protocol } = this.#dependencies.peer.run; const order = protocol.orderingCoordinators(key).length === protocol.owners(key).length ? compareRecords(item.record, record) : 'older'",
    faults: cuts,
    check: takenBack
  }
]

const ofDevices: readonly PlantedBug[] = [
  {
    beside: excuses.secondCopy,
    name: 'repeated-write-is-back',
    breaks: 'any write whose acknowledgement is lost comes back after its delete',
    ...lineOf(outboxBugs, 'new-id-after-reload'),
    faults: ['lost-answers', 'reload'],
    check: 'UNDELETED'
  },
  {
    beside: excuses.unsentWrite,
    name: 'reload-forgets-the-feed',
    breaks: "a screen takes back another user's edit after a reload, although the servers have it",
    ...feedIsNotKept,
    faults: ['reload', 'offline'],
    check: 'BACKWARDS'
  },
  {
    beside: excuses.staleOwner,
    name: 'range-with-a-hole',
    breaks: 'offline, a range with a hole before its newest item is called whole',
    ...lineOf(viewBugs, 'new-item-outdates-nothing'),
    check: 'HOLE'
  },
  {
    beside: excuses.lostHeir,
    name: 'spare-copy-needs-no-heir',
    breaks: 'a device gives up the spare copy of a write that nobody has replaced',
    file: 'store/sync/outbox/delivered-writes.ts',
    find: 'if (record.siblings.some(({ request }) => request === entry.request)) {',
    replace: 'if (wasRepetition && record.siblings.some(each => each.request === entry.request)) {',
    faults: ['disk-rollback', 'device-lost'],
    check: 'VANISHED'
  },
  {
    beside: excuses.lostSource,
    name: 'lost-browser-blocks-reads',
    breaks: 'a new owner waits for a browser that has gone, although a server has handed over',
    file: 'dynamo/protocol/handoff/gaps.ts',
    find: '!isHandedOver || routing.isReachable(peer) || !isDispensable(peer)',
    replace: 'isHandedOver !== null || routing.isReachable(peer) || !isDispensable(peer)',
    faults: ['device-lost', 'join', 'leave'],
    check: 'STUCK'
  }
]

const ofTabs: readonly PlantedBug[] = [
  {
    beside: excuses.unstored,
    name: 'next-leader-has-no-copies',
    breaks: 'what a feed has brought leaves the screen when another tab takes over',
    ...feedIsNotKept,
    check: 'BACKWARDS'
  },
  {
    beside: excuses.deposed,
    name: 'any-hang-takes-back',
    breaks: 'a screen goes back after any leader has hung, also with a healthy successor',
    ...feedIsNotKept,
    faults: ['tab-hangs'],
    check: 'BACKWARDS'
  },
  {
    beside: excuses.lateEdit,
    name: 'new-value-revives-late-edit',
    breaks: 'any new value brings back a late edit of the one that has expired',
    ...lineOf(viewBugs, 'overdue-sibling-revived'),
    check: 'OVERDUE'
  },
  {
    beside: excuses.blindPut,
    name: 'put-leaves-a-conflict',
    breaks: 'the value that any put has hidden comes back beside it',
    file: 'store/peer/collections/entry-write.ts',
    find: '[...stale, ...missedMoves]',
    replace: '[...(this.#dependencies.change.isPut ? siblings : stale), ...missedMoves]',
    check: 'UNDELETED'
  },
  {
    beside: excuses.failedRepeat,
    name: 'failed-edit-takes-its-entry',
    breaks: "any edit that fails takes other users' edits off the screen with it",
    file: 'store/peer/mirror/edits.ts',
    find: 'const failed = new Set<PendingEdit | undefined>([edit])',
    replace:
      'const failed = new Set<PendingEdit | undefined>([edit]); for (const [mirror, name] of this.#mirrorsOf(edit.key)) mirror.items.set(name, undefined)',
    check: 'BACKWARDS'
  }
]

const ofRules: readonly PlantedBug[] = [
  {
    beside: ruleExcuses.thinned,
    name: 'agree-asks-one-owner',
    breaks: 'two callers of agree both win as soon as an owner has missed a write',
    ...oneIsMajority,
    faults: cuts,
    check: 'two callers of agree both win'
  },
  {
    beside: ruleExcuses.thinned,
    name: 'decide-reads-an-old-value',
    breaks: 'an action is decided on an old value as soon as an owner has missed a write',
    ...oneIsMajority,
    faults: cuts,
    check: 'an action is decided on an old value'
  },
  {
    beside: ruleExcuses.unstored,
    name: 'answer-outruns-its-effect',
    breaks: 'an action leaves the screen before its effect has come, although no disk has failed',
    ...lineOf(ruleBugs, 'answer-before-effect'),
    check: leavesScreen
  },
  {
    beside: ruleExcuses.misdated,
    name: 'list-goes-with-its-owner',
    breaks:
      'a list takes back the effect of an action as soon as it loses the owner that it follows',
    file: 'store/sync/watch/list-follower.ts',
    find: 'this.#session?.ended.abort()',
    replace:
      'this.#session?.ended.abort(); for (const { key } of this.watched.items.all.values()) this.watched.items.replace(key, emptyRecord)',
    check: leavesScreen
  }
]

export const excuseBugs: readonly PlantedBug[] = [
  ...ofRing,
  ...ofDevices.map(bug => ({ ...bug, devices: true })),
  ...ofTabs.map(bug => ({ ...bug, tabs: true })),
  ...ofRules.map(bug => ({ ...bug, rules: true }))
]

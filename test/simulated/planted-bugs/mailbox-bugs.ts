/** Bugs of mailboxes. Those with a `check` are found by the runs with `--mailboxes`. */
import type { PlantedBug } from './planted-bug.ts'

const member = 'store/mailbox/member'
const apart = 'simulated/store/mailbox/never-together.test.ts'
const untrusted = 'simulated/store/mailbox/untrusted-relay.test.ts'
const full = 'simulated/store/mailbox/full-and-erased.test.ts'
const timing = 'simulated/store/mailbox/timing.test.ts'

export const mailboxBugs: readonly PlantedBug[] = [
  {
    name: 'first-rows-are-not-stored-first',
    breaks: 'the rows of a first visit go back when its peer starts',
    file: 'store/peer/tabs/first-visit.ts',
    find: 'this.#shownNames = names',
    replace: 'this.#shownNames = undefined',
    foundBy: 'nodejs/store/tabs/first-visit.test.ts'
  },
  {
    name: 'mailbox-replays-its-log',
    breaks: 'a newcomer is shown entries that were deleted long ago',
    file: `${member}/download.ts`,
    find: '!this.#contents.isShadowed(place, name)',
    replace: 'place !== name',
    foundBy: apart
  },
  {
    name: 'mailbox-leaves-out-graves',
    breaks: 'a delete that is reaped before its upload is lost',
    file: `${member}/local-entries.ts`,
    find: 'if (this.#run.ringPeer.graves.mayHave(place))',
    replace: 'if (place.length === 0)',
    foundBy: apart
  },
  {
    name: 'mailbox-uploads-deletes-first',
    breaks: 'an upload that is cut short loses moved entries',
    file: `${member}/differences.ts`,
    find: "isDelete ? 'deletes' : queueOfValue(bytes, isRecent)",
    replace: "isDelete ? 'small' : 'deletes'",
    foundBy: untrusted
  },
  {
    name: 'mailbox-downloads-deletes-first',
    breaks: 'a download that is cut short loses moved entries',
    file: `${member}/download.ts`,
    find: 'newEntries.filter(({ record }) => !isDeleted(record))',
    replace: 'newEntries',
    foundBy: untrusted
  },
  {
    name: 'mailbox-trusts-its-listing',
    breaks: 'a relay leaves out a segment unnoticed',
    file: `${member}/segment-reader.ts`,
    find: 'keptDigest !== listingDigest(this.#names.slice(0, -1))',
    replace: "keptDigest === listingDigest([''.padEnd(9)])",
    foundBy: untrusted
  },
  {
    name: 'full-mailbox-is-retried',
    breaks: 'a full mailbox is sent the same segment again and again',
    file: `${member}/appender.ts`,
    find: 'const capacityKnownMs = 600_000',
    replace: 'const capacityKnownMs = 0',
    foundBy: full
  },
  {
    name: 'mailbox-ignores-the-turn',
    breaks: 'a member on a slow link never gets an edit past a friend who types',
    file: 'relay/mailboxes/writer-queues.ts',
    find: '?.writers[0] ?? writer) === writer',
    replace: '?.writers[-1] ?? writer) === writer',
    foundBy: timing
  },
  {
    name: 'mailbox-starves-a-photo',
    breaks: 'a score that keeps changing cancels every upload of a photo',
    file: `${member}/preemption.ts`,
    find: 'this.#cancellations += 1',
    replace: 'this.#cancellations += 0',
    foundBy: timing
  },
  {
    name: 'mailbox-confirms-before-the-upload',
    breaks: 'isInMailbox is true for an edit that no relay has',
    file: `${member}/mailboxes.ts`,
    find: "this.haveOwnWrites || this.state !== 'synced'",
    replace: "this.haveOwnWrites || this.state === 'away'",
    mailboxes: true,
    check: 'UNSENT'
  },
  {
    name: 'mailbox-drops-a-live-segment',
    breaks: 'an append deletes a segment of which it shadows only a part',
    file: `${member}/contents.ts`,
    find: 'this.usageOf(name).liveBytes === (shadowed.get(name) ?? 0)',
    replace: 'shadowed.has(name)',
    mailboxes: true,
    check: 'STUCK'
  },
  {
    name: 'backoff-outlasts-the-tunnel',
    breaks: 'an edit stays on the phone for a whole visit after an outage',
    file: `${member}/mailbox-sync.ts`,
    find: 'unreachable: { firstMs: 100, longestMs: 2000 }',
    replace: 'unreachable: { firstMs: 100, longestMs: 15_000 }',
    mailboxes: true,
    faults: ['tunnel'],
    check: 'STUCK'
  },
  {
    name: 'pong-hides-an-emptied-mailbox',
    breaks: 'an idle page never refills a relay whose bucket was emptied',
    file: 'relay/mailboxes/socket-session.ts',
    find: 'if (head !== this.#toldHead)',
    replace: 'if (this.#toldHead === undefined)',
    mailboxes: true,
    faults: ['tunnel'],
    check: 'STUCK'
  }
]

/** Planted bugs in what a lost machine or a restore must not take. */
import type { PlantedBug } from './planted-bug.ts'

const foundBy = 'simulated/app/after-a-restore.test.ts'

export const restoreBugs: readonly PlantedBug[] = [
  {
    name: 'number-does-not-wait-for-the-bucket',
    breaks: 'a new machine gives an invoice number again',
    file: 'app/agree/agree.ts',
    find: 'saved(proposals.length > 0)',
    replace: 'saved(false)',
    day: true,
    stream: true,
    check: 'TOLD-TOO-SOON'
  },
  {
    name: 'verification-overlooks-lost-objects',
    breaks: 'a backup says "ok", and cannot be restored',
    file: 'store/backup/maintenance.ts',
    find: 'stream.id === id && this.#isWhole(stream, last)',
    replace: 'stream.id === id || this.#isWhole(stream, last)',
    day: true,
    stream: true,
    check: 'FALSE-OK'
  },
  {
    name: 'fence-relies-on-conditional-writes',
    breaks: 'a thawed machine overwrites the pieces of its successor',
    file: 'store/backup/sealed-bucket.ts',
    find: 'return (await this.bucket.read(segmentName(stream, number + 1))) === undefined',
    replace: 'return true',
    day: true,
    stream: true,
    check: 'NOT-FENCED'
  },
  {
    name: 'apply-does-not-wait-for-the-bucket',
    breaks: 'an action that has sent its mail is decided anew',
    file: 'app/actions/action-run.ts',
    find: 'await inBackup',
    replace: '',
    foundBy: 'simulated/app/rules/backed-up.test.ts'
  },
  {
    name: 'answer-does-not-wait-for-the-bucket',
    breaks: 'an answered action sends its mail again',
    file: 'app/actions/action-run.ts',
    find: 'await backedUp(peer)',
    replace: '',
    foundBy: 'simulated/app/rules/backed-up.test.ts'
  },
  {
    name: 'decision-ahead-trusts-an-earlier-segment',
    breaks: 'an action with a slow decide sends its mail before the bucket has its decision',
    file: 'app/actions/action-run.ts',
    find: 'await this.#agreement.catch(() => undefined)',
    replace: 'Object.assign(await this.#agreement, { inBackup: undefined })',
    foundBy: 'simulated/app/rules/backed-up.test.ts'
  },
  {
    name: 'done-action-is-not-recognised',
    breaks: 'an action whose plan was dropped gets no answer after a restore',
    file: 'app/actions/action-run.ts',
    find: 'if (decision.isDone === true) return { changed: [] }',
    replace: '',
    foundBy: 'simulated/app/rules/keeping.test.ts'
  },
  {
    name: 'spare-copies-are-not-checked',
    breaks: 'the last second is lost where no screen shows it',
    file: 'store/sync/outbox/restore-check.ts',
    find: 'sender.verifyRetainedWrites()',
    replace: '',
    foundBy
  },
  {
    name: 'vanished-team-is-not-listed',
    breaks: 'the work in a team that a restore has taken goes without a word',
    file: 'store/sync/outbox/restore-check.ts',
    find: 'this.#outbox.delivered.missingAtOwners(entry, receipt)',
    replace: '',
    foundBy
  },
  {
    name: 'lost-action-is-not-listed',
    breaks: 'an answered action goes with the backup, without a word',
    file: 'app/policy/action-journal.ts',
    find: 'putBack.length > 0',
    replace: 'putBack.length < 0',
    foundBy
  },
  {
    name: 'action-overtakes-resent-writes',
    breaks: 'an action is decided before the lost writes that it needs are back',
    file: 'store/sync/outbox/dependent-writes.ts',
    find: 'if (this.isPaused) return true',
    replace: '',
    foundBy
  },
  {
    name: 'action-leaves-before-the-hello',
    breaks: 'an action overtakes the lost writes if its device first reaches a back end',
    file: 'store/sync/outbox/sender.ts',
    find: 'if (this.#needsHello(entry) &&',
    replace: 'if (bytes < 0 && this.#needsHello(entry) &&',
    foundBy
  },
  {
    name: 'spare-copy-forgets-other-writers',
    breaks: 'a history gives the lost edit of one user to the user whose write brings it back',
    file: 'store/sync/outbox/entry.ts',
    find: 'latestPerWriter.length > 0',
    replace: 'latestPerWriter.length < 0',
    foundBy: 'simulated/app/resent-order.test.ts'
  },
  {
    name: 'resent-write-forgets-its-dot',
    breaks: 'what was added and removed after the backup is back',
    file: 'store/sync/outbox/delivered-writes.ts',
    find: 'entry.nameFormerDot(receipt.dot)',
    replace: '',
    foundBy: 'simulated/app/resent-order.test.ts'
  }
]

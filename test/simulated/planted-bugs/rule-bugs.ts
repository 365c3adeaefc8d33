/** The planted bugs of `agree` and of actions. */
import type { PlantedBug } from './planted-bug.ts'

const foundBy = 'simulated/app/rules/rules.test.ts'
const foundByTrap = 'simulated/app/rules/traps.test.ts'
const foundByOnce = 'simulated/app/rules/once.test.ts'
const foundByKeeping = 'simulated/app/rules/keeping.test.ts'
const foundByMishap = 'simulated/app/rules/mishaps.test.ts'

export const ruleBugs: readonly PlantedBug[] = [
  {
    name: 'restored-action-stays-held',
    breaks: "an action from a lost device's backup waits for that device for ever",
    file: 'app/actions/inbox-value.ts',
    find: 'undefined ? unblocked(action) :',
    replace: 'undefined ? action :',
    foundBy: 'simulated/app/rules/order.test.ts'
  },
  {
    name: 'unchanged-update-has-no-record',
    breaks: 'an update that changed nothing is made again, to what others have written since',
    file: 'app/actions/steps.ts',
    find: '(await write()) === undefined',
    replace: '(await write()) === null',
    foundBy: 'simulated/app/rules/once.test.ts'
  },
  {
    name: 'agree-ignores-higher-promise',
    breaks: 'two callers of agree both win',
    file: 'app/agree/paxos.ts',
    find: 'compare(reading.state.promised, state.promised) === 0',
    replace: 'compare(reading.state.promised, state.promised) >= 0',
    foundBy
  },
  {
    name: 'agree-forgets-its-own-proposal',
    breaks: 'a call of agree takes effect twice',
    file: 'app/agree/agree.ts',
    find: 'appliedProposalOf(proposals, lineage)\n',
    replace: 'appliedProposalOf([], lineage)\n',
    foundBy
  },
  {
    name: 'sign-up-does-not-fence-its-rival',
    breaks: 'two users get one address',
    file: 'integrations/better-auth/tables.ts',
    find: 'id !== row.id && hasSameValues((await other.fence())?.row)',
    replace: 'id > row.id && hasSameValues((await other.read())?.row)',
    foundBy: 'simulated/integrations/better-auth/accounts.test.ts'
  },
  {
    name: 'deleted-row-has-no-ballot',
    breaks: 'a used token or an ended login comes back',
    file: 'integrations/better-auth/register.ts',
    find: 'if (expiresAt !== undefined) return []',
    replace: 'if (expiresAt !== 0) return []',
    foundBy: 'nodejs/integrations/better-auth/late-writes.test.ts'
  },
  {
    name: 'one-clock-expires',
    breaks: 'a server with a wrong date deletes values that have not expired',
    file: 'dynamo/protocol/membership/server-clocks.ts',
    find: 'leadMs < toleranceMs ? wallMs : wallMs - leadMs',
    replace: 'wallMs + 0 * leadMs',
    foundBy: 'simulated/store/engine/expiry.test.ts'
  },
  {
    name: 'agree-counts-fallbacks',
    breaks: 'both sides of a partition agree on a value of their own',
    file: 'app/agree/paxos.ts',
    find: 'read: { r: count, sloppy: false }, write: { w: count, sloppy: false }',
    replace:
      'read: { r: count, sloppy: true as never }, write: { w: count, sloppy: true as never }',
    foundBy
  },
  {
    name: 'agree-trusts-tabs',
    breaks: 'a promise is evicted with the tab that holds it',
    file: 'app/agree/paxos.ts',
    find: '!durable && owners.includes(peerId)',
    replace: '!durable && owners.includes(peerId) && false',
    foundBy
  },
  {
    name: 'action-decided-again',
    breaks: 'a user is told of a refusal although the action was done',
    file: 'app/actions/action-run.ts',
    find: 'if (agreed !== undefined) return',
    replace: 'if (agreed !== undefined && rounds < 0) return',
    foundBy
  },
  {
    name: 'action-step-without-id',
    breaks: 'a repeated step counts twice',
    file: 'app/actions/steps.ts',
    find: '.read, ...step }',
    replace: '.read, w: step.w }',
    foundBy
  },
  {
    name: 'action-copy-ignored',
    breaks: 'a withdrawn action stays half done',
    file: 'app/actions/back-end.ts',
    find: 'queue => queue.setCopy(item, entry)',
    replace: '() => entry',
    foundBy
  },
  {
    name: 'refused-action-keeps-claim',
    breaks: 'nobody gets what a refused action has claimed',
    file: 'app/actions/claims.ts',
    find: 'decision.refusal === undefined && decision.claims.includes(claim)',
    replace: 'decision.refusal !== undefined || decision.claims.includes(claim)',
    foundBy
  },
  {
    name: 'release-empties-claim',
    breaks: 'a stalled attempt takes back a claim that has been released',
    file: 'app/actions/claims.ts',
    find: "await peer.update(releaseOf(claim, holder), () => '', { ...read, ...write, signal })",
    replace: 'await this.#change(claim, old => (old === holder ? undefined : old))',
    foundBy: foundByMishap
  },
  {
    name: 'release-is-not-exclusive',
    breaks: 'two actions cancel one booking',
    file: 'app/actions/deciding.ts',
    find: ' || !(await take(rightToRelease(claim, holder)))',
    replace: '',
    foundBy: 'simulated/app/rules/keeping.test.ts'
  },
  {
    name: 'release-frees-any-holder',
    breaks: 'a late cancellation frees the next booking',
    file: 'app/actions/claims.ts',
    find: 'holder?.endsWith(`:${id}`) === true',
    replace: 'holder !== undefined',
    foundBy
  },
  {
    name: 'step-follows-failed-step',
    breaks: 'a step that apply tries again counts twice',
    file: 'app/actions/begun-calls.ts',
    find: 'if (this.#failed !== undefined) return this.#failed',
    replace: '',
    foundBy: foundByMishap
  },
  {
    name: 'crashes-are-not-counted',
    breaks: 'one action crashes all back ends for ever',
    file: 'app/actions/deciding.ts',
    find: 'rounds <= roundsWithoutMarkers',
    replace: 'rounds <= Infinity',
    foundBy: foundByMishap
  },
  {
    name: 'slow-decide-counts-as-crash',
    breaks: 'an action is refused because many back ends are deciding it',
    file: 'app/actions/deciding.ts',
    find: 'retryState.unendedSinceMs > actionStepMsMax',
    replace: 'retryState.unendedSinceMs >= 0',
    foundBy: foundByMishap
  },
  {
    name: 'answer-before-effect',
    breaks: 'the screen falls back to the old value after an answer',
    file: 'app/actions/answers.ts',
    find: 'value.changed.length === 0',
    replace: 'value.changed.length >= 0',
    foundBy: 'simulated/app/rules/order.test.ts'
  },
  {
    name: 'action-applied-by-new-name',
    breaks: 'a page that renames a running action gets the steps of another',
    file: 'app/actions/action-run.ts',
    find: 'definitions.get(nameOf(decision))',
    replace: 'definitions.get(this.action.name)',
    foundBy: foundByTrap
  },
  {
    name: 'action-step-deletes-first',
    breaks: 'the entry forgets its steps, so a late repetition undoes a removal',
    file: 'app/actions/steps.ts',
    find: 'collection.update(id, change, options)',
    replace: 'collection.delete(id).then(() => collection.update(id, change, options))',
    foundBy: foundByTrap
  },
  {
    name: 'inbox-trimmed-at-each-answer',
    breaks: 'a backlog uploads its inbox once for each answer',
    file: 'app/actions/page.ts',
    find: '!this.#isWorthRemoving(accepted)',
    replace: 'accepted.length === 0',
    foundBy: foundByTrap
  },
  {
    name: 'inbox-never-trimmed',
    breaks: 'answered actions fill the inbox',
    file: 'app/actions/page.ts',
    find: '!this.#isWorthRemoving(accepted)',
    replace: 'accepted.length > 0',
    foundBy: foundByTrap
  },
  {
    name: 'inbox-trimmed-of-waiting',
    breaks: 'trimming drops actions that have no answer',
    file: 'app/actions/page.ts',
    find: 'this.#inbox.remove(accepted)',
    replace: 'this.#inbox.remove(stored)',
    foundBy: foundByTrap
  },
  {
    name: 'inbox-trimmed-of-refusals',
    breaks: 'a refusal is gone before it is dismissed',
    file: 'app/actions/page.ts',
    find: 'answer !== undefined && answer.refusal === undefined',
    replace: 'answer !== undefined',
    foundBy: foundByTrap
  },
  {
    name: 'inbox-grant-covers-more',
    breaks: 'a device writes inboxes whose ids continue its own',
    file: 'app/keys/action-keys.ts',
    find: 'sender], exact: true, read',
    replace: 'sender], read',
    foundBy: 'unit/app/actions.test.ts'
  },
  {
    name: 'action-mail-key-changes',
    breaks: 'a repeated step sends its email again',
    file: 'app/actions/steps.ts',
    find: '[this.#options.action, ...step]',
    replace:
      '[this.#options.action, ...step, ...(step.length > 1 ? [] : [this.#dependencies.environment.monotonicMs()])]',
    foundBy
  },
  {
    name: 'action-decided-without-end',
    breaks: 'an action whose decide keeps throwing holds up its device',
    file: 'app/actions/deciding.ts',
    find: 'retryState.decideFailures += 1',
    replace: 'retryState.decideFailures += 0',
    foundBy
  },
  {
    name: 'unknown-action-refused-at-once',
    breaks: 'an action is refused while the back end that knows it is starting',
    file: 'app/actions/deciding.ts',
    find: 'const unknownWaitMs = 300_000',
    replace: 'const unknownWaitMs = 0',
    foundBy
  },
  {
    name: 'slow-runner-counts-as-gone',
    breaks: 'two healthy back ends both send a slow mail',
    file: 'app/actions/back-end-group.ts',
    find: 'if (this.#present.has(id)) return Infinity',
    replace: '',
    foundBy
  },
  {
    name: 'stop-leaves-the-room-first',
    breaks: 'a deploy runs an action twice',
    file: 'app/actions/back-end.ts',
    find: '    await Promise.all(this.#drains)\n',
    replace: '',
    foundBy: foundByOnce
  },
  {
    name: 'step-is-not-recorded',
    breaks: 'each failure of a later line sends the mail again',
    file: 'app/actions/steps.ts',
    find: 'stored ?? unrecorded.get(key)',
    replace: 'undefined',
    foundBy
  },
  {
    name: 'restore-pauses-nobody',
    breaks: 'a restore runs done actions again',
    file: 'app/policy/restore-pause.ts',
    find: 'this.#hasActions && this.#isServerBackup',
    replace: 'this.#hasActions && this.#isServerBackup && nowMs < 0',
    foundBy: foundByOnce
  },
  {
    name: 'unseen-answer-expires',
    breaks: 'a device that returns after months has its payment made again',
    file: 'app/actions/garbage-collector.ts',
    find: '.filter(\n      id => listed?.has(id) !== true\n    )',
    replace: '',
    foundBy: foundByKeeping
  },
  {
    name: 'stubs-win-a-merge',
    breaks: 'a refusal that was dismissed offline comes back',
    file: 'app/actions/inbox-value.ts',
    find: 'others.length > 0 ? others : lists',
    replace: 'lists',
    foundBy: foundByKeeping
  }
]

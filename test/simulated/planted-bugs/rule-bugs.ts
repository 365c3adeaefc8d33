/** The planted bugs of `agree`, of actions and of derived lists. */
import type { PlantedBug } from './planted-bugs.ts'

const foundBy = 'simulated/rules/rules.test.ts'

export const ruleBugs: readonly PlantedBug[] = [
  {
    name: 'agree-ignores-higher-promise',
    breaks: 'two callers of agree both win',
    file: 'bindings/agree/paxos.ts',
    find: 'compare(reading.state.promised, state.promised) === 0',
    replace: 'compare(reading.state.promised, state.promised) >= 0',
    foundBy
  },
  {
    name: 'agree-counts-fallbacks',
    breaks: 'both sides of a partition agree on a value of their own',
    file: 'bindings/agree/paxos.ts',
    find: 'read: { r: count, sloppy: false }, write: { w: count, sloppy: false }',
    replace:
      'read: { r: count, sloppy: true as never }, write: { w: count, sloppy: true as never }',
    foundBy
  },
  {
    name: 'agree-trusts-tabs',
    breaks: 'a promise is evicted with the tab that holds it',
    file: 'bindings/agree/paxos.ts',
    find: '!durable && owners.includes(peerId)',
    replace: '!durable && owners.includes(peerId) && false',
    foundBy
  },
  {
    name: 'action-decided-again',
    breaks: 'a user is told of a refusal although the action was done',
    file: 'bindings/actions/action-run.ts',
    find: 'agreed ?? (own ??= await this.#decide(attempts))',
    replace: '(own ??= await this.#decide(attempts)) ?? agreed',
    foundBy
  },
  {
    name: 'action-step-without-id',
    breaks: 'a repeated step counts twice',
    file: 'bindings/actions/action-run.ts',
    find: '...stepOf(entry, count)',
    replace: '...write',
    foundBy
  },
  {
    name: 'action-copy-ignored',
    breaks: 'a withdrawn action stays half done',
    file: 'bindings/actions/back-end.ts',
    find: 'queue => queue.setCopy(item, entry)',
    replace: '() => entry',
    foundBy
  },
  {
    name: 'refused-action-keeps-claim',
    breaks: 'nobody gets what a refused action has claimed',
    file: 'bindings/actions/claims.ts',
    find: 'decision.refusal === undefined && decision.claims.includes(claim)',
    replace: 'decision.refusal !== undefined || decision.claims.includes(claim)',
    foundBy
  },
  {
    name: 'answer-before-effect',
    breaks: 'the screen falls back to the old value after an answer',
    file: 'bindings/actions/answers.ts',
    find: 'value.changed.length === 0',
    replace: 'value.changed.length >= 0',
    foundBy
  },
  {
    name: 'derive-trusts-its-rows',
    breaks: 'a row that somebody else has written stays wrong',
    file: 'bindings/derive/deriver.ts',
    find: 'for (const id of ids) this.#doubt(group, id)',
    replace: 'void ids',
    foundBy
  }
]

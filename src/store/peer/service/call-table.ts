/**
 * The calls of the running peer, with what an `EngineLink` must know to carry each.
 *
 * A new call is a method in `peer.ts` that checks its arguments, a function in `service.ts` that
 * does its work, and a row here, which the compiler asks for. The call then works in every tab.
 * Declare a public call in `../../api/` too, with an `@example`, and run `npm run tables` to bring
 * the reference up to date.
 */
import type { Service } from './service.ts'

export type CallName = keyof Service
export type CallerOf<Name extends CallName> = Parameters<Service[Name]>[0]
export type InputOf<Name extends CallName> =
  Parameters<Service[Name]> extends [unknown, ...infer Input] ? Input : never
export type AnswerOf<Name extends CallName> = ReturnType<Service[Name]>

interface Traits<Answer> {
  /**
   * A `result` is a promise, and a `stream` an async iterable. A call that answers `nothing` is not
   * awaited.
   */
  readonly answer: Answer extends AsyncIterable<unknown>
    ? 'stream'
    : Answer extends Promise<unknown>
      ? 'result'
      : 'nothing'
  /**
   * True if the leading tab answers the call without first sending the following tab a new copy of
   * the peer's state (`PeerStateCopy`). That suits calls that are made often, such as `get` and
   * `put`, where a copy for each answer would cost too much.
   *
   * False if the caller must see the call's effect in `status()` or `members()` as soon as it has
   * the answer, as after `evict`. The leading tab then sends the copy first.
   */
  readonly isFrequent: boolean
  /** It counts towards the limit of requests that a tab has in flight. */
  readonly isCounted: boolean
  /**
   * True if the call waits for a leading tab without a timeout, and `stop` does not wait for the
   * call. That suits a call that may last until its caller ends it, such as `watch`, and also the
   * short calls that steer such a call, such as `resizeWatch`.
   */
  readonly isEndless: boolean
}

export const callTable: { readonly [Name in CallName]: Traits<AnswerOf<Name>> } = {
  get: { answer: 'result', isFrequent: true, isCounted: true, isEndless: false },
  range: { answer: 'result', isFrequent: true, isCounted: true, isEndless: false },
  put: { answer: 'result', isFrequent: true, isCounted: true, isEndless: false },
  delete: { answer: 'result', isFrequent: true, isCounted: true, isEndless: false },
  update: { answer: 'result', isFrequent: true, isCounted: true, isEndless: false },
  batch: { answer: 'result', isFrequent: true, isCounted: true, isEndless: false },
  clear: { answer: 'result', isFrequent: true, isCounted: true, isEndless: false },
  hurry: { answer: 'result', isFrequent: true, isCounted: false, isEndless: false },
  watch: { answer: 'stream', isFrequent: true, isCounted: false, isEndless: true },
  watchList: { answer: 'stream', isFrequent: true, isCounted: false, isEndless: true },
  resizeWatch: { answer: 'nothing', isFrequent: true, isCounted: false, isEndless: true },
  markWatch: { answer: 'nothing', isFrequent: true, isCounted: false, isEndless: true },
  localRecords: { answer: 'result', isFrequent: true, isCounted: false, isEndless: true },
  siblings: { answer: 'result', isFrequent: true, isCounted: true, isEndless: false },
  mayWrite: { answer: 'result', isFrequent: true, isCounted: false, isEndless: false },
  changes: { answer: 'stream', isFrequent: true, isCounted: false, isEndless: true },
  keepOffline: { answer: 'result', isFrequent: true, isCounted: true, isEndless: false },
  offline: { answer: 'result', isFrequent: true, isCounted: false, isEndless: true },
  visit: { answer: 'result', isFrequent: true, isCounted: false, isEndless: true },
  keys: { answer: 'stream', isFrequent: true, isCounted: true, isEndless: false },
  listen: { answer: 'result', isFrequent: false, isCounted: false, isEndless: true },
  sync: { answer: 'result', isFrequent: true, isCounted: false, isEndless: true },
  group: { answer: 'result', isFrequent: true, isCounted: false, isEndless: true },
  syncNews: { answer: 'result', isFrequent: true, isCounted: false, isEndless: true },
  writeFailed: { answer: 'nothing', isFrequent: true, isCounted: false, isEndless: true },
  outbox: { answer: 'result', isFrequent: true, isCounted: true, isEndless: false },
  sent: { answer: 'result', isFrequent: true, isCounted: false, isEndless: true },
  refused: { answer: 'result', isFrequent: true, isCounted: false, isEndless: true },
  decideRefused: { answer: 'result', isFrequent: true, isCounted: false, isEndless: false },
  redirects: { answer: 'result', isFrequent: true, isCounted: false, isEndless: true },
  endRedirect: { answer: 'result', isFrequent: true, isCounted: false, isEndless: false },
  export: { answer: 'stream', isFrequent: true, isCounted: true, isEndless: false },
  import: { answer: 'result', isFrequent: true, isCounted: true, isEndless: false },
  offerToPersist: { answer: 'result', isFrequent: true, isCounted: false, isEndless: true },
  offerParts: { answer: 'result', isFrequent: true, isCounted: false, isEndless: true },
  forget: { answer: 'result', isFrequent: false, isCounted: true, isEndless: false },
  freeze: { answer: 'result', isFrequent: false, isCounted: true, isEndless: false },
  mailboxRows: { answer: 'result', isFrequent: true, isCounted: true, isEndless: false },
  readEvents: { answer: 'result', isFrequent: true, isCounted: false, isEndless: false },
  settleEvents: { answer: 'result', isFrequent: true, isCounted: false, isEndless: false },
  ownEpochs: { answer: 'result', isFrequent: true, isCounted: true, isEndless: false },
  adoptEpochs: { answer: 'result', isFrequent: false, isCounted: true, isEndless: false },
  join: { answer: 'nothing', isFrequent: false, isCounted: true, isEndless: false },
  cutNetwork: { answer: 'nothing', isFrequent: false, isCounted: true, isEndless: false },
  setMailboxErased: { answer: 'result', isFrequent: false, isCounted: true, isEndless: false },
  revoke: { answer: 'result', isFrequent: false, isCounted: true, isEndless: false },
  expireTickets: { answer: 'result', isFrequent: false, isCounted: true, isEndless: false },
  renewTicket: { answer: 'result', isFrequent: false, isCounted: true, isEndless: false },
  offerTickets: { answer: 'result', isFrequent: true, isCounted: false, isEndless: true },
  tryTicket: { answer: 'result', isFrequent: false, isCounted: false, isEndless: true },
  evict: { answer: 'result', isFrequent: false, isCounted: true, isEndless: false },
  leave: { answer: 'result', isFrequent: false, isCounted: true, isEndless: false }
}

/**
 * Matches the names of the events that fire often. The call `listen` subscribes to one event, so
 * the name of that event decides whether the call is frequent, and its row in the table does not. A
 * frequent event reaches a following tab without a new copy of the peer's state.
 */
export const frequentEvents = /^(key|hint|repair):/

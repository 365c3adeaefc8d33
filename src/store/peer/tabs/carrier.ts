/**
 * Forwards a tab's calls to the *leader*, the tab that runs the peer, with failover.
 * `tab.calls.run` sends a call, and keeps it open until some leader has answered it. If Ada closes
 * the leading tab, the next leader gets the open calls again. Each sending of a call is an
 * *attempt*.
 *
 * For most calls, sending the same input again is enough (`forwardPlainCall`). The rest have a
 * handler here, which takes the `caller` and then the call's input:
 *
 * - `reads`: a watch or a listing must go on where it was. A read may also be answered *early*,
 *   straight from the database, before any tab leads.
 * - `writes`: a write must count once, however many leaders get it.
 * - `others`: these calls also concern the calling tab itself.
 *
 * During a call, the leader may ask the calling tab a question, or hand it an item, through the
 * callback `caller.back`. The option `attempt` of `tab.calls.run` is called for each attempt, and
 * returns the callback for that attempt. `pulled` turns the items that are pushed through such a
 * callback into an async iterable.
 *
 * A call that nobody awaits is wrapped in `tab.unawaited`, which reports its failure. The engine's
 * start is normally delayed until the page has drawn. A call that cannot wait ends that delay with
 * `tab.headStart.end()`.
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { isStoreError, StoreError, type WriteOutcome } from '../../../dynamo/core/errors.ts'
import type { RequestId } from '../../../dynamo/core/identifiers.ts'
import { joinAddressesMax } from '../../../dynamo/core/limits.ts'
import { numberedRequest } from '../../../dynamo/core/request-names.ts'
import type { KeyInfo } from '../../api/status.ts'
import { waitOf, type CheckedScope } from '../../engine/input/call-input.ts'
import { mustBeMet, type CheckedRequestOptions } from '../../engine/input/options.ts'
import { scopesOf, scopesOfClear, scopesOfKeys } from '../../sync/outbox/sync-scopes.ts'
import type { BatchAnswer } from '../../sync/requests/batch.ts'
import { commitAllowanceMs } from '../../engine/runtime/progress.ts'
import { untilAborted } from '../../support/wait.ts'
import {
  callTable,
  type AnswerOf,
  type CallerOf,
  type CallName,
  type InputOf
} from '../service/call-table.ts'
import type { EngineLink } from '../service/engine-link.ts'
import type { AskedCaller } from '../service/service.ts'
import { carriedChanges } from './carried-changes.ts'
import { CarriedUpdates } from './carried-updates.ts'
import type { EarlyReads } from './early-reads.ts'
import { pulled, type Push } from './pulled.ts'
import type { KeyPatch, RangePatch } from '../../sync/watch/patches.ts'
import type { Tab } from './tab.ts'
import { WriteNumbers } from './write-numbers.ts'

type Carry<Name extends CallName> = (
  caller: CallerOf<Name>,
  ...input: InputOf<Name>
) => AnswerOf<Name> extends AsyncIterable<infer Item> ? AsyncIterable<Item> : AnswerOf<Name>

type EarlyRead<Result> = (reads: EarlyReads) => Promise<Result | undefined>

export function carrier(tab: Tab): EngineLink['call'] {
  const specialCalls = { ...reads(tab), ...writes(tab), ...others(tab) }
  return (name, caller, ...input) => {
    const carry = specialCalls[name] as
      | ((caller: unknown, ...input: readonly unknown[]) => unknown)
      | undefined
    return (
      carry === undefined ? forwardPlainCall(tab, name, caller, input) : carry(caller, ...input)
    ) as AnswerOf<typeof name>
  }
}

/**
 * Forwards a call that needs no special handling. A stream, such as an export, cannot be rewound.
 * So one that has begun fails if another tab becomes the leader.
 */
function forwardPlainCall(
  tab: Tab,
  name: CallName,
  caller: Partial<AskedCaller<never>>,
  input: readonly unknown[]
): unknown {
  const run = ({ signal, back }: typeof caller, outcome: WriteOutcome): Promise<unknown> =>
    tab.calls.run(name, input as [], {
      signal,
      ...(back && { attempt: oneAttempt(back, outcome) as () => never })
    })
  switch (callTable[name].answer) {
    case 'stream':
      return pulled(
        caller.signal,
        async (back, signal) => void (await run({ signal, back }, 'none'))
      )
    case 'nothing':
      return tab.unawaited(run(caller, 'indeterminate'))
    case 'result':
      return run(caller, 'indeterminate')
  }
}

/**
 * Lets only one attempt of a call use `back`: the first one that does. The calls that need this are
 * the export and the import of a backup. A second leader would begin at the first chunk again,
 * while the caller is in the middle.
 */
function oneAttempt<Question, Answer>(
  back: (question: Question) => Promise<Answer>,
  outcome: WriteOutcome
): () => typeof back {
  let first: unknown
  return () => {
    const attempt: typeof back = async question => {
      if ((first ??= attempt) === attempt) return back(question)
      throw new StoreError(
        'ERR_ABORTED',
        'The tab that ran the peer went away in the middle of the backup. Start again.',
        { outcome }
      )
    }
    return attempt
  }
}

type SpecialCalls = { readonly [Name in CallName]?: Carry<Name> }

function reads(tab: Tab): SpecialCalls {
  /**
   * The open watches by id, with what the next leader needs to resume each: its latest limit, and
   * its latest *mark*. A mark is a barrier. The tab sends a number by `markWatch`, and the leader
   * returns that number in a patch once the watch shows all writes that were answered before.
   */
  const watches = new Map<string, { resize(limit: number): void; mark: number }>()
  // Reads straight from the database, but only if the peer's code is slow to arrive and the caller
  // demands no quorum.
  const readEarlyIfSlow = async <Result>(
    request: CheckedRequestOptions,
    read: EarlyRead<Result>
  ): Promise<Result | undefined> => {
    const mayUseDatabase =
      !mustBeMet(request, 'r') && (await tab.isLoadingSlowly()) && request.signal?.aborted !== true
    return mayUseDatabase ? tab.readEarly(read) : undefined
  }
  // A watch first yields what the database has, and then the patches of each leader in turn.
  const failoverWatch = <Item>(
    signal: AbortSignal | undefined,
    read: EarlyRead<Iterable<Item>>,
    id: string,
    follow: (options: {
      signal: AbortSignal
      attempt: () => Push<Item>
      showsWrites: true
    }) => Promise<void>,
    window = { limit: 1 }
  ): AsyncIterable<Item> =>
    pulled<Item>(signal, async (push, signal) => {
      let hasLeader = false
      /** The largest limit with which the database has been read. */
      let readLimit = 0
      let consumed: Promise<void> | undefined
      // Each early patch is pushed only after the consumer has taken the one before. Nothing waits
      // for the consumer to take the last early patch, because the leader's first patch replaces it
      // anyway. No early patch may follow that one, or the screen would go back.
      const showEarly = async (): Promise<void> => {
        if (window.limit <= readLimit) return
        readLimit = window.limit
        for (const earlyPatch of (await tab.readEarly(read)) ?? []) {
          await untilAborted([signal], async () => consumed)
          if (hasLeader) return
          consumed = push(earlyPatch)
        }
      }
      let showing = showEarly()
      // A window that grows is read again, so that the rest of a list does not wait for the engine.
      const resize = (limit: number): void => {
        window.limit = limit
        showing = showing.then(showEarly).catch(ignore)
      }
      const watch = { resize, mark: 0 }
      watches.set(id, watch)
      const attempt = (): Push<Item> => {
        hasLeader = true
        // A new leader does not know the barrier that this watch is waiting for, so it is sent
        // again. It must arrive after the watch, which is sent once this function has returned.
        if (watch.mark > 0)
          queueMicrotask(() => tab.unawaited(tab.calls.run('markWatch', [id, watch.mark])))
        return push
      }
      try {
        await showing
        // `showsWrites` makes a new leader get this watch only after the writes that are sent
        // again. Otherwise its first result could lack an edit that is on the screen already.
        await follow({ signal, attempt, showsWrites: true })
      } catch (error) {
        // A watch ends when its peer stops.
        if (!isStoreError(error) || error.code !== 'ERR_CLOSED') throw error
      } finally {
        watches.delete(id)
      }
    })
  return {
    get: async (_, key, request) =>
      (tab.isEarly ? await readEarlyIfSlow(request, rows => rows.get(key)) : undefined) ??
      tab.calls.run('get', [key, withoutSignal(request)], waitOf(request)),
    range: async (_, range, request) =>
      (tab.isEarly ? await readEarlyIfSlow(request, rows => rows.range(range)) : undefined) ??
      tab.calls.run('range', [range, withoutSignal(request)], waitOf(request)),
    watch: ({ signal }, key, id) =>
      failoverWatch<KeyPatch>(
        signal,
        rows => rows.keyPatches(key),
        id,
        options => tab.calls.run('watch', [key, id], options)
      ),
    watchList: ({ signal }, range, id) => {
      const window = { ...range }
      return failoverWatch<RangePatch>(
        signal,
        rows => rows.rangePatches(window),
        id,
        options => tab.calls.run('watchList', [window, id], options),
        window
      )
    },
    resizeWatch: (_, id, limit) => {
      watches.get(id)?.resize(limit)
      tab.unawaited(tab.calls.run('resizeWatch', [id, limit]))
    },
    markWatch: (_, id, mark) => {
      const watch = watches.get(id)
      if (watch !== undefined) watch.mark = mark
      tab.unawaited(tab.calls.run('markWatch', [id, mark]))
    },
    localRecords: async ({ signal }, keys) =>
      (await tab.readEarly(rows => rows.records(keys))) ??
      tab.calls.run('localRecords', [keys], { signal }),
    changes: ({ signal }, asked) => carriedChanges(tab.calls, asked, signal),
    offline: ({ signal, back }) => tab.calls.run('offline', [], { signal, attempt: () => back }),
    group: ({ signal, back }) => tab.calls.run('group', [], { signal, attempt: () => back }),
    // A visit of a presence room needs no state here: a new leader asks the tab for the visitor's
    // state through `back`.
    visit: ({ back }, room) => tab.calls.run('visit', [room], { attempt: () => back }),
    keys: (_, listing) =>
      pulled<KeyInfo>(undefined, async (push, signal) => {
        // The next leader goes on after the last key.
        const rest = { ...listing }
        let remaining = listing.limit ?? Infinity
        let consumed = Promise.resolve()
        const next = (info: KeyInfo): Promise<void> => {
          rest.after = info.key.slice()
          if (remaining-- > 0) consumed = consumed.then(() => push(info))
          return consumed
        }
        await tab.calls.run('keys', [rest], { signal, attempt: () => next })
        await consumed
      })
  }
}

/** The errors with which this tab may fail a write by itself, so that no leader knows of them. */
const codesOfTabFailures: readonly string[] = ['ERR_OVERLOADED', 'ERR_NO_TAB', 'ERR_CLOSED']

const ignore = async (): Promise<void> => undefined

/**
 * The handlers of writes. `numbers.during` gives each call a sequence number, by which a leader
 * recognizes a call that has been executed already. Its callback gets `asked`, the request's
 * options with that number, and `beforeResending`, a function that marks the call as a repetition.
 *
 * The second argument of `during` is true if the call *overwrites* whatever this tab has written to
 * the key before, as a delete with `force` does. Once such a call has been executed, a leader skips
 * any earlier write of that key that is sent again.
 *
 * The option `requestId` of `tab.calls.run` marks a call as a write. If the call fails after an
 * unanswered attempt, its error says that the write may have happened, and names that id.
 */
function writes(tab: Tab): SpecialCalls {
  const updates = new CarriedUpdates(tab)
  const numbers = new WriteNumbers(tab.id)
  let count = Number.parseInt(toHex(tab.platform.random.bytes(4)), 16)
  /** The calling tab makes a write's request id, so that the next leader gets the same one. */
  const requestIdOf = ({ requestId }: CheckedRequestOptions): RequestId =>
    requestId ?? numberedRequest(tab.stateCopy.replicaId, (count = (count + 1) >>> 0))
  const recordFailure = (scope: CheckedScope): void => {
    const recording = tab.calls.run('writeFailed', [scope])
    // The sync state of the key or list (`scope`) must show the failure, also before a leader has
    // recorded it. So this tab shows `'refused'` by itself until then. `hold` sets that state now,
    // and returns the function that releases it. If the tab stops first, the state stays.
    tab.unawaited(recording.then(tab.sync.hold('refused', scopesOf(scope))))
  }
  /**
   * Shows a write as `'saving'` in this tab's sync state while it is under way, since no leader may
   * have got it yet. It also records a failure that no leader would know of.
   */
  const trackSyncState = async <Result>(
    scope: CheckedScope,
    writing: Promise<Result>,
    scopes = (): readonly string[] => scopesOf(scope)
  ): Promise<Result> => {
    // The write is lost if the page is closed before the engine has it, so the engine starts now.
    tab.headStart.end()
    // `tab.direct` is set only while this tab is the leader. Its own engine then has the write, so
    // this tab holds the state `'saving'` only if it becomes a follower before the answer.
    const release =
      tab.direct === undefined
        ? tab.sync.hold('saving', scopes())
        : tab.sync.holdOnceFollowing(scopes)
    try {
      return await writing
    } catch (error) {
      if (isStoreError(error) && codesOfTabFailures.includes(error.code)) recordFailure(scope)
      throw error
    } finally {
      release()
    }
  }
  return {
    put: (_, key, context, value, request) => {
      const requestId = requestIdOf(request)
      const writing = numbers.during({ ...request, requestId }, false, (asked, beforeResending) =>
        tab.calls.run('put', [key, context, value, asked], {
          ...waitOf(request),
          bytes: value.length,
          requestId: () => requestId,
          beforeResending
        })
      )
      return trackSyncState({ key }, writing)
    },
    delete: ({ back = ignore }, key, context, request) => {
      const requestId = requestIdOf(request)
      const deleting = numbers.during(
        { ...request, requestId },
        request.force,
        (asked, beforeResending) =>
          tab.calls.run('delete', [key, context, asked], {
            ...waitOf(request),
            attempt: () => back,
            requestId: () => requestId,
            beforeResending
          })
      )
      return trackSyncState({ key }, deleting)
    },
    update: ({ back }, key, waitPolicy, request, shown) => {
      const shownWithId = shown && { ...shown, requestId: requestIdOf(request) }
      // `shown` is set for an edit that is on the screen already. That edit was made to the result
      // of this tab's earlier edits, and contains them. So it counts as overwriting the key.
      const updating = numbers.during(request, shown !== undefined, asked =>
        updates.carry(back, key, waitPolicy, request, asked, shownWithId)
      )
      return trackSyncState({ key }, updating)
    },
    batch: ({ back }, keys, request) => {
      // The leader asks for the batch's writes in portions, each of which begins at the index
      // `from`. The answers are remembered, so that every leader gets the same writes and the batch
      // counts once. The other questions are only notifications, and are passed on.
      const answers = new Map<number, Promise<BatchAnswer>>()
      const answer: typeof back = question => {
        if (typeof question !== 'object') return back(question)
        const made = answers.get(question.from) ?? back(question)
        answers.set(question.from, made)
        return made
      }
      const writing = numbers.during(request, false, (asked, beforeResending) =>
        tab.calls.run('batch', [keys, asked], {
          ...waitOf(request),
          commitMs: commitAllowanceMs(keys.length),
          attempt: () => answer,
          // A batch has no single id, so `''` stands for its writes. Until a leader has asked for
          // the first portion, nothing can have been written, which `undefined` says.
          requestId: () => (answers.size > 0 ? '' : undefined),
          beforeResending
        })
      )
      return trackSyncState({}, writing, () => scopesOfKeys(keys.map(({ key }) => key)))
    },
    clear: ({ back }, lists, request, showsPages) => {
      // A clear has no request id, but `requestId: () => ''` marks it as a write all the same. That
      // matters because an open write is sent again only while it is recent (`open-calls.ts`). So a
      // tab that wakes hours later does not clear the list again.
      const clearing = numbers.during(request, false, (asked, beforeResending) =>
        tab.calls.run('clear', [lists, asked, showsPages], {
          ...waitOf(request),
          ...(back && { attempt: () => back }),
          requestId: () => '',
          beforeResending
        })
      )
      return trackSyncState({ list: lists[0] as Uint8Array }, clearing, () => scopesOfClear(lists))
    },
    writeFailed: (_, scope) => recordFailure(scope)
  }
}

/**
 * The calls that also change this tab's own state, or that tell the leader which tab is calling.
 */
function others(tab: Tab): SpecialCalls {
  return {
    join: (caller, addresses) => {
      const remember = (): void =>
        void (tab.join = [...new Set([...tab.join, ...addresses])].slice(-joinAddressesMax))
      if (tab.direct === undefined)
        return tab.unawaited(tab.calls.run('join', [addresses]).then(remember))
      // The leader's caller learns of a bad address at once.
      tab.direct.call('join', caller, addresses)
      remember()
    },
    renewTicket: () => tab.calls.run('renewTicket', [tab.id]),
    leave: async ({ signal }) => {
      await tab.calls.run('leave', [], { signal })
      await tab.stop()
    },
    offerParts: ({ signal, back }) =>
      tab.calls.run('offerParts', [], { signal, attempt: () => back }),
    redirects: ({ back }) => tab.calls.run('redirects', [], { attempt: () => back }),
    forget: async (_, options) => {
      // If the page were closed before the engine has run, the data would stay. So the engine
      // starts now.
      tab.headStart.end()
      const result = await tab.calls.run('forget', [options])
      if (!options.isCheckOnly) await tab.forgotten()
      return result
    }
  }
}

/**
 * A signal cannot cross to another tab. It travels beside the input, and the service puts it back.
 */
function withoutSignal(request: CheckedRequestOptions): CheckedRequestOptions {
  return request.signal === undefined ? request : { ...request, signal: undefined }
}

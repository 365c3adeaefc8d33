/**
 * What each call does at the running peer: the server side of an RPC, whose client is `../peer.ts`.
 * That file has checked the input. Inputs and answers must survive structured cloning, because the
 * caller may be in another tab.
 *
 * The first argument of each call is its `Caller`, with an abort signal and perhaps a callback,
 * `back`. A subscription is a call that stays open, and sends its updates through `back`.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { EntryPath } from '../../../dynamo/core/move-traces.ts'
import type { ImportOptions } from '../../api/device.ts'
import type { SyncState } from '../../api/sync.ts'
import { keysOf } from '../../engine/cluster/status.ts'
import { isBackupWhole, mustNotAwaitData } from './whole-backup.ts'
import { exportBackup } from '../../sync/device/export.ts'
import type { PartCount, PartsQuestion } from '../../sync/device/tab-parts.ts'
import { rememberedJoin, remembersJoin } from '../../engine/disk/remembered-join.ts'
import { isMemberRun, mustBeWritable, type MemberRun, type Run } from '../../engine/driver/run.ts'
import type {
  CheckedChanges,
  CheckedForgetting,
  CheckedListing,
  CheckedScope,
  ContextToken
} from '../../engine/input/call-input.ts'
import type {
  CheckedRange,
  CheckedRequestOptions as Request,
  TabCall
} from '../../engine/input/options.ts'
import { checkJoin, sortAddresses } from '../../engine/input/usable-addresses.ts'
import {
  endRedirect,
  movedWritesOf,
  ownDotsAmong,
  redirectReporter,
  type RedirectResult
} from '../../sync/outbox/moved-writes.ts'
import {
  refusalReporter,
  refusedEntry,
  unsentWrites,
  type RefusalUpdate
} from '../../sync/outbox/refusals.ts'
import { untilSent, type NotAwaited, type SentTerms } from '../../sync/outbox/sent.ts'
import type { SyncUpdate } from '../../sync/outbox/sync-scopes.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import type { BatchAnswer, BatchKey, BatchQuestion } from '../../sync/requests/batch.ts'
import type { WaitPolicy } from '../../sync/requests/edit-basis.ts'
import { siblingInfo } from '../../sync/requests/read-results.ts'
import { textOf } from '../../support/text.ts'
import type { PlannedWrite, ShownEdit, UpdateRound } from '../../sync/requests/update.ts'
import { OfflineLists } from '../../sync/watch/offline-lists.ts'
import type { OfflineUpdate, RangePatch } from '../../sync/watch/patches.ts'
import { Watches } from '../../sync/watch/watches.ts'
import { listChanges } from './changes.ts'
import { clearLists, type ClearedPage } from './clear.ts'
import type { Lifecycle } from './lifecycle.ts'
import type { MemberCode } from './member-code.ts'
import { serveVisit, type VisitAnswer, type VisitQuestion } from './visit.ts'
import { emptyRecord } from '../../../dynamo/core/versions/record.ts'
import type { GroupState } from '../../api/group.ts'
import { followGroup } from './group.ts'
import type { NewItem } from './settle-events.ts'
import type { EpochRange } from './own-epochs.ts'

/** Whoever makes a call. */
export interface Caller {
  readonly signal?: AbortSignal | undefined
}

/** A caller whom the call can ask something. */
export interface AskedCaller<Question = unknown, Answer = unknown> extends Caller {
  /** Runs the caller's function where the caller is. */
  readonly back: (question: Question) => Promise<Answer>
}

/** A caller who may pass a callback to learn what the call deletes. */
type ToldCaller<Update> = Partial<AskedCaller<Update, void>>

function fireAndForget<Update>({
  back
}: ToldCaller<Update>): ((update: Update) => void) | undefined {
  return back && (update => void back(update).catch(() => undefined))
}

export type Service = ReturnType<typeof serviceOf>

/**
 * Returns the function for each call. `peer.memberCode` is the separately loaded script with the
 * code that only members need, so it is `undefined` on a client.
 */
export function serviceOf(peer: Lifecycle) {
  const watches = new Watches(peer)
  const offlineLists = new OfflineLists(peer, watches)
  const running = (): Run => {
    peer.mustRun()
    return peer.run
  }
  /**
   * Gives a request the signal and the timeout that apply at this peer. A signal cannot be cloned,
   * so a request from another tab arrives without one, and gets that of its `Caller`. It also
   * arrives with the calling tab's default timeout. That is replaced by this peer's default, unless
   * the app has passed `timeoutMs` itself (`named` lists the options that it has passed).
   */
  const localRequest = (request: Request, { signal }: Caller): Request => {
    const { timeoutMs } = request.named.includes('timeoutMs') ? request : peer.run.options
    return signal === request.signal && timeoutMs === request.timeoutMs
      ? request
      : { ...request, signal, timeoutMs }
  }
  return {
    get: (caller: Caller, key: Uint8Array, request: Request) =>
      peer.requests.get(key, localRequest(request, caller)),
    range: (caller: Caller, range: CheckedRange, request: Request) =>
      peer.requests.range(range, localRequest(request, caller)),
    put: (
      caller: Caller,
      key: Uint8Array,
      context: ContextToken,
      value: Uint8Array,
      request: Request
    ) => peer.requests.put(key, context, value, localRequest(request, caller)),
    delete: (
      caller: ToldCaller<readonly SiblingInfo[]>,
      key: Uint8Array,
      context: ContextToken,
      request: Request
    ) => peer.requests.delete(key, context, localRequest(request, caller), fireAndForget(caller)),
    /**
     * Reads the key, and calls the caller back for the new value. `shown` is the edit if the
     * calling tab has it on its screen already. With `takesOffer`, the tab is also sent the cached
     * value while the owners are slow to answer. If the tab is closed before they answer, it can
     * still compute its edit from that value (`../tabs/carried-updates.ts`).
     */
    update: (
      caller: AskedCaller<UpdateRound, PlannedWrite>,
      key: Uint8Array,
      waitPolicy: WaitPolicy,
      request: Request,
      shown?: ShownEdit,
      takesOffer?: boolean
    ) =>
      peer.requests.update(
        key,
        { decide: caller.back, waitPolicy, shown, takesOffer: takesOffer === true },
        localRequest(request, caller)
      ),
    batch: (
      caller: AskedCaller<BatchQuestion, BatchAnswer>,
      keys: readonly BatchKey[],
      request: Request
    ) => peer.requests.batch({ keys, back: caller.back }, localRequest(request, caller)),
    /** With `showsPages`, the caller is told of each page of items before it is deleted. */
    clear: (
      caller: ToldCaller<ClearedPage>,
      lists: readonly Uint8Array[],
      request: Request,
      showsPages?: boolean
    ) =>
      clearLists(
        peer,
        lists,
        localRequest(request, caller),
        showsPages === true ? fireAndForget(caller) : undefined
      ),
    /**
     * Makes the key's pending edits stop waiting for the owners, as when their tab is closing. The
     * tab may be gone before it can be asked for the new value. So it can pass `made`, the write
     * that it has computed from the local view. `calls` are the ids of the calls that this write
     * stands for.
     */
    hurry: (_caller: Caller, key: Uint8Array, made?: PlannedWrite, calls?: readonly TabCall[]) =>
      peer.requests.hurry(key, made, calls),
    watch: ({ signal }: Caller, key: Uint8Array, id: string) => {
      peer.mustRun()
      return watches.key(key, id, signal)
    },
    watchList: ({ signal }: Caller, range: CheckedRange, id: string): AsyncIterable<RangePatch> => {
      peer.mustRun()
      return watches.range(range, id, signal)
    },
    resizeWatch: (_caller: Caller, id: string, limit: number) => watches.resize(id, limit),
    /** Sets a barrier: the watch sends `mark` back once it shows all writes answered so far. */
    markWatch: (_caller: Caller, id: string, mark: number) => watches.mark(id, mark),
    /** What this device has of keys, deletes included. It asks no owner. */
    localRecords: (_caller: Caller, keys: readonly Uint8Array[]) =>
      Promise.all(
        keys.map(async key => {
          running().tickets?.mustGrant('read', key)
          return (await peer.view.find(key))?.record ?? emptyRecord
        })
      ),
    /**
     * The siblings of a key at its owners, each with the writes that it has superseded, the dots of
     * this device's among them, and its writes that the owners have refused for a move.
     */
    siblings: async (caller: Caller, key: Uint8Array, request: Request) => {
      const stored = (await peer.reads.read(key, localRequest(request, caller))).record.siblings
      const { entries } = peer.outbox
      const ownDots = ownDotsAmong(entries.ofKey(key), stored)
      const moved = movedWritesOf(entries, key, write =>
        siblingInfo(write, { ofReplica: () => undefined }, textOf)
      )
      return { stored, ownDots, moved }
    },
    /** Tells a tab of each write that has missed a move (`../../sync/outbox/moved-writes.ts`). */
    redirects: (caller: AskedCaller<readonly [EntryPath, string]>) =>
      notifying(caller, notify =>
        peer.sync.onChange(redirectReporter(() => peer.outbox.entries, notify))
      ),
    endRedirect: async (
      _caller: Caller,
      key: Uint8Array,
      id: string | undefined,
      result: RedirectResult
    ) => {
      peer.mustRun()
      return endRedirect(peer.outbox, key, id, result, peer.run.clock.monotonicMs())
    },
    mayWrite: async (_caller: Caller, key: Uint8Array) =>
      running().tickets?.grants('write', key) !== false,
    changes: ({ signal }: Caller, asked: CheckedChanges) => {
      peer.mustRun()
      return listChanges(peer, asked, signal)
    },
    keepOffline: async (_caller: Caller, lists: readonly Uint8Array[], isWanted: boolean) => {
      peer.mustRun()
      await (isWanted ? offlineLists.change(lists, []) : offlineLists.change([], lists))
    },
    offline: (caller: AskedCaller<OfflineUpdate>) =>
      notifying(caller, notify => offlineLists.follow(notify)),
    visit: ({ signal, back }: AskedCaller<VisitQuestion, VisitAnswer>, room: Uint8Array) =>
      serveVisit(peer, room, back, signal),
    async *keys(_caller: Caller, listing: CheckedListing) {
      yield* keysOf(running(), peer.outbox.offlineKeys, listing, peer.memberCode?.storedCopies)
    },
    listen: (caller: AskedCaller, name: string) =>
      notifying(caller, notify => {
        const listener = ({ detail }: CustomEvent<unknown>): void => notify(detail)
        peer.run.events.add(name, listener, undefined)
        return () => peer.run.events.removeEventListener(name, listener)
      }),
    sync: (caller: AskedCaller<SyncState>, scope: CheckedScope) =>
      notifying(caller, peer.sync.live(scope).subscribe),
    group: (caller: AskedCaller<GroupState>) =>
      notifying(caller, notify => followGroup(peer, notify)),
    /** Sends the sync states of all keys and lists to another tab, which keeps a copy of them. */
    syncNews: (caller: AskedCaller<SyncUpdate>) =>
      notifying(caller, notify => peer.sync.follow(notify)),
    /** Records a write that has failed in its tab, so that the sync state shows the failure. */
    writeFailed: (_caller: Caller, scope: CheckedScope) => peer.sync.rejected(scope),
    outbox: async (_caller: Caller) => {
      peer.mustRun()
      return unsentWrites(peer.outbox.entries)
    },
    /** Waits until the writes that are in the outbox have been sent, apart from those in `except`. */
    sent: ({ signal }: Caller, except: NotAwaited, terms: SentTerms) =>
      untilSent(peer, except, terms, signal),
    refused: (caller: AskedCaller<RefusalUpdate>) =>
      notifying(caller, notify => {
        // Whoever follows the list counts as a listener of the event, so no refusal is logged as
        // one that nobody has heard of.
        const { events } = peer.run
        const listener = (): void => undefined
        events.addEventListener('write:refused', listener)
        const unsubscribe = peer.sync.onChange(refusalReporter(() => peer.outbox.entries, notify))
        return () => {
          unsubscribe()
          events.removeEventListener('write:refused', listener)
        }
      }),
    decideRefused: async (_caller: Caller, id: string, decision: 'retry' | 'discard') => {
      peer.mustRun()
      const entry = refusedEntry(peer.outbox.entries, id)
      if (entry !== undefined) await peer.outbox.failed[decision](entry)
    },
    async *export(_caller: Caller, allowsIncomplete = false) {
      const mustRun = peer.thisRun()
      if (!allowsIncomplete) mustNotAwaitData(peer.run)
      for await (const chunk of exportBackup(
        peer.run,
        peer.cache,
        peer.outbox,
        peer.memberCode?.replicaBackup,
        await isBackupWhole(peer.run)
      )) {
        mustRun()
        yield chunk
      }
    },
    import: async (
      caller: AskedCaller<void, Uint8Array | undefined>,
      stale: ImportOptions['stale']
    ) => {
      const run = running()
      mustBeWritable(run)
      const { memberCode } = peer
      if (memberCode === undefined || !isMemberRun(run))
        throw new StoreError(
          'ERR_FORBIDDEN',
          'A client cannot import. Give the backup to a server, with `dynamesh restore`.'
        )
      return memberCode.importBackup(
        run,
        peer.requests,
        memberCode.policy,
        memberCode.chunksFrom(peer, caller.signal, caller.back),
        {
          stale,
          signal: caller.signal
        }
      )
    },
    /** A page offers to ask the browser for persistent storage, which a worker cannot do. */
    offerToPersist: ({ back, signal }: AskedCaller<void, void>) =>
      peer.persistence.offered(back, signal),
    forget: (_caller: Caller, options: CheckedForgetting) => peer.forget(options),
    /** Makes the peer take no writes and contact nobody, before its data moves to a new link. */
    freeze: async (_caller: Caller) => {
      await peer.memberCode?.freeze(peer)
    },
    /** Reads the rows that this device has stored about its group's mailboxes. */
    mailboxRows: async (_caller: Caller) => peer.memberCode?.mailboxRows(running()),
    /** The change events of a list, of which a group's history is made (`settle-events.ts`). */
    readEvents: async (_caller: Caller, list: Uint8Array, after: string | undefined) => {
      peer.mustRun()
      return peer.memberCode?.readEvents(peer, list, after)
    },
    settleEvents: async (
      _caller: Caller,
      list: Uint8Array,
      ids: readonly string[],
      items: readonly NewItem[]
    ) => {
      peer.mustRun()
      return peer.memberCode?.settleEvents(peer, list, ids, items)
    },
    /** Reads the epochs by which this device's own writes are known (`own-epochs.ts`). */
    ownEpochs: async (_caller: Caller) => (await peer.memberCode?.ownEpochs(running())) ?? [],
    adoptEpochs: async (_caller: Caller, ranges: readonly EpochRange[]) => {
      await peer.memberCode?.adoptEpochs(running(), ranges)
    },
    /** A tab registers its other unsent work, such as files (`../../api/parts.ts`). */
    offerParts: ({ back, signal }: AskedCaller<PartsQuestion, readonly PartCount[]>) => {
      peer.tabsWithParts.add(back)
      return openUntilAborted(signal, () => void peer.tabsWithParts.delete(back))
    },
    join: (_caller: Caller, addresses: readonly string[]) => join(running(), addresses),
    cutNetwork: (_caller: Caller, isCut: boolean) => peer.cutNetwork(isCut),
    setMailboxErased: async (_caller: Caller, isErased: boolean) => {
      mustBeWritable(running())
      if (peer.mailboxes === undefined)
        throw new StoreError(
          'ERR_OPTIONS',
          'This peer has no mailbox. Start it with an invite, and without mailbox: false.'
        )
      await peer.mailboxes.setErased(isErased)
    },
    revoke: async ({ signal }: Caller, name: string, onlyClient: boolean | undefined) =>
      asOperator(peer, 'revoke', (code, run) => code.revoke(run, name, onlyClient, signal)),
    expireTickets: async ({ signal }: Caller, peerId: string, lifetimeMs: number) =>
      asOperator(peer, 'expireTickets', (code, run) =>
        code.expireTickets(run, peerId, lifetimeMs, signal)
      ),
    renewTicket: async (_caller: Caller, tab?: string) => running().tickets?.renew(tab),
    /**
     * A tab offers its `ticket` function, through which the peer can then fetch its access token.
     */
    offerTickets: ({ back, signal }: AskedCaller<string, string>, tab: string) =>
      openUntilAborted(
        signal,
        peer.ticketSources.add(tab, ({ peerId }) => back(peerId))
      ),
    /**
     * Fetches and tries the ticket of a tab that has just opened. Its login may be newer than the
     * one from which the peer has its ticket.
     */
    tryTicket: async (_caller: Caller, tab: string) => peer.run.tickets?.try(tab),
    evict: async ({ signal }: Caller, name: string, isForced: boolean) =>
      asOperator(peer, 'evict', (code, run) => code.evict(run, name, isForced, signal)),
    leave: ({ signal }: Caller) => peer.leave(signal)
  }
}

/** @throws `ERR_FORBIDDEN` unless this peer may make that call of an operator */
function asOperator<Result>(
  peer: Lifecycle,
  call: string,
  work: (code: MemberCode, run: MemberRun) => Result
): Result {
  peer.mustRun()
  const { memberCode, run } = peer
  mustBeWritable(run)
  if (memberCode !== undefined && isMemberRun(run) && run.protocol.isOperator)
    return work(memberCode, run)
  throw new StoreError('ERR_FORBIDDEN', `${call} needs a ticket with the role operator.`)
}

function join(
  { platform, connectivity, storage, options }: Run,
  addresses: readonly string[]
): void {
  const { usable, problems } = checkJoin(platform, addresses, options)
  for (const problem of problems)
    options.logger.warn('an address to join by cannot be used', { problem })
  connectivity.join(usable)
  if (remembersJoin(options))
    void rememberedJoin(storage, [...sortAddresses(platform, options.join).usable, ...usable])
}

/** Passes on notifications until the caller aborts. */
function notifying<Value>(
  { signal, back }: AskedCaller<Value>,
  subscribe: (notify: (value: Value) => void) => () => void
): Promise<void> {
  return openUntilAborted(
    signal,
    subscribe(value => void back(value).catch(() => undefined))
  )
}

/** Keeps a call open until its caller aborts, and then calls `end`. */
function openUntilAborted(signal: AbortSignal | undefined, end: () => void): Promise<void> {
  if (signal?.aborted === true) return Promise.resolve(end())
  return new Promise(resolve => signal?.addEventListener('abort', () => resolve(end())))
}

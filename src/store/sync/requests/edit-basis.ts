/**
 * Chooses the base value of a read-modify-write: the local view, or a fresh read of the owners.
 *
 * `update.ts`, `write.ts` and `batch.ts` call `read` before they compute a write, in the tab that
 * runs the peer. There is a trade-off. An edit of a stale copy undoes what others did meanwhile,
 * and an edit that waits for the network is lost by a reload. So a device edits its view at once if
 * that is current, or if it knows that it is offline. Otherwise it asks the owners, for as long as
 * they can be expected to answer.
 *
 * A write holds the lock of its key. So while an edit waits for the owners, the later writes of
 * that key cannot reach the disk either. If such a later write is on the screen already, it
 * *hurries* the edits before it: they stop waiting, and take the view.
 *
 * A *draft* is a provisional write that is stored in the outbox, but not sent, while its edit waits
 * for the owners. The real write replaces it. If the page ends first, the draft is sent instead
 * (`../outbox/drafts.ts`). A put or a delete gets a draft if its read is slow (`draft`). An edit
 * that the calling tab has on its screen already gets a draft without that delay (`draftShown`).
 *
 * When another tab becomes the leader, each tab repeats its unanswered calls. The *record* of a
 * call is stored with the call's write or draft. It tells the new leader that the call was
 * executed, and must be skipped (`../outbox/taken-calls.ts`).
 */
import { equalBytes, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { Counts } from '../../../dynamo/core/containers/counts.ts'
import type { RequestId } from '../../../dynamo/core/identifiers.ts'
import { emptyRecord } from '../../../dynamo/core/versions/record.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import { aborted } from '../../engine/driver/calls.ts'
import type { Run } from '../../engine/driver/run.ts'
import { mustFit } from '../../support/key-input.ts'
import { mustBeMet, type CheckedRequestOptions, type TabCall } from '../../engine/input/options.ts'
import type { LocalView } from '../local/local-view.ts'
import type { OutboxEntry, Write } from '../outbox/entry.ts'
import type { Outbox } from '../outbox/outbox.ts'
import { withUndotted } from '../outbox/provisional.ts'
import { CallerGone } from '../../engine/runtime/caller-gone.ts'
import { atMost } from '../../support/wait.ts'
import type { Reading, Reads } from './reads.ts'
import { resultOf } from './sealed-results.ts'

/**
 * When an edit waits for the owners' value. With a connection, every policy but `never` asks the
 * owners, unless the view is fresh or the edit is hurried. The policies differ in what they do
 * while the device is still connecting:
 * - `always`: the edit waits for the connection. It fails if the key stays unknown.
 * - `drafted`: it waits too. The edit is on the screen already, and is stored as a draft
 *   meanwhile. A key that stays unknown counts as absent. A move reads its destination with this
 *   policy too, so that it does not fail because the device has never seen that key.
 * - `if-known`: it waits only if the device knows a write of the key.
 * - `if-online`: it does not wait for the connection.
 * - `never`: it asks no owner, because the calling tab has computed the value already.
 */
export type WaitPolicy = 'always' | 'drafted' | 'if-known' | 'if-online' | 'never'

/**
 * How long a write that is on the screen may stay off the disk for the owners' answer. On a quick
 * link that answer comes first.
 */
export const unsavedMs = 20

/** The draft of an edit that is on the screen. */
export interface ShownDraft {
  /** The request id of the draft, once it has been made. The real write must supersede it. */
  readonly requests: () => readonly RequestId[]
  readonly drop: () => void
}

export class EditBasis {
  readonly #run: Run
  readonly #reads: Reads
  readonly #view: LocalView
  readonly #outbox: Outbox
  /** By key, the number of writes that hurry it. */
  readonly #hurryCounts = new Counts<string>()
  /** By key, the function that ends the wait of the edit that holds the key's lock. */
  readonly #endWaitByKey = new Map<string, () => void>()
  /** Each listener is called with a key when a write begins to hurry that key. */
  readonly #hurryListeners = new Set<(name: string) => void>()
  /**
   * The drafts of edits that are on the screen. Each maps to the calls that it stands for, and
   * whose records are not stored with it yet (`#recordShownDrafts`).
   */
  readonly #shownDrafts = new Map<OutboxEntry, readonly TabCall[]>()
  #isEnding = false

  constructor(run: Run, reads: Reads, view: LocalView, outbox: Outbox) {
    this.#run = run
    this.#reads = reads
    this.#view = view
    this.#outbox = outbox
  }

  read(key: Uint8Array, request: CheckedRequestOptions, waitPolicy: WaitPolicy): Promise<Reading> {
    this.#recordShownDrafts()
    // The local view is no option if the write bypasses the outbox, or if the caller insists on her
    // read quorum, by `sloppy: false` or by an `r` above 1.
    const isDirect = !this.#outbox.takes(key, request) || mustBeMet(request, 'r')
    return isDirect
      ? this.#reads.readForEdit(key, request)
      : this.#readUnlessHurried(key, request, waitPolicy)
  }

  /**
   * From `afterMs` on, and until the returned function is called, the edits of the key wait for no
   * owner.
   */
  hurry(key: Uint8Array, afterMs: number): () => void {
    const name = toMapKey(key)
    // `end` first cancels the timer. Once the timer has fired, `end` takes the count back instead.
    let end = this.#run.clock.schedule(afterMs, () => {
      this.#hurryCounts.add(name, 1)
      end = () => this.#hurryCounts.add(name, -1)
      this.#endWaitByKey.get(name)?.()
      for (const listener of this.#hurryListeners) listener(name)
    })
    return () => {
      end()
      end = () => undefined
    }
  }

  /**
   * Links the keys of a batch, which holds all their locks until it has read them all. A write that
   * hurries one of them hurries them all, until the returned function is called.
   */
  hurriedTogether(keys: readonly Uint8Array[]): () => void {
    const names = new Set(keys.map(toMapKey))
    const hurry = (hurried: string): void => {
      if (!names.has(hurried)) return
      // The listener removes itself, so the keys are hurried only once.
      const isFirstTime = this.#hurryListeners.delete(hurry)
      if (!isFirstTime) return
      for (const each of names) {
        this.#hurryCounts.add(each, 1)
        this.#endWaitByKey.get(each)?.()
      }
    }
    this.#hurryListeners.add(hurry)
    for (const name of names) if (this.#hurryCounts.has(name)) hurry(name)
    return () => {
      const wereHurried = !this.#hurryListeners.delete(hurry)
      if (wereHurried) for (const name of names) this.#hurryCounts.add(name, -1)
    }
  }

  /** Ends all waits, because the run is about to end. */
  hurryAll(): void {
    this.#isEnding = true
    for (const end of this.#endWaitByKey.values()) end()
  }

  /**
   * True if an edit of the key does not wait for the owners, and is made to the local view.
   *
   * With `until: 'saved here'`, the caller waits only for this device's disk, so her edit is
   * hurried from the start. That does not apply if she has passed a `requestId` (`named` lists the
   * options that she has passed). Her call may then be a retry, and only the owners can tell
   * whether the first attempt has counted.
   */
  isHurried(key: Uint8Array, { until, named }: CheckedRequestOptions): boolean {
    if (until === 'saved here' && !named.includes('requestId')) return true
    return this.#isEnding || (this.#hurryCounts.size > 0 && this.#hurryCounts.has(toMapKey(key)))
  }

  /**
   * Stores a draft of a write if `read` is slow. A put or a delete means the same whatever the
   * owners have, so a reload need not lose it. `makeDraft` makes the draft from the local view. If
   * that or the storing fails, the real write reports the failure.
   *
   * @throws `ERR_FORBIDDEN`, which the real write would meet only after the wait
   */
  async draft(
    key: Uint8Array,
    request: CheckedRequestOptions,
    read: Promise<Reading>,
    makeDraft: (local: Reading) => Promise<Write | undefined>
  ): Promise<OutboxEntry | undefined> {
    const write = await this.localIfSlow(key, request, read)
      .then(local => local && makeDraft(local))
      .catch(() => undefined)
    if (write === undefined) return undefined
    this.#run.tickets?.mustGrant('write', key)
    const draft = this.#storeDraft(write, request.call === undefined ? [] : [request.call])
    this.#recordShownDrafts()
    return draft
  }

  /**
   * Stores a draft of an edit that is on the screen. `makeDraft` makes it from the local view, and
   * `base` has the values that the user edited. The new draft replaces the earlier drafts among
   * those values. `isBehind` says that another call holds the key's lock.
   *
   * If the leader changes, the next leader sends any draft that it finds, and the tab also repeats
   * its call. The edit must not count twice. So the draft is stored with the record of its call,
   * and a repeated call that was executed already gets no draft.
   */
  draftShown(
    key: Uint8Array,
    request: CheckedRequestOptions,
    base: readonly (Uint8Array | undefined)[],
    isBehind: boolean,
    makeDraft: (local: Reading) => Write
  ): ShownDraft {
    const { deduplication, drafts } = this.#outbox
    const { call } = request
    let draft: OutboxEntry | undefined
    let isDropped = false
    const isInBase = ({ key: other, value }: OutboxEntry): boolean =>
      equalBytes(other, key) && base.some(seen => seen && value && equalBytes(seen, value))
    const store = (local: Reading): void => {
      if (isDropped || this.#run.tickets?.grants('write', key) === false) return
      if (call !== undefined && deduplication.answering(call, key) !== undefined) return
      // The new draft contains the `earlier` drafts that its edit was made to.
      const earlier = [...this.#shownDrafts.keys()].filter(isInBase)
      const write = makeDraft(local)
      const containedRequests = earlier.flatMap(each => [each.request, ...each.follows])
      const unrecordedCalls = earlier.flatMap(each => this.#shownDrafts.get(each) ?? [])
      // The draft may carry the record of its call at once only if no earlier call still lacks one
      // (`#recordShownDrafts` says why). That holds if no other call has the key's lock, or if this
      // draft contains earlier drafts whose calls all have their records.
      const isInOrder = !isBehind || (earlier.length > 0 && unrecordedCalls.length === 0)
      // If a record says that its call `overwrites` the key, the next leader skips the tab's
      // earlier calls for that key. But a draft replaces only the values that its tab has seen, so
      // it does not make those calls needless. The draft's record therefore has the flag cleared.
      const ownCalls = call === undefined ? [] : [{ ...call, overwrites: false }]
      // The earlier drafts have no dots yet, so the new draft supersedes them by their request ids.
      const seen = withUndotted(write.seen, containedRequests)
      draft = this.#storeDraft({ ...write, seen }, isInOrder ? ownCalls : [])
      if (draft === undefined) return
      for (const each of earlier) {
        this.#shownDrafts.delete(each)
        drafts.absorb(each, draft)
      }
      this.#shownDrafts.set(draft, isInOrder ? [] : [...unrecordedCalls, ...ownCalls])
      this.#recordShownDrafts()
    }
    if (this.#outbox.takes(key, request)) {
      const localRead =
        call?.isRepeated === true
          ? deduplication.load().then(() => this.#readView(key, request))
          : this.#readView(key, request)
      // An error is ignored here, because the real write meets it too, and reports it.
      localRead.then(store).catch(() => undefined)
    }
    return {
      requests: () => (draft === undefined ? [] : [draft.request]),
      drop: () => {
        isDropped = true
        if (draft !== undefined && this.#shownDrafts.delete(draft)) void drafts.drop(draft)
      }
    }
  }

  /**
   * Stores the call records that drafts still lack, each once all earlier calls have theirs. Say
   * that a tab calls a delete and then an edit, and only the edit's draft reaches the disk before
   * the leader changes. The tab repeats the delete, which removes the draft. It must then repeat
   * the edit too, so the edit must not count as executed yet.
   */
  #recordShownDrafts(): void {
    for (const [draft, calls] of this.#shownDrafts) {
      if (calls[0] === undefined || !this.#outbox.deduplication.hasAllBefore(calls[0])) continue
      this.#shownDrafts.set(draft, [])
      this.#outbox.drafts.addCallRecords(draft, calls)
    }
  }

  /**
   * Returns the device's local copy of a key, as it is before the owners' answer replaces it.
   * So call it before `read`.
   * Returns `undefined` if the write does not go through the outbox, if the caller has named an
   * `r`, or if the local view is as fresh as that answer would be.
   */
  async staleCopy(
    key: Uint8Array,
    request: CheckedRequestOptions
  ): Promise<readonly SiblingInfo[] | undefined> {
    // `isRead` is true if the edit goes through the outbox, and its view is too stale to skip the
    // read of the owners.
    const isRead = this.#outbox.takes(key, request) && !this.#isFresh(key, request)
    if (!isRead || request.named.includes('r')) return undefined
    // The read of the owners meets the same fault, and reports it.
    const copy = await this.#readView(key, request).catch(() => undefined)
    return copy?.status === 'ok' ? resultOf(this.#run, key, copy).siblings : undefined
  }

  /** What the view has, if the write goes through the outbox and `read` is slow. */
  async localIfSlow(
    key: Uint8Array,
    request: CheckedRequestOptions,
    read: Promise<Reading>
  ): Promise<Reading | undefined> {
    const hasSettled = (): boolean => true
    const isSlow =
      this.#outbox.takes(key, request) &&
      (await atMost(this.#run.clock, unsavedMs, read.then(hasSettled, hasSettled))) !== true
    return isSlow ? this.#readView(key, request) : undefined
  }

  /**
   * Saves the edits of a page that is about to end, and may be gone before its pending `calls` can
   * ask it for the new value. The page has computed their result itself, as `write`, which enters
   * the outbox at once. When the calls do run, they count as retries of that write. If the write
   * cannot be stored, those calls report the error.
   */
  enter(write: Write, calls: readonly TabCall[]): void {
    const isKnown = this.#outbox.entries
      .ofKey(write.key)
      .some(({ request, follows }) => [request, ...follows].includes(write.request))
    const draft =
      isKnown || this.#run.tickets?.grants('write', write.key) === false
        ? undefined
        : this.#storeDraft(write, calls)
    if (draft !== undefined) this.#outbox.drafts.enter(draft)
  }

  #storeDraft(write: Write, calls: readonly TabCall[]): OutboxEntry | undefined {
    try {
      mustFit(write.value?.length ?? 0)
      return this.#outbox.drafts.store(write, calls)
    } catch {
      return undefined
    }
  }

  /**
   * Call when the call of a draft has ended. If that is because its tab has gone, the draft is sent
   * in place of the real write. The same would happen if that tab had run the peer. Otherwise the
   * draft is dropped.
   */
  async endDraft(draft: OutboxEntry, { signal }: CheckedRequestOptions): Promise<void> {
    if (signal?.reason instanceof CallerGone) this.#outbox.drafts.enter(draft)
    else await this.#outbox.drafts.drop(draft)
  }

  /** Reads for an edit, but takes the local view as soon as the key is hurried. */
  async #readUnlessHurried(
    key: Uint8Array,
    request: CheckedRequestOptions,
    waitPolicy: WaitPolicy
  ): Promise<Reading> {
    this.#run.tickets?.mustGrant('read', key)
    const name = toMapKey(key)
    // An update of a key that the view does not know would fail. So it goes on waiting for the
    // owners, even if it is hurried.
    const isGoodEnough = ({ status }: Reading): boolean =>
      status === 'ok' || waitPolicy !== 'always'
    const local = this.isHurried(key, request) ? await this.#readView(key, request) : undefined
    if (local !== undefined && isGoodEnough(local)) return local
    return new Promise<Reading>((resolve, reject) => {
      const endWait = (): void => {
        this.#readView(key, request).then(found => isGoodEnough(found) && resolve(found), reject)
      }
      this.#endWaitByKey.set(name, endWait)
      this.#readOnDevice(key, request, waitPolicy).then(resolve, reject)
    }).finally(() => this.#endWaitByKey.delete(name))
  }

  /**
   * Waits, as far as `waitPolicy` says, until the device knows whether it is online. Then it asks
   * the owners if that is possible and needed, and otherwise takes the local view.
   */
  async #readOnDevice(
    key: Uint8Array,
    request: CheckedRequestOptions,
    waitPolicy: WaitPolicy
  ): Promise<Reading> {
    const { connectivity } = this.#run
    const { signal } = request
    const isDecided = (): boolean => connectivity.isReaching || connectivity.isOffline
    if (!isDecided()) {
      const waitsForConnection =
        waitPolicy === 'always' ||
        waitPolicy === 'drafted' ||
        (waitPolicy === 'if-known' && (await this.#wasWritten(key)))
      if (waitsForConnection) await connectivity.when(isDecided, signal)
    }
    if (signal?.aborted === true) throw aborted(undefined, signal)
    // With the policy `never`, the calling tab shows the edit already. So the edit must reach the
    // disk at once, however slow the network is.
    const needsNoRead = waitPolicy === 'never' || this.#isFresh(key, request)
    const answer =
      connectivity.isReaching && !needsNoRead ? await this.#askOwners(key, request) : undefined
    // The owners may be too busy for the read, or their value may be late. Only the policy `always`
    // passes that failure on. Any other write, such as a put, goes on with the local view.
    const hasNoValue = answer?.status === 'overloaded' || answer?.status === 'unfinished'
    if (answer !== undefined && (!hasNoValue || waitPolicy === 'always')) return answer
    const reading = await this.#readView(key, request)
    const needsUnknownKey = reading.status !== 'ok' && waitPolicy === 'always'
    // If this peer owns the key and is a read quorum by itself, an ordinary read can tell that the
    // key is absent, also offline.
    return needsUnknownKey && !connectivity.isConnected ? this.#reads.read(key, request) : reading
  }

  /**
   * Returns true if the view is fresh enough to edit. `hasCaughtUp` says that a watch of this very
   * key has just become current.
   *
   * The view is never fresh enough for a call with a `requestId`, which may be a retry. Only the
   * request ids that a value has superseded tell whether the first attempt has counted. A feed
   * leaves those ids out, so the owners must be asked.
   */
  #isFresh(key: Uint8Array, { named }: CheckedRequestOptions, hasCaughtUp = false): boolean {
    return (
      !named.includes('requestId') &&
      (hasCaughtUp || this.#view.isCurrent(key) || this.#outbox.isBeingEdited(key))
    )
  }

  async #wasWritten(key: Uint8Array): Promise<boolean> {
    return ((await this.#view.find(key))?.record.siblings.length ?? 0) > 0
  }

  /**
   * Reads from the owners. Unlike a plain read, this stops waiting as soon as the device turns out
   * to be offline, or the view becomes current. It then returns `undefined`, and the caller takes
   * the view.
   */
  async #askOwners(key: Uint8Array, request: CheckedRequestOptions): Promise<Reading | undefined> {
    const { connectivity } = this.#run
    const readIsNeedless = Promise.withResolvers<undefined>()
    const unsubscribe = connectivity.onChange(() =>
      connectivity.isOffline ? readIsNeedless.resolve(undefined) : undefined
    )
    const endIfCurrent = (caughtUp?: Uint8Array): void => {
      if (this.#isFresh(key, request, caughtUp !== undefined && equalBytes(caughtUp, key)))
        readIsNeedless.resolve(undefined)
    }
    this.#view.onCurrent.add(endIfCurrent)
    try {
      return await Promise.race([this.#readOwners(key, request), readIsNeedless.promise])
    } finally {
      unsubscribe()
      this.#view.onCurrent.delete(endIfCurrent)
    }
  }

  /**
   * Reads the key from its owners. A browser may be an owner itself. With `r: 1`, its own replica
   * would then be the whole quorum, although that replica may be a day old. So an owner first tries
   * the peer's default quorum, and uses the request's lower `r` only if that read fails.
   */
  #readOwners(key: Uint8Array, request: CheckedRequestOptions): Promise<Reading> {
    const { protocol, options } = this.#run
    const asAsked = (): Promise<Reading> => this.#reads.readForEdit(key, request)
    if (request.r >= options.r || !protocol.owners(key).includes(protocol.peerId)) return asAsked()
    return this.#reads
      .readForEdit(key, {
        ...request,
        r: options.r,
        named: request.named.filter(name => name !== 'r')
      })
      .then(reading => (reading.status === 'ok' ? reading : asAsked()))
  }

  /** What the view has, without the network. */
  async #readView(key: Uint8Array, { r }: CheckedRequestOptions): Promise<Reading> {
    const found = await this.#view.find(key)
    const { record = emptyRecord, confirmed = emptyRecord, isCurrent = false } = found ?? {}
    // A key that the view does not know reads as if too few owners had answered.
    const status = found === undefined ? 'quorum' : 'ok'
    const n = this.#run.protocol.owners(key).length
    return {
      kind: 'get',
      status,
      record,
      confirmed,
      from: isCurrent ? 'owners' : 'kept',
      replied: [],
      r: Math.min(r, Math.max(n, 1)),
      n
    }
  }
}

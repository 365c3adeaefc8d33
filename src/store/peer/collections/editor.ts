/**
 * Optimistic updates of a collection's entries. An edit is shown at once, before its call returns
 * (`mirror/edits.ts`). It is then written by the *running peer*, the engine that has the storage
 * and the network, which may be in another tab (the leader).
 *
 * This file chooses the *basis*, which is the value that the edit is applied to:
 *
 * - `fresh`: what this tab shows, if that is up to date or the device knows that it is offline.
 * - `early`: what this tab shows although it may be stale, as just after a start. A text field that
 *   waited would lose the letters that are typed meanwhile. The update normally waits for the
 *   owners' answer before it is sent (`waitPolicyOf`). If it would undo a change of theirs, the
 *   application's function runs again on their value, and so do the functions of the edits that
 *   build on it.
 * - `read`: in any other case, what the running peer reads.
 *
 * What others have written meanwhile is merged with the result, like any concurrent write.
 *
 * An edit is *final* once the bytes that it will write are known. Only then may a later edit build
 * on it. With the basis `fresh` or `early`, it is final at once. A put with the basis `read` is
 * shown at once too, but only as a preview. Its bytes depend on the siblings that it replaces, so
 * they are *recomputed* when the running peer has read those.
 */
import { isFullyReplicated } from '../../../dynamo/core/ring/full-replication.ts'
import type { RequestId } from '../../../dynamo/core/identifiers.ts'
import { retryIdOf } from '../../../dynamo/core/request-names.ts'
import { hybridTime, wallTimeMs } from '../../../dynamo/core/versions/hybrid-clock.ts'
import { keptExpiryMs } from '../../../dynamo/core/versions/overdue.ts'
import type { DeleteResult, PutResult, SiblingInfo, WriteOptions } from '../../api/requests.ts'
import { keyBytes } from '../../support/key-input.ts'
import {
  checkRequestOptions,
  type CheckedRequestOptions,
  type requestOptions
} from '../../engine/input/options.ts'
import { hasValue, PendingEdit, type PendingEdits, type ShownEntry } from '../mirror/edits.ts'
import type { WaitPolicy } from '../../sync/requests/edit-basis.ts'
import type { ShownEdit } from '../../sync/requests/update.ts'
import { textOf } from '../../support/text.ts'
import { preparing } from '../service/failing-early.ts'
import type { EngineLink } from '../service/engine-link.ts'
import { Actors, type Writer } from '../../crdt/actors.ts'
import type { Clearings } from './clearing.ts'
import { siblingsRead } from './collection-reads.ts'
import { EntryWrite, type Basis, type OwnSibling, type ValueChange } from './entry-write.ts'
import type { Format } from './formats.ts'
import { takesPutOn } from './put-on-copy.ts'
import { renderedAmong } from '../mirror/rendered-subject.ts'

type Siblings = readonly SiblingInfo[]
type Key = string | readonly [list: string, id: string]

/** What a plain put or delete is expected to leave of an entry. */
export interface Expected {
  /** The siblings that stay, of those that are shown. */
  surviving(shown: Siblings): Siblings
  readonly value?: Uint8Array
}

/** No call lasts this long, so a later expiry needs no timer. */
const callMsMax = 3_600_000

export class Editor {
  readonly #engineLink: EngineLink
  readonly #edits: PendingEdits
  readonly #clearings: Clearings
  readonly #actors: Actors

  constructor(engineLink: EngineLink, edits: PendingEdits, clearings: Clearings) {
    this.#engineLink = engineLink
    this.#edits = edits
    this.#clearings = clearings
    const retiresLate = isFullyReplicated(engineLink.options)
    this.#actors = new Actors(engineLink, engineLink.random, { retiresLate })
  }

  /** Writes the value that `change` makes. */
  async write<Value>(
    key: Key,
    format: Format<Value>,
    change: ValueChange<Value>,
    options: unknown
  ): Promise<PutResult> {
    const edit = this.#newEdit(key)
    const request = this.#checkedOptions(edit, 'update', options, change.isPut ? 'put' : 'update')
    // A caller who names a read quorum wants the edit applied to that quorum's answer.
    const isOptimistic = !request.named.includes('r')
    const shown = this.#shownForEdit(edit, request, isOptimistic && !change.isPut)
    // A put is *blind* if it does not build on the value that is shown. The exception is a put over
    // a shown value of the data type `record` (an object with fields) or `map`. It writes only the
    // fields that differ from the shown value, and so is treated like an update.
    const isBlind = change.isPut && !takesPutOn(format, shown?.siblings ?? [])
    const basis = isOptimistic ? this.#basisOf(edit, shown, isBlind) : 'read'
    const write = new EntryWrite({
      engineLink: this.#engineLink,
      edits: this.#edits,
      edit,
      request,
      format,
      change,
      shown,
      newWriter: name => {
        const writer = this.writer(key, change.isPut, name)
        return change.resolution ? { ...writer, resolution: change.resolution } : writer
      },
      sibling: (value, beside) => this.sibling(value, beside, request.expiresAtMs),
      isPast: expiresAtMs => this.#msUntil(expiresAtMs) <= 0
    })
    // Ann adds a task by a put, and types its title while that put still waits for the owners. Her
    // update can build only on a final edit, so `finalizeNow` lets it make the put final at once.
    if (change.isPut && isOptimistic) edit.finalizeNow = write.finalizeNow
    const optimisticBytes = write.applyLocally(basis)
    // The optimistic result goes along with the call, so that the leader tab can write it if this
    // tab closes. That is unsafe while an earlier edit of the key is not final.
    //
    // Say that Ann puts "tea" and then "coffee". The optimistic "coffee" replaces only the preview
    // of "tea". Then "tea" is recomputed, and becomes a write that this "coffee" has never seen. A
    // merge would take the two as concurrent, and "tea" could win although Ann put it first.
    const asShown = this.#edits.isAnyUnfinished(edit.key)
      ? undefined
      : shown &&
        optimisticBytes &&
        shownEdit(optimisticBytes, shown.siblings, write.shownExpiryMs ?? request.expiresAtMs)
    const waitPolicy = waitPolicyOf(change, basis, asShown)
    // With server-side rendering, the page arrives with entries that the web server has read. So
    // the screen can show siblings that the running peer has never received. The request must name
    // those siblings, or the write would not supersede what the user has seen.
    const rendered = renderedAmong(write.base)
    const call = (): Promise<PutResult> =>
      this.#send(
        edit,
        write,
        waitPolicy,
        rendered.length === 0 ? request : { ...request, rendered },
        asShown
      )
    const result = await this.#showDuring(edit, request, () =>
      this.#clearings.afterClear(edit.key, call)
    )
    write.noteSuccess()
    return result
  }

  /** Hands an edit to the running peer, which asks `write` for the bytes. */
  async #send<Value>(
    edit: PendingEdit,
    write: EntryWrite<Value>,
    waitPolicy: WaitPolicy,
    request: CheckedRequestOptions,
    asShown: ShownEdit | undefined
  ): Promise<PutResult> {
    const caller = { signal: request.signal, back: write.answer }
    const written = await this.#engineLink.call(
      'update',
      caller,
      edit.key,
      waitPolicy,
      request,
      asShown
    )
    // The edit normally learns its request id when the running peer asks for its bytes. If this tab
    // has hung, the leader has written the edit without asking, so the id is taken from the result.
    edit.setRequest(retryIdOf(written.requestId as RequestId))
    return written
  }

  /** The writer for one edit of an entry. `name` stands for the caller's request id, if any. */
  writer(key: Key, isPut: boolean, name?: string): Writer {
    return this.#actors.writer(key, this.nowMs, isPut, name)
  }

  /** What this tab shows of an entry, if it shows a value. */
  siblingsShown(key: Key): Siblings | undefined {
    const siblings = this.#edits.shown(keyBytes(key))?.siblings
    return siblings !== undefined && hasValue(siblings) ? siblings : undefined
  }

  /**
   * What a put with this context replaces, as far as this tab knows. A context is opaque here, so
   * one that no read of a collection has given is taken to cover what is shown.
   */
  siblingsCovered(key: Key, context: unknown): Siblings {
    if (context === undefined || context === null) return []
    return siblingsRead.get(context) ?? this.siblingsShown(key) ?? []
  }

  /**
   * Validates the input of a write, or encodes its value. A failure is also reported in the sync
   * state.
   */
  preparing<Value>(key: Key, prepare: () => Value): Value {
    return preparing(this.#engineLink, key, prepare)
  }

  /**
   * Deletes all siblings of an entry. If the entry is fresh, the delete does not wait for the
   * owners, because the edits queued behind it would wait too.
   */
  async delete(
    key: Key,
    format: Format<unknown>,
    options: WriteOptions | undefined
  ): Promise<DeleteResult> {
    const edit = this.#newEdit(key)
    const request = this.#checkedOptions(edit, 'delete', { ...options, force: true })
    const shown = this.#shownForEdit(edit, request)
    // A delete of a fresh value counts as *made* already, so the running peer does not ask the
    // owners first.
    const isMade = shown !== undefined && hasValue(shown.siblings) && this.#isFresh(shown)
    const rendered = renderedAmong(shown?.siblings ?? [])
    format.noteDelete?.(shown?.siblings ?? [])
    const caller = {
      signal: request.signal,
      back: async (siblings: Siblings) => format.noteDelete?.(siblings)
    }
    return this.writeBlind(key, { surviving: () => [] }, options, () =>
      this.#clearings.afterClear(edit.key, () =>
        this.#engineLink.call('delete', caller, edit.key, undefined, {
          ...request,
          isMade,
          rendered
        })
      )
    )
  }

  /**
   * Runs a blind write, whose value does not depend on what is stored, and shows its expected
   * result optimistically.
   */
  async writeBlind<Result>(
    key: Key,
    { surviving, value }: Expected,
    options: unknown,
    call: () => Promise<Result>
  ): Promise<Result> {
    const edit = this.#newEdit(key)
    const request = this.#checkedOptions(edit, value === undefined ? 'delete' : 'put', options)
    const shown = this.#shownForEdit(edit, request)
    // The delete of an entry that shows no value may fail, because the running peer may not know
    // the entry. Its result is therefore not final, and no later edit builds on it.
    const isFinal = value !== undefined || (shown !== undefined && hasValue(shown.siblings))
    if (shown !== undefined) {
      const survivors = surviving(shown.siblings)
      const written =
        value === undefined ? [] : [this.sibling(value, shown.siblings, request.expiresAtMs)]
      edit.setResult([...survivors, ...written], isFinal)
    }
    return this.#showDuring(edit, request, call)
  }

  #newEdit(key: Key): PendingEdit {
    return new PendingEdit(this.preparing(key, () => keyBytes(key)))
  }

  /** Shows an edit during its call, but not beyond the expiry that it names or keeps. */
  #showDuring<Result>(
    edit: PendingEdit,
    request: CheckedRequestOptions,
    call: () => Promise<Result>
  ): Promise<Result> {
    const writing = this.#edits.during(edit, call)
    const hide = (): void => {
      if (edit.item !== undefined) edit.setResult([], edit.isFinal)
      this.#edits.show(edit)
    }
    let cancel: (() => void) | undefined
    // An update knows which expiry it keeps only once it has read the entry.
    edit.onResult = () => {
      cancel?.()
      const siblings = edit.item?.siblings ?? []
      // The edit's own sibling is the last. It has the named expiry, unless the edit is an undo.
      const expiring = request.expiresAtMs === undefined ? siblings : siblings.slice(-1)
      const leftMs = this.#msUntil(keptExpiryMs(expiring))
      if (hasValue(siblings) && leftMs <= callMsMax)
        cancel = this.#engineLink.clock.schedule(Math.max(leftMs, 0), hide)
    }
    edit.onResult()
    const end = (): void => {
      edit.onResult = undefined
      cancel?.()
    }
    writing.then(end, end)
    return writing
  }

  /** Returns `Infinity` without an expiry, and for the expiry 0, which means never. */
  #msUntil(expiresAtMs: number | undefined): number {
    return expiresAtMs ? expiresAtMs - this.nowMs : Infinity
  }

  /**
   * The time by the servers' clocks. A device whose clock is ahead must not hide live values, or
   * date edits so that later ones lose.
   */
  get nowMs(): number {
    return this.#engineLink.clock.wallMs() - this.#engineLink.clockLeadMs
  }

  #checkedOptions(
    { key }: PendingEdit,
    kind: keyof typeof requestOptions,
    options: unknown,
    call = kind
  ): CheckedRequestOptions {
    return preparing(this.#engineLink, key, () => {
      this.#engineLink.mustRun()
      return checkRequestOptions(this.#engineLink.options, kind, options, call)
    })
  }

  /**
   * The shown entry, or `undefined` if this edit must not be optimistic. A call that names a
   * request id may be a retry, and only the running peer knows whether its first attempt has
   * counted. An edit of a list that is being cleared is not optimistic either.
   *
   * `isBuiltOn` says that an update is about to be applied to the shown entry. Puts of the key that
   * still wait for the owners are then given their final values first.
   */
  #shownForEdit(
    { key }: PendingEdit,
    { requestId, signal }: CheckedRequestOptions,
    isBuiltOn = false
  ): ShownEntry | undefined {
    if (requestId !== undefined || signal?.aborted === true || this.#clearings.holdsBack(key))
      return undefined
    if (isBuiltOn) this.#edits.finalizeWaitingPuts(key)
    return this.#edits.shown(key)
  }

  /**
   * Chooses the basis, and records in `edit.isEarly` whether it may be stale. It goes by three
   * flags of the shown entry:
   *
   * - `isKnown`: this tab knows the entry's state, and no earlier edit of it has yet to become
   *   final.
   * - `isEditable`: that state is up to date, or the device knows that it is offline.
   * - `isOnScreen`: the user sees this very entry. One that a list merely lacks does not count,
   *   since it may be yet to arrive.
   */
  #basisOf(edit: PendingEdit, shown: ShownEntry | undefined, isBlind: boolean): Basis {
    if (shown === undefined) return 'read'
    if (this.#isFresh(shown)) {
      // A value that rests on an early edit may be just as stale as that edit.
      edit.isEarly = shown.edit?.isEarly === true
      return 'fresh'
    }
    const isVisibleToUser = shown.isKnown && shown.isOnScreen && !this.#isExpired(shown)
    edit.isEarly = isVisibleToUser && !isBlind
    return edit.isEarly ? 'early' : 'read'
  }

  #isFresh(shown: ShownEntry): boolean {
    return shown.isKnown && shown.isEditable && !this.#isExpired(shown)
  }

  /**
   * A tab that has just woken up may still show an expired value. The running peer decides that.
   */
  #isExpired({ siblings }: ShownEntry): boolean {
    return this.#msUntil(keptExpiryMs(siblings)) <= 0
  }

  /**
   * Wraps an unsent value of this tab as a sibling, for a merge. Like a stored sibling, it gets a
   * later hybrid time than those `beside` it. An expiry of 0 means never.
   */
  sibling(value: Uint8Array, beside: Siblings, expiresAtMs = 0): OwnSibling {
    const { peerId, replicaId, clock } = this.#engineLink
    const time = hybridTime(
      clock.wallMs(),
      beside.map(sibling => sibling.hybridTime)
    )
    return {
      value,
      text: textOf(value),
      writer: peerId,
      writerReplica: replicaId,
      wallTimeMs: wallTimeMs(time),
      hybridTime: time,
      expiresAt: expiresAtMs || undefined,
      requestId: '',
      dot: `${replicaId}:0`
    }
  }
}

/**
 * Decides whether the running peer reads the owners before it writes (`requests/edit-basis.ts`):
 *
 * - `'never'`: it writes at once. An edit of a fresh value gains nothing by waiting.
 * - `'drafted'`: it waits, and meanwhile stores the shown result (`asShown`) on the device as a
 *   *draft*. This is for an early edit, which is on the screen already, so that a reload during the
 *   wait does not lose it. Without `asShown` there can be no draft, so an early edit is then
 *   written at once, although its basis may be stale.
 * - `'always'`: it waits, also for a connection that is still being made. This is for an update,
 *   whose function needs the present value.
 * - `'if-known'`: it asks the owners if it is connected. But it waits for a connection only if the
 *   device knows an earlier write of the key. So the put of a new entry is not held up.
 */
function waitPolicyOf(
  { isPut, isUrgent }: ValueChange<unknown>,
  basis: Basis,
  asShown: ShownEdit | undefined
): WaitPolicy {
  if (isUrgent === true || basis === 'fresh') return 'never'
  if (basis === 'early') return asShown === undefined ? 'never' : 'drafted'
  return isPut ? 'if-known' : 'always'
}

function shownEdit(value: Uint8Array, base: Siblings, expiresAtMs: number | undefined): ShownEdit {
  return {
    value,
    base: base.map(sibling => sibling.value),
    expiresAtMs: expiresAtMs ?? keptExpiryMs(base)
  }
}

/**
 * Makes the edits of entries. An edit is shown within its call (`mirror/edits.ts`), and then
 * written by a call of the running peer.
 *
 * An edit is made to what this tab shows if that is *fit*: it is current, the device knows that it
 * is offline, or the user has just made such an edit to it. Any other edit is made to what the
 * running peer reads. What others have written meanwhile is merged with the result, like any
 * concurrent write.
 *
 * An *early* update is one of a value that is on the screen and not fit, as just after a start.
 * It is made at once too, because a text field that waits loses the letters that are typed
 * meanwhile. But it is sent only when the owners have answered, and is made again to their value if
 * it would undo a change. Only then does the application's function run twice.
 */
import { toMapKey } from '../../core/bytes/bytes.ts'
import { RecentMap } from '../../core/containers/recent-map.ts'
import { withoutValue, type RequestId } from '../../core/identifiers.ts'
import { folded, retryIdOf } from '../../core/request-names.ts'
import { hybridTime, wallTimeMs } from '../../core/versions/hybrid-clock.ts'
import { keptExpiryMs } from '../../core/versions/overdue.ts'
import type { DeleteResult, PutResult, SiblingInfo, WriteOptions } from '../api/requests.ts'
import { keyBytes } from '../../support/key-input.ts'
import {
  checkRequestOptions,
  type CheckedRequestOptions,
  type requestOptions
} from '../input/options.ts'
import { hasValue, PendingEdit, type PendingEdits, type ShownEntry } from '../mirror/edits.ts'
import type { Patience } from '../requests/edit-basis.ts'
import type { PlannedWrite, ShownEdit, UpdateRound } from '../requests/update.ts'
import { textOf } from '../../support/text.ts'
import { within } from '../runtime/wait.ts'
import { preparing } from '../service/failing-early.ts'
import type { Link } from '../service/link.ts'
import { Actors, type Writer } from './data-types/actors.ts'
import type { Clearings } from './clearing.ts'
import { isAtOwners, unseenIn, type Format } from './formats.ts'
import { leavingOut, renderedAmong } from '../mirror/rendered-subject.ts'

type Siblings = readonly SiblingInfo[]
/** An edit is made to a fit value on the screen, to another one there, or to what is read. */
type Basis = 'fit' | 'early' | 'read'
type Key = string | readonly [list: string, id: string]

export interface ValueChange<Value> {
  /** A put needs no earlier value, so it takes a key that is not known yet as absent. */
  readonly isPut: boolean
  /** True for a change that must reach the disk at once, and so waits for no owner. */
  readonly isUrgent?: boolean
  /** Makes the new value. It may throw, which ends the edit. */
  valueAfter(siblings: Siblings): Value
}

/** What a plain put or delete is expected to leave of an entry. */
export interface Expected {
  /** The siblings that stay, of those that are shown. */
  staying(shown: Siblings): Siblings
  readonly value?: Uint8Array
}

/**
 * Ends an update whose value the owners have already. Written again, it would win over a concurrent
 * delete.
 */
export class AlreadyStored extends Error {
  readonly sibling: SiblingInfo

  constructor(sibling: SiblingInfo) {
    super()
    this.sibling = sibling
  }
}

/** An expiry that is further away than this comes after the end of its call. */
const callMsMax = 3_600_000
/** The longest pause within a run of edits, and the number of entries whose runs are remembered. */
const runs = { pauseMs: 5000, entriesMax: 64 } as const

export class Editor {
  readonly #link: Link
  readonly #edits: PendingEdits
  readonly #clearings: Clearings
  readonly #actors: Actors
  /** When each entry last had an edit that was made to a fit value. */
  readonly #runs = new RecentMap<string, number>(runs.entriesMax)

  constructor(link: Link, edits: PendingEdits, clearings: Clearings) {
    this.#link = link
    this.#edits = edits
    this.#clearings = clearings
    this.#actors = new Actors(link, link.random)
  }

  /** Writes the value that `change` makes. */
  async write<Value>(
    key: Key,
    format: Format<Value>,
    change: ValueChange<Value>,
    options: unknown
  ): Promise<PutResult> {
    const edit = this.#editOf(key)
    const request = this.#request(edit, 'update', options, change.isPut ? 'put' : 'update')
    const name = request.requestId && withoutValue(folded(request.requestId))
    // A put may be made several times: for the screen, as a draft, and for the owners. It is one
    // edit, so it has one writer.
    let writer: Writer | undefined
    const bytesAfter = (siblings: Siblings, isKept?: boolean): Uint8Array =>
      format.write(
        siblings,
        change.valueAfter(siblings),
        (writer ??= this.writer(key, change.isPut, name)),
        isKept
      )
    const make = (base: Siblings, isKept: boolean | undefined, beside: Siblings = []): Made => {
      const bytes = bytesAfter(base, isKept)
      const same = format.statesChanges && base.find(({ value }) => value === bytes)
      // A new expiry, or a `w` of its own, is a reason to write.
      if (
        same &&
        base.every(isAtOwners) &&
        request.expiresAtMs === undefined &&
        !request.named.includes('w')
      )
        throw new AlreadyStored(same)
      const own = {
        ...this.sibling(bytes, base),
        expiresAt: (request.expiresAtMs ?? keptExpiryMs(base)) || undefined
      }
      edit.setResult(this.#leftMs(request) > 0 ? [...unseenIn(beside, base), own] : [], true)
      return { base, own }
    }
    const mayBeMade = !request.named.includes('r')
    const shown = this.#shown(edit, request, mayBeMade && !change.isPut)
    let made: Made | undefined
    let onScreen: Uint8Array | undefined
    let draftBase: Siblings | undefined
    // Ann adds a task, and types its title while the put still waits for the owners.
    if (change.isPut && mayBeMade)
      edit.makeNow = (previous, stored) => {
        const base = draftBase ?? previous?.item?.siblings ?? stored
        // Made to nothing, the put would not replace a value that is about to be loaded.
        if (base === undefined) return
        made = make(base, true)
        edit.previous = previous
      }
    const basis = mayBeMade ? this.#basisOf(edit, shown, change.isPut) : 'read'
    if (shown !== undefined && basis !== 'read') {
      made = preparing(this.#link, edit.key, () => make(shown.siblings, shown.isKept))
      edit.previous = shown.edit
      onScreen = made.own.value
    } else if (shown !== undefined && change.isPut) {
      try {
        // The put is shown now. Its bytes will be made again, of the state that the running peer
        // reads.
        onScreen = bytesAfter(shown.siblings)
        edit.setResult([this.sibling(onScreen, shown.siblings)], false)
      } catch {
        // What is shown may be stale. If the fault is real, the second attempt reports it.
      }
    }

    let rounds = 0
    const draftAfter = (siblings: Siblings): Uint8Array | undefined => {
      if (made !== undefined) return this.#withUnseen(format, made, siblings)
      const value = bytesAfter((draftBase = siblings))
      // Ann adds a note in a form, and opens the list while the owners are slow to answer.
      const isUnshown = shown === undefined && name === undefined && rounds === 0
      if (isUnshown && this.#leftMs(request) > 0) {
        edit.setResult([this.sibling(value, siblings)], false)
        this.#edits.show(edit)
      }
      return value
    }
    // The running peer calls `back` when it has read the key, to get the value to write. Each
    // such call is a *round*. A put may have one for its draft first, and later rounds only merge.
    const back = async ({
      siblings,
      plan,
      isDraft,
      isKept,
      standIn
    }: UpdateRound): Promise<PlannedWrite> => {
      // The value has an earlier attempt, which may not have reached its quorum. So it is written
      // again as it is.
      if (name !== undefined && writer === undefined && format.contains(siblings, name))
        return { ...plan, value: format.merge(siblings), isMergedByReaders: true }
      if (isDraft === true) return { ...plan, value: draftAfter(siblings) }
      // After a concurrent write the result is among the siblings of the next round, so those are
      // only merged.
      if (rounds++ > 0) return { ...plan, value: format.merge(siblings) }
      // The edit before this one may have failed just now, and the news may still be on its way.
      if (edit.failure === undefined && edit.previous?.isAmong(siblings) === false)
        await within(this.#link.clock, 0, done => (edit.onFailure = done))
      if (edit.failure !== undefined) throw edit.failure
      // Ben has deleted "3 milk", which Ann's copy still has. She adds "1 milk" to rendered rows,
      // and a merge would make that 4. So her write neither contains that copy nor supersedes it.
      const stale = siblings.filter(
        each => made && shown?.isStale?.(each) && !made.base.some(({ dot }) => dot === each.dot)
      )
      const others = stale.length === 0 ? siblings : siblings.filter(each => !stale.includes(each))
      if (made !== undefined && mustBeRemade(edit, format, made, others, isKept)) {
        edit.isRemade = true
        made = undefined
      }
      // A page that is being left edits a copy that it was offered earlier. What has reached the
      // screen since then stays there.
      const beside = standIn && this.#edits.shown(edit.key)?.siblings
      const value = this.#withUnseen(format, made ?? make(others, isKept, beside), others)
      edit.setRequest(plan.requestId)
      if (made === undefined) this.#edits.show(edit)
      // Others may have written or deleted since the change saw the value. The result lasts as long
      // as concurrent values would, also if this edit names an earlier time.
      const expiresAtMs =
        made === undefined
          ? plan.expiresAtMs
          : keptExpiryMs([
              ...(request.expiresAtMs === undefined ? others : unseenIn(others, made.base)),
              made.own
            ])
      const seen = leavingOut(plan.seen, stale)
      return { ...plan, seen, value, isMergedByReaders: true, expiresAtMs }
    }
    // Ann puts twice, and her first put will be made again. The second, as it is shown now, would
    // not replace that one, and could even lose to it.
    const asShown = this.#edits.isAnyUnfinished(edit.key)
      ? undefined
      : shown && onScreen && shownEdit(onScreen, shown.siblings, request)
    const patience = patienceOf(change, basis, asShown)
    const rendered = renderedAmong(made?.base ?? [])
    const call = async (): Promise<PutResult> => {
      const written = await this.#link.call(
        'update',
        { signal: request.signal, back },
        edit.key,
        patience,
        rendered.length === 0 ? request : { ...request, rendered },
        asShown
      )
      // If this tab has hung in the middle of the call, the leader has written the edit as it was
      // shown, or its draft, and no round has told the id.
      edit.setRequest(retryIdOf(written.requestId as RequestId))
      return written
    }
    const result = await this.#during(edit, request, () => this.#clearings.inTurn(edit.key, call))
    writer?.noteSuccess()
    return result
  }

  /** The writer for one edit of an entry. `name` is that of the caller's request id. */
  writer(key: Key, isPut: boolean, name?: string): Writer {
    return this.#actors.writer(key, this.nowMs, isPut, name)
  }

  /** What this tab shows of an entry, if it shows a value. */
  siblingsShown(key: Key): Siblings | undefined {
    const siblings = this.#edits.shown(keyBytes(key))?.siblings
    return siblings !== undefined && hasValue(siblings) ? siblings : undefined
  }

  /** Checks the input of a write, or encodes its value. If that fails, the sync state tells. */
  preparing<Value>(key: Key, prepare: () => Value): Value {
    return preparing(this.#link, key, prepare)
  }

  /**
   * Deletes whatever an entry has. One that is fit for an edit is deleted without waiting, or the
   * edits behind it would wait too.
   */
  async delete(
    key: Key,
    format: Format<unknown>,
    options: WriteOptions | undefined
  ): Promise<DeleteResult> {
    const edit = this.#editOf(key)
    const request = this.#request(edit, 'delete', { ...options, force: true })
    const shown = this.#shown(edit, request)
    const isMade =
      shown !== undefined && hasValue(shown.siblings) && this.#isFit(edit, shown, false)
    const rendered = renderedAmong(shown?.siblings ?? [])
    format.noteDelete?.(shown?.siblings ?? [])
    const caller = {
      signal: request.signal,
      back: async (siblings: Siblings) => format.noteDelete?.(siblings)
    }
    return this.showing(key, { staying: () => [] }, options, () =>
      this.#clearings.inTurn(edit.key, () =>
        this.#link.call('delete', caller, edit.key, undefined, { ...request, isMade, rendered })
      )
    )
  }

  /**
   * Makes a call whose value does not depend on what is stored, and shows what it is expected to
   * leave.
   */
  async showing<Result>(
    key: Key,
    { staying, value }: Expected,
    options: unknown,
    call: () => Promise<Result>
  ): Promise<Result> {
    const edit = this.#editOf(key)
    const request = this.#request(edit, value === undefined ? 'delete' : 'put', options)
    const shown = this.#shown(edit, request)
    // The running peer may not know an entry that shows no value. Its delete then fails, so no
    // later edit is made to the result.
    const isSure = value !== undefined || (shown !== undefined && hasValue(shown.siblings))
    if (shown !== undefined)
      edit.setResult(
        [
          ...staying(shown.siblings),
          ...(value === undefined ? [] : [this.sibling(value, shown.siblings)])
        ],
        isSure
      )
    return this.#during(edit, request, call)
  }

  #editOf(key: Key): PendingEdit {
    return new PendingEdit(this.preparing(key, () => keyBytes(key)))
  }

  /** Shows an edit during its call, but not beyond the expiry that the call names. */
  #during<Result>(
    edit: PendingEdit,
    request: CheckedRequestOptions,
    call: () => Promise<Result>
  ): Promise<Result> {
    const writing = this.#edits.during(edit, call)
    const leftMs = this.#leftMs(request)
    if (leftMs > callMsMax) return writing
    const cancel = this.#link.clock.schedule(Math.max(leftMs, 0), () => {
      if (edit.item !== undefined) edit.setResult([], edit.isFinal)
      this.#edits.show(edit)
    })
    writing.then(cancel, cancel)
    return writing
  }

  #leftMs({ expiresAtMs }: CheckedRequestOptions): number {
    return (expiresAtMs || Infinity) - this.nowMs
  }

  /**
   * The time by the servers' clocks. A device whose clock is ahead must not hide live values, or
   * date edits so that later ones lose.
   */
  get nowMs(): number {
    return this.#link.clock.wallMs() - this.#link.clockLeadMs
  }

  #request(
    { key }: PendingEdit,
    kind: keyof typeof requestOptions,
    options: unknown,
    call = kind
  ): CheckedRequestOptions {
    return preparing(this.#link, key, () => {
      this.#link.mustRun()
      return checkRequestOptions(this.#link.options, kind, options, call)
    })
  }

  /**
   * A retry is not shown ahead of the running peer, which alone knows whether its first attempt has
   * counted. Nor is an edit of a list that is being cleared, because what is shown of it is about
   * to go. With `isBuiltOn`, an update is about to be made to what is shown.
   */
  #shown(
    { key }: PendingEdit,
    { requestId, signal }: CheckedRequestOptions,
    isBuiltOn = false
  ): ShownEntry | undefined {
    if (requestId !== undefined || signal?.aborted === true || this.#clearings.holdsBack(key))
      return undefined
    if (isBuiltOn) this.#edits.makeWaitingPuts(key)
    return this.#edits.shown(key)
  }

  /** What an edit is made to. It also notes in the edit whether that may be an old value. */
  #basisOf(edit: PendingEdit, shown: ShownEntry | undefined, isPut: boolean): Basis {
    if (shown === undefined) return 'read'
    if (this.#isFit(edit, shown, !isPut)) {
      edit.isEarly = shown.edit?.isEarly === true
      return 'fit'
    }
    const isTypedInto = shown.isKnown && shown.isOnScreen && !this.#isOverdue(shown)
    edit.isEarly = isTypedInto && !isPut
    return edit.isEarly ? 'early' : 'read'
  }

  /** A run of updates that began on a fit value goes on through a reconnect. */
  #isFit({ key }: PendingEdit, shown: ShownEntry, isUpdate: boolean): boolean {
    const { isKnown, isEditable, isOnScreen } = shown
    const [entry, { nowMs }] = [toMapKey(key), this]
    const isInRun =
      isUpdate &&
      isOnScreen &&
      Math.abs(nowMs - (this.#runs.get(entry) ?? -Infinity)) < runs.pauseMs
    const isFit = isKnown && (isEditable || isInRun) && !this.#isOverdue(shown)
    if (isFit) this.#runs.set(entry, nowMs)
    return isFit
  }

  /** A tab that has just woken up may still show an overdue value. The running peer decides that. */
  #isOverdue({ siblings }: ShownEntry): boolean {
    return (keptExpiryMs(siblings) || Infinity) <= this.nowMs
  }

  /**
   * The write supersedes all of `siblings`, so it must contain those that the change did not see.
   */
  #withUnseen(
    format: Format<unknown>,
    { base, own }: Made,
    siblings: Siblings
  ): Uint8Array | undefined {
    const unseen = siblings === base ? [] : unseenIn(siblings, base)
    return unseen.length === 0
      ? own.value
      : format.merge([...unseen, this.sibling(own.value, unseen)])
  }

  /**
   * A value of this tab as a merge gets it. Like a stored one, it is later than the siblings beside
   * it.
   */
  sibling(value: Uint8Array, beside: Siblings): Made['own'] {
    const { peerId, replicaId, clock } = this.#link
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
      expiresAt: undefined,
      requestId: '',
      dot: `${replicaId}:0`
    }
  }
}

/**
 * When the running peer waits for the owners (`requests/edit-basis.ts`). An edit of a fit value
 * gains nothing by waiting. An early one waits only if it can be stored meanwhile.
 */
function patienceOf(
  { isPut, isUrgent }: ValueChange<unknown>,
  basis: Basis,
  asShown: ShownEdit | undefined
): Patience {
  if (isUrgent === true || basis === 'fit') return 'never'
  if (basis === 'early') return asShown === undefined ? 'never' : 'drafted'
  return isPut ? 'if-known' : 'always'
}

/** True if an early update would undo what others have done, or an edit contains one that would have. */
function mustBeRemade(
  { previous, isEarly }: PendingEdit,
  format: Format<unknown>,
  { base, own }: Made,
  theirs: Siblings,
  isKept: boolean | undefined
): boolean {
  if (previous?.isRemade === true) return true
  // That a kept copy is missing says nothing of the entry.
  const isUnknown = isKept === true && theirs.length === 0
  return isEarly && !isUnknown && format.overwrites(base, [own], theirs)
}

function shownEdit(
  value: Uint8Array,
  base: Siblings,
  { expiresAtMs }: CheckedRequestOptions
): ShownEdit {
  return {
    value,
    base: base.map(sibling => sibling.value),
    expiresAtMs: expiresAtMs ?? keptExpiryMs(base)
  }
}

/**
 * The result of the application's change (`own`), and the siblings that it was made to (`base`).
 */
interface Made {
  readonly base: Siblings
  readonly own: SiblingInfo & { readonly value: Uint8Array }
}

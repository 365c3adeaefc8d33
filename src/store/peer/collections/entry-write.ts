/**
 * Computes the bytes of one put or update of a collection's entry. `editor.ts` makes one
 * `EntryWrite` for each call. The steps are:
 *
 * 1. `applyLocally` applies the change to what the screen shows, for an optimistic update.
 * 2. The running peer reads the key, and calls `answer` for the value to write. Each such call is a
 *    *round*. While the owners are slow, a round may ask for a *draft*: a value that is only stored
 *    on this device, in case the page closes.
 * 3. The first real round writes the result of step 1, merged with what others have written since.
 *    It runs the change itself if step 1 had no result, or one that would undo another user's edit.
 * 4. A further round follows a concurrent write, and only merges the siblings.
 *
 * The `edit` is the call's entry among the tab's pending edits, which the screen shows. Its
 * `previous` is the pending edit that it builds on. `isKept` says that siblings come from this
 * device's cache, and not from the owners. A put over a record or a map is applied to that cached
 * copy, even if the owners have answered (`put-on-copy.ts`).
 */
import { withoutValue } from '../../../dynamo/core/identifiers.ts'
import { folded } from '../../../dynamo/core/request-names.ts'
import { keptExpiryMs } from '../../../dynamo/core/versions/overdue.ts'
import type { Resolution } from '../../api/conflicts.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import type { CheckedRequestOptions } from '../../engine/input/options.ts'
import { hasValue, type PendingEdit, type PendingEdits, type ShownEntry } from '../mirror/edits.ts'
import { leavingOut } from '../mirror/rendered-subject.ts'
import type { PlannedWrite, UpdateRound } from '../../sync/requests/update.ts'
import { within } from '../../support/wait.ts'
import { preparing } from '../service/failing-early.ts'
import type { EngineLink } from '../service/engine-link.ts'
import type { Writer } from '../../crdt/actors.ts'
import { isAtOwners, rewrites, unseenIn, type Format } from './formats.ts'
import { mergedWithUnseen, outdatedCopy } from './put-on-copy.ts'

type Siblings = readonly SiblingInfo[]
/**
 * The value that an edit is applied to: a shown value that is up to date (`fresh`), a shown value
 * that may be stale (`early`), or what the running peer reads (`read`).
 */
export type Basis = 'fresh' | 'early' | 'read'
export type OwnSibling = SiblingInfo & { readonly value: Uint8Array }

export interface ValueChange<Value> {
  /** A put needs no earlier value, so it takes a key that is not known yet as absent. */
  readonly isPut: boolean
  /** True for a change that must reach the disk at once, and so waits for no owner. */
  readonly isUrgent?: boolean
  /** The conflicts that the change ends. */
  readonly resolution?: Resolution | undefined
  /** Makes the new value. It may throw, which ends the edit. */
  valueAfter(siblings: Siblings): Value
}

/**
 * The result of the application's change (`own`), and the siblings that it was applied to (`base`).
 */
interface AppliedChange {
  readonly base: Siblings
  readonly own: OwnSibling
}

interface WriteDependencies<Value> {
  readonly engineLink: EngineLink
  readonly edits: PendingEdits
  readonly edit: PendingEdit
  readonly request: CheckedRequestOptions
  readonly format: Format<Value>
  readonly change: ValueChange<Value>
  /** What the screen had at the call. */
  readonly shown: ShownEntry | undefined
  readonly newWriter: (name: string | undefined) => Writer
  readonly sibling: (value: Uint8Array, beside: Siblings) => OwnSibling
  /** True once this expiry has passed. */
  readonly isPast: (expiresAtMs: number | undefined) => boolean
}

/**
 * Is thrown to end an update whose result the owners have already. If that value were written
 * again, it would win over a concurrent delete.
 */
export class AlreadyStored extends Error {
  readonly sibling: SiblingInfo

  constructor(sibling: SiblingInfo) {
    super()
    this.sibling = sibling
  }
}

export class EntryWrite<Value> {
  readonly #dependencies: WriteDependencies<Value>
  /** The caller's request id in the form that data types record, if the caller gave one. */
  readonly #requestName: string | undefined
  /**
   * A put may be applied several times: for the screen, as a draft, and for the owners. It is one
   * edit, so it has one writer.
   */
  #writer: Writer | undefined
  /** The optimistic result, if the change ran before the running peer had read the key. */
  #applied: AppliedChange | undefined
  /** The siblings that the draft of a put was computed from. */
  #draftBase: Siblings | undefined
  /** True for a put that was applied to this device's cached copy (`put-on-copy.ts`). */
  #isOnCopy = false
  /** Only for an undo that names the old expiry: gives the expiry to write over some siblings. */
  #expiryAfterUndo: ((siblings: Siblings) => number) | undefined
  /** Is set once the change has put back a deleted entry, and asks for no other expiry. */
  #expiryIntent: 'undo' | undefined
  /** Counts the rounds other than drafts. */
  #rounds = 0

  constructor(dependencies: WriteDependencies<Value>) {
    const { requestId } = dependencies.request
    this.#dependencies = dependencies
    this.#requestName = requestId && withoutValue(folded(requestId))
  }

  /** The siblings that the edit has been applied to. */
  get base(): Siblings {
    return this.#applied?.base ?? []
  }

  /** The expiry of the optimistic result, if that is final. 0 is none. */
  get shownExpiryMs(): number | undefined {
    return this.#applied && keptExpiryMs([this.#applied.own])
  }

  /** Returns the bytes that the screen shows within the call, if there are any. */
  applyLocally(basis: Basis): Uint8Array | undefined {
    const { engineLink, edit, change, shown, sibling } = this.#dependencies
    if (shown === undefined) return undefined
    if (basis !== 'read') {
      this.#applied = preparing(engineLink, edit.key, () =>
        this.#apply(shown.siblings, shown.isKept)
      )
      edit.previous = shown.edit
      return this.#applied.own.value
    }
    if (!change.isPut) return undefined
    try {
      // The put is shown now, but not as final (`false`). Its bytes will be recomputed from the
      // state that the running peer reads.
      const bytes = this.#runChange(shown.siblings)
      edit.setResult([sibling(bytes, shown.siblings)], false)
      return bytes
    } catch {
      // What is shown may be stale. If the error is real, the second attempt reports it.
      return undefined
    }
  }

  /**
   * Gives a put its final value without waiting for the owners, so that an update can build on it.
   * See `PendingEdit.finalizeNow`.
   */
  readonly finalizeNow = (
    previous: PendingEdit | undefined,
    stored: Siblings | undefined
  ): void => {
    const base = this.#draftBase ?? previous?.item?.siblings ?? stored
    // The stored siblings are not known yet. A put that became final now would not replace the
    // value that is about to be loaded, so it goes on waiting.
    if (base === undefined) return
    // The owners have not answered, so `base` counts as a cached copy (`true`).
    this.#applied = this.#apply(base, true)
    this.#dependencies.edit.previous = previous
  }

  /** Returns the write for one round. The running peer calls it when it has read the key. */
  readonly answer = async (round: UpdateRound): Promise<PlannedWrite> => {
    const { engineLink, edit, format } = this.#dependencies
    const { siblings, plan, isDraft } = round
    const name = this.#requestName
    // The call is a retry, and the stored value already contains its first attempt. That attempt
    // may have missed its quorum, so the value is written again unchanged.
    const hasRunChange = this.#writer !== undefined
    if (name !== undefined && !hasRunChange && format.contains(siblings, name))
      return { ...plan, value: format.merge(siblings), isMergedByReaders: true }
    // A `check` judges a put only once, and must not take an edit for a new entry.
    if (round.isGuess && format.check) return { ...plan, value: undefined }
    if (isDraft === true) {
      const value = this.#draftValue(round)
      const expiresAtMs = this.#expiryAfterUndo?.(siblings) ?? plan.expiresAtMs
      return { ...plan, value, expiresAtMs, expiryIntent: this.#expiryIntent }
    }
    // After a concurrent write the result is among the siblings of the next round, so those are
    // only merged.
    if (this.#rounds++ > 0) return { ...plan, value: format.merge(siblings) }
    // This edit builds on an earlier one, whose result is not among the siblings. The earlier edit
    // may have failed just now, so this waits one timer tick for `edit.failure` to be set.
    if (edit.failure === undefined && edit.previous?.isAmong(siblings) === false)
      await within(engineLink.clock, 0, done => (edit.onFailure = done))
    if (edit.failure !== undefined) throw edit.failure
    const copy = this.#applied === undefined ? outdatedCopy(format, round) : undefined
    if (copy !== undefined) this.#putOnCopy(copy)
    return this.#firstWrite(round)
  }

  noteSuccess(): void {
    this.#writer?.noteSuccess()
  }

  #firstWrite({ siblings, plan, isKept, standIn }: UpdateRound): PlannedWrite {
    const { edits, edit, format, change } = this.#dependencies
    const stale = siblings.filter(sibling => this.#isHiddenByRenderedRows(sibling))
    const others = stale.length === 0 ? siblings : siblings.filter(each => !stale.includes(each))
    if (
      this.#applied !== undefined &&
      mustBeReapplied(edit, change.isPut, format, this.#applied, others, isKept)
    ) {
      edit.isReapplied = true
      this.#applied = undefined
    }
    // `applied` is the optimistic result, if that still holds. Otherwise the change runs now.
    const applied = this.#applied
    // A round with `standIn` runs while this page is closing. Its siblings are a cached copy that
    // the leader tab has sent in advance for that case (`../tabs/carried-updates.ts`). Newer
    // siblings may have reached the screen since, and `beside` keeps them there.
    const beside = standIn && edits.shown(edit.key)?.siblings
    const result = applied ?? this.#apply(others, isKept, beside)
    // A put that names no expiry is refused if the value that it replaces expires, and its
    // `valueAfter` throws that error. So far it has seen only this device's copy or screen, and Ben
    // may have added an expiry at the owners. So it is called on their siblings, without the put's
    // own draft, only to let it throw.
    if (change.isPut && applied !== undefined && others.some(({ expiresAt }) => expiresAt)) {
      const replaced = unseenIn(others, [result.own])
      if (replaced.length > 0) change.valueAfter(replaced)
    }
    const value = this.#mergeWithUnseen(result, others)
    edit.setRequest(plan.requestId)
    if (applied === undefined) edits.show(edit)
    const expiresAtMs =
      this.#expiryAfterUndo?.(hasValue(others) ? others : result.base) ??
      (applied === undefined || this.#isOnCopy
        ? plan.expiresAtMs
        : this.#mergedExpiryMs(applied, others))
    // Ada has moved the entry, and Ben's change was applied to the value from before that move. His
    // write leaves her move's tombstone out of its context (`seen`), so the two stay siblings. By
    // that, readers can tell that his edit must be forwarded to the entry's new key.
    const isSeen = ({ dot }: SiblingInfo): boolean => result.base.some(each => each.dot === dot)
    const missedMoves = hasValue(result.base)
      ? others.filter(each => each.isMove && !isSeen(each))
      : []
    const seen = leavingOut(plan, [...stale, ...missedMoves])
    const yieldsTo = this.#yieldsTo(result, siblings)
    const { isStep } = format
    const expiryIntent = this.#expiryIntent
    return {
      ...plan,
      seen,
      value,
      isMergedByReaders: true,
      expiresAtMs,
      expiryIntent,
      isStep,
      yieldsTo
    }
  }

  /**
   * A rewrite is said to restate the `siblings` of its round. That is untrue if it sets an expiry,
   * or was applied to a value that they lack.
   */
  #yieldsTo({ base, own }: AppliedChange, siblings: Siblings): PlannedWrite['yieldsTo'] {
    const yieldsTo = rewrites.get(own.value)
    const setsExpiry = this.#dependencies.request.expiresAtMs !== undefined
    return yieldsTo && !setsExpiry && unseenIn(base, siblings).length === 0 ? yieldsTo : undefined
  }

  /**
   * A server may render a list's entries into the page, and the screen then shows those *rendered
   * rows*. Returns true for a sibling of this device's cached copy that is from before the server's
   * read, and that the change was not applied to.
   *
   * Say that Ben has deleted "3 milk". Ann's copy still has it, but the rendered rows do not, so
   * she adds "1 milk". A merge with her copy would make that 4. So her write neither contains the
   * old sibling nor supersedes it.
   */
  #isHiddenByRenderedRows(sibling: SiblingInfo): boolean {
    return (
      this.#applied !== undefined &&
      this.#dependencies.shown?.isStale?.(sibling) === true &&
      !this.base.some(({ dot }) => dot === sibling.dot)
    )
  }

  /**
   * The expiry of a result that is merged with what others have written since the change ran. The
   * latest expiry of the merged values counts. So if Ann's edit names an hour, and Ben's concurrent
   * edit names `Infinity`, the merge never expires. If the call names an expiry, it replaces that
   * of the siblings on its screen. So those do not count, nor do others that have only kept theirs.
   *
   * An edit that names none says nothing about the expiry. If Ann has added one since Ben's screen
   * was drawn, his tick keeps hers. But an expiry counts as added only if its sibling is later than
   * all siblings on his screen. An older sibling may come from a restored server, and have an
   * expiry that was lifted since.
   */
  #mergedExpiryMs({ base, own }: AppliedChange, others: Siblings): number {
    const isNamedSince = ({ expiresAt, expiryOrigin }: SiblingInfo): boolean =>
      !base.some(
        each => each.value && each.expiresAt === expiresAt && each.expiryOrigin === expiryOrigin
      )
    if (this.#dependencies.request.expiresAtMs !== undefined)
      return keptExpiryMs([...unseenIn(others, base).filter(isNamedSince), own])
    const expiresSince = ({ value, hybridTime, expiresAt }: SiblingInfo): boolean =>
      expiresAt !== undefined &&
      value !== undefined &&
      base.every(each => each.hybridTime < hybridTime)
    return keptExpiryMs(hasValue(base) && others.some(expiresSince) ? others : [...others, own])
  }

  #putOnCopy(copy: Siblings): AppliedChange | undefined {
    const { edits, edit, format, change } = this.#dependencies
    if (!change.isPut || format.putsDifference !== true) return undefined
    this.#isOnCopy = true
    this.#applied = this.#apply(copy, true)
    edits.show(edit)
    return this.#applied
  }

  #draftValue({ siblings, copy, isGuess }: UpdateRound): Uint8Array | undefined {
    const { edits, edit, request, shown, sibling, isPast } = this.#dependencies
    if (this.#applied !== undefined) return this.#mergeWithUnseen(this.#applied, siblings)
    // No later edit may build on a guess, which is dropped if the entry exists.
    if (isGuess) return this.#runChange(siblings)
    const hasCopy = copy !== undefined || hasValue(siblings)
    const onCopy = this.#rounds === 0 && hasCopy ? this.#putOnCopy(siblings) : undefined
    if (onCopy !== undefined) return onCopy.own.value
    this.#draftBase = siblings
    const value = this.#runChange(siblings)
    // The entry was on no screen at the call, so `applyLocally` has shown nothing. The draft is
    // shown instead: Ann adds a note in a form, and must see it in the list while the owners are
    // slow.
    const isUnshown = shown === undefined && this.#requestName === undefined && this.#rounds === 0
    if (isUnshown && !isPast(request.expiresAtMs)) {
      edit.setResult([sibling(value, siblings)], false)
      edits.show(edit)
    }
    return value
  }

  /**
   * Runs the change on `base`, and gives the pending edit its final result. `isKept` says that
   * `base` is a cached copy. Those of `beside` that `base` lacks stay on the screen.
   */
  #apply(base: Siblings, isKept: boolean | undefined, beside: Siblings = []): AppliedChange {
    const { edit, request, format, sibling, isPast } = this.#dependencies
    const bytes = this.#runChange(base, isKept)
    // A data type returns the very bytes of a sibling if the change has changed nothing.
    const unchanged = format.statesChanges && base.find(({ value }) => value === bytes)
    // A call that names an expiry or a write quorum is written even if the value stays the same.
    const forcesWrite = request.expiresAtMs !== undefined || request.named.includes('w')
    if (unchanged && base.every(isAtOwners) && !forcesWrite) throw new AlreadyStored(unchanged)
    const own = {
      ...sibling(bytes, base),
      // An expiry of 0 means never, which a sibling has as `undefined`.
      expiresAt:
        (this.#expiryAfterUndo?.(base) ?? request.expiresAtMs ?? keptExpiryMs(base)) || undefined
    }
    const isExpired = request.expiresAtMs !== undefined && isPast(own.expiresAt)
    edit.setResult(isExpired ? [] : [...unseenIn(beside, base), own], true)
    return { base, own }
  }

  #runChange(siblings: Siblings, isKept?: boolean): Uint8Array {
    const { format, change, request, newWriter } = this.#dependencies
    const value = change.valueAfter(siblings)
    const namesNoExpiry = request.omitsExpiry !== undefined || request.expiresAtMs === undefined
    if (namesNoExpiry && format.expiryOfUndone?.(siblings, value) === 0) this.#expiryIntent = 'undo'
    this.#writer ??= newWriter(this.#requestName)
    const namedMs = request.expiresAtMs
    if (namedMs)
      this.#expiryAfterUndo = format.expiryAfterUndo?.(() => siblings, value, this.#writer, namedMs)
    if (this.#expiryAfterUndo !== undefined) this.#expiryIntent = 'undo'
    return format.write(siblings, value, this.#writer, isKept)
  }

  #mergeWithUnseen({ base, own }: AppliedChange, siblings: Siblings): Uint8Array | undefined {
    const { format, sibling } = this.#dependencies
    return mergedWithUnseen(format, { base, own: own.value }, siblings, sibling)
  }
}

/**
 * True if the change must run again: it was applied to a stale value and would undo what others
 * have written (`theirs`), or the edit that it builds on has run again.
 */
function mustBeReapplied(
  { previous, isEarly }: PendingEdit,
  isPut: boolean,
  format: Format<unknown>,
  { base, own }: AppliedChange,
  theirs: Siblings,
  isKept: boolean | undefined
): boolean {
  if (previous?.isReapplied === true) return true
  // A put has no function that could take their changes into account.
  if (isPut) return false
  // An empty cache does not mean that the entry was deleted.
  const isUnknown = isKept === true && theirs.length === 0
  return isEarly && !isUnknown && format.overwrites(base, [own], theirs)
}

/**
 * The steps of a batch (`batch.ts`) that put, update or delete an entry of a collection.
 *
 * A batch's function makes up to 10,000 calls in one task, which nothing can cut into slices. So a
 * step at first holds only the input of its call. The entry's format, which costs several times as
 * much to make, is made when the step's page is written.
 */
import type { ExpiryIntent } from '../../../dynamo/core/versions/put-expiry.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import type { Writer } from '../../crdt/actors.ts'
import { valueBytes } from '../../support/key-input.ts'
import { mustNameExpiry, mustNameExpiryOfUndo } from '../../support/named-expiry.ts'
import type { UpdateRound } from '../../sync/requests/update.ts'
import { hasValue } from '../mirror/edits.ts'
import { entryKey } from './collection-reads.ts'
import { changedValue, type EntryWriting } from './collection.ts'
import type { Editor } from './editor.ts'
import { isAtOwners, unseenIn, type Format } from './formats.ts'

type Siblings = readonly SiblingInfo[]

/** One call of `put`, `update` or `delete`, or one half of a move (`move.ts`). */
export interface Step {
  readonly isMove?: true
  /** Only for the `update` of an entry. */
  readonly isUpdate?: true
  /** Only for the `delete` of an entry. */
  readonly isDelete?: true
  /** A move sets this and `expiresAtMs` in `valueAfter`, because they depend on its source. */
  format?: Format<unknown>
  /** The new value. `undefined` deletes, and `'unchanged'` leaves the key as it is. */
  valueAfter(siblings: Siblings, round?: UpdateRound): Uint8Array | undefined | 'unchanged'
  /** True for a sibling that the write must not supersede. */
  readonly spares?: (sibling: SiblingInfo) => boolean
  /** 0 for never. `undefined` keeps the expiry that was read. */
  expiresAtMs?: number | undefined
  /** What the caller has said about the expiry. */
  expiryIntent?: ExpiryIntent | undefined
  /** Only for an entry with a history (`CollectedBatch.tagFor`). */
  readonly eventTag?: string | undefined
}

/** One call of a batch, and the entry that it writes. */
export interface EntryCall {
  /** The batch. `writers` gets each edit that a step begins. */
  readonly batch: { readonly editor: Editor; readonly writers: Writer[] }
  readonly writing: EntryWriting
  readonly id: string
  /** The option `expiresAt` as it was given. `expiresAtMs` is its checked form. */
  readonly expiresAt: number | undefined
  readonly expiresAtMs: number | undefined
  readonly eventTag: string | undefined
}

abstract class EntryStep {
  expiresAtMs: number | undefined
  expiryIntent: ExpiryIntent | undefined
  readonly eventTag: string | undefined
  protected readonly call: EntryCall
  #format: Format<unknown> | undefined

  constructor(call: EntryCall) {
    this.call = call
    this.expiresAtMs = call.expiresAtMs
    this.eventTag = call.eventTag
  }

  /** The entry's format, which is made at its first use. */
  get format(): Format<unknown> {
    return (this.#format ??= this.newFormat())
  }

  protected newFormat(): Format<unknown> {
    return this.call.writing.formats(this.call.id, this.call.expiresAt)
  }

  /** Refuses or marks a step that undoes a delete. */
  protected checkUndo(siblings: Siblings, value: unknown): void {
    const namedMs = this.call.expiresAtMs
    const undoneMs = this.format.expiryOfUndone?.(siblings, value)
    mustNameExpiryOfUndo(namedMs, undoneMs)
    if (namedMs === undefined && undoneMs === 0) this.expiryIntent = 'undo'
  }

  /** Begins the edit that gives the entry this value. */
  protected beginEdit(
    value: unknown,
    isPut: boolean,
    siblings: Siblings,
    round: UpdateRound | undefined
  ): Writer {
    const { batch, writing, id } = this.call
    this.checkUndo(siblings, value)
    const writer = batch.editor.writer(entryKey(writing.list, id), isPut)
    batch.writers.push(writer)
    // A step that undoes a delete, and names the old expiry, keeps one that a friend has set.
    const expiryOver = this.expiresAtMs
      ? this.format.expiryAfterUndo?.(() => siblings, value, writer, this.expiresAtMs)
      : undefined
    if (expiryOver === undefined) return writer
    // `siblings` may be an outdated copy, which lacks the friend's edit.
    this.expiresAtMs = expiryOver(round && hasValue(round.siblings) ? round.siblings : siblings)
    this.expiryIntent = 'undo'
    return writer
  }
}

abstract class Put extends EntryStep implements Step {
  /** The caller's object. Only its identity counts, because she may have changed it since. */
  readonly #given: unknown
  /** A put with a context reads no siblings, so these are the ones that its context covers. */
  readonly #covered: Siblings

  constructor(call: EntryCall, given: unknown, covered: Siblings) {
    super(call)
    this.#given = given
    this.#covered = covered
    this.expiresAtMs ??= 0
    this.expiryIntent = call.expiresAtMs === undefined ? 'omitted' : 'named'
  }

  protected override newFormat(): Format<unknown> {
    const format = super.newFormat()
    format.notePut?.(this.#given)
    return format
  }

  /** Throws if the put replaces an expiring value, and names no `expiresAt`. */
  valueAfter(siblings: Siblings, round?: UpdateRound): Uint8Array {
    const { expiresAtMs, batch } = this.call
    // The step may run on the device's outdated copy, or on no value because an earlier step has
    // deleted it. What the write replaces is then still `round.siblings`, so their expiry counts.
    const isIndirect = siblings === round?.copy || !hasValue(siblings)
    const replaced = round !== undefined && isIndirect ? round.siblings : siblings
    // If an earlier step has run on the copy, its result lacks an expiry that Ben has added since.
    const unseen = round?.copy === undefined ? [] : unseenIn(round.siblings, round.copy)
    mustNameExpiry(expiresAtMs, [...this.#covered, ...replaced], batch.editor)
    mustNameExpiry(expiresAtMs, unseen, batch.editor)
    return this.bytesOver(siblings, round)
  }

  protected abstract bytesOver(siblings: Siblings, round: UpdateRound | undefined): Uint8Array
}

/** The put of a data type's value, whose bytes depend on the entry's siblings. */
export class DataTypePut extends Put {
  readonly #json: string

  constructor(call: EntryCall, given: unknown, covered: Siblings, json: string) {
    super(call, given, covered)
    this.#json = json
  }

  protected bytesOver(siblings: Siblings, round: UpdateRound | undefined): Uint8Array {
    const value: unknown = JSON.parse(this.#json)
    return this.format.write(siblings, value, this.beginEdit(value, true, siblings, round))
  }
}

/** The put of a codec's value, whose bytes are final from the start. */
export class CodecPut extends Put {
  readonly bytes: Uint8Array
  readonly #hasContext: boolean

  constructor(call: EntryCall, given: unknown, covered: Siblings, hasContext: boolean) {
    super(call, given, covered)
    const encoded = call.writing.encode?.(given) as Uint8Array
    this.bytes = this.format.sealed?.(encoded) ?? valueBytes(encoded)
    this.#hasContext = hasContext
    this.checkUndo(covered, given)
  }

  protected bytesOver(siblings: Siblings): Uint8Array {
    // A put with a context has read no siblings.
    this.format.check?.(this.#hasContext ? undefined : siblings, this.bytes)
    return this.bytes
  }
}

export class Update extends EntryStep implements Step {
  readonly isUpdate = true
  readonly #change: (value: unknown) => unknown

  constructor(call: EntryCall, change: (value: unknown) => unknown) {
    super(call)
    this.#change = change
  }

  valueAfter(siblings: Siblings, round?: UpdateRound): Uint8Array | 'unchanged' {
    const { format } = this
    const { expiresAtMs, batch } = this.call
    const value = changedValue(format, this.#change, siblings)
    if (value === undefined) return 'unchanged'
    // An update that follows a delete in its batch finds no expiry to keep.
    if (!hasValue(siblings)) mustNameExpiry(expiresAtMs, round?.siblings ?? [], batch.editor)
    const writer = this.beginEdit(value, false, siblings, round)
    const bytes = format.write(siblings, value, writer, round?.isKept)
    // An update that leaves the owners' value as it is writes nothing. Such a write would bring
    // the entry back if someone else had deleted it concurrently.
    const isStored =
      format.statesChanges === true &&
      siblings.some(sibling => sibling.value === bytes) &&
      siblings.every(isAtOwners)
    return isStored && expiresAtMs === undefined ? 'unchanged' : bytes
  }
}

export class Delete extends EntryStep implements Step {
  readonly isDelete = true

  valueAfter(siblings: Siblings): undefined {
    const { format } = this
    // An entry that this tab cannot decrypt is not deleted.
    const error = format.sealed === undefined ? undefined : format.read(siblings).error
    if (error?.code === 'ERR_DECRYPTION') throw error
    format.check?.(siblings)
  }
}

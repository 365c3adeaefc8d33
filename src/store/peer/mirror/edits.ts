/**
 * Optimistic updates: the edits that this tab has made, and that its copies of the data may not
 * have yet. They let the screen change in the same frame as the user's click. Such a copy of a
 * watched range is a *mirror* (`mirror.ts`), and a *live value* is an observable that shows a
 * mirror to the app.
 *
 * There is one rule: a live value shows the last edit of an entry in place of the mirror's item,
 * until the mirror has that edit or the edit has failed.
 *
 * The hard part is to know when the mirror has it. Usually the mirror gets a sibling with the
 * edit's request id. But a delete leaves no such sibling, and neither does a write that is
 * superseded at once. Say that Ada deletes "milk", and her call succeeds before the mirror hears of
 * it. If her edit were removed then, "milk" would come back for a moment. So after a call has
 * succeeded, the mirrors are asked to catch up, and only then is the edit removed.
 *
 * An edit is *final* once the value that it will write is known. It is *unfinished* while it is not
 * final, and no mirror has received it. A *name* is an item's key within its mirror, as a string,
 * and is empty in the mirror of a single key.
 *
 * An edit (`PendingEdit`) goes through these steps:
 *
 * 1. `PendingEdits.during` puts it into the queue of its key, and the *readers* of each mirror,
 *    which are its watches and live values, are told.
 * 2. It gets its *result*, which is the entry as it is after the edit, at once or after a read of
 *    the *owners*, the peers that store the key. The edit is then sent to the *running peer*, which
 *    may be in another tab.
 * 3. It *arrives* in a mirror when that mirror gets the write, and is then no longer shown on top.
 * 4. It leaves the queue when its call has failed, or when its call has succeeded and the mirrors
 *    have caught up.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import { withoutValue, type RequestId } from '../../../dynamo/core/identifiers.ts'
import { folded } from '../../../dynamo/core/request-names.ts'
import { partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import type { Context } from '../../api/keys.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import type { ViewItem } from './view-item.ts'
import type { Mirror } from './mirror.ts'
import { nameIn } from './subjects.ts'

type Siblings = readonly SiblingInfo[]
/**
 * Says whether another edit of the key is removed together with an edit. `isEarlier` is true if it
 * was made before that edit.
 */
type RemovesToo = (other: PendingEdit, isEarlier: boolean) => boolean

/** A caller that has the key as a string passes that too. */
type MirrorsOf = (key: Uint8Array, mapKey?: string) => readonly (readonly [Mirror, name: string])[]

/** What a live value shows of an entry. */
export interface ShownEntry {
  readonly siblings: Siblings
  /** The pending edit that `siblings` come from, or `undefined` if they are the mirror's. */
  readonly edit: PendingEdit | undefined
  /** False if the entry is not known, or the result of an earlier edit of it is not final yet. */
  readonly isKnown: boolean
  /**
   * True if an edit may build on this entry without waiting: the entry is current, or the device
   * knows that it is offline. Otherwise a newer value may be about to arrive from the owners.
   */
  readonly isEditable: boolean
  /**
   * True if the user sees the state of this very entry: it has a value, or a live value watches
   * exactly this key. An entry that a list merely lacks does not count, because the list may not
   * have received it yet.
   */
  readonly isOnScreen: boolean
  /** True if the entry is not current: it is what this device had, and the owners may have more. */
  readonly isKept: boolean
  /**
   * Only for a page with rows that a server has rendered (`rendered-subject.ts`). Tells whether a
   * sibling of this device's copy is from before the server's read, and so may be outdated.
   */
  readonly isStale: ((sibling: SiblingInfo) => boolean) | undefined
}

/** The context of an edit that the running peer has not got yet. */
export const noContext: Context = new Uint8Array(0)

const nowhere: ReadonlySet<Mirror> = new Set()

export class PendingEdit {
  readonly key: Uint8Array
  /** The key as a string (`toMapKey`). */
  readonly mapKey: string
  /** The entry as it is shown after this edit; `undefined` while that is not known. */
  item: ViewItem | undefined
  /** False until `item` is what the edit writes. No later edit may build on it before. */
  isFinal = false
  /**
   * A put normally reads the owners first, to learn which siblings it replaces. This function,
   * which only a put has, makes it final without that read. The put then replaces the result of the
   * `previous` edit, or else `stored`, the siblings that a mirror has. If neither is known, the put
   * does not become final.
   */
  finalizeNow:
    | ((previous: PendingEdit | undefined, stored: Siblings | undefined) => void)
    | undefined
  /** The edit that this one builds on. It is cleared once this one goes to the running peer. */
  previous: PendingEdit | undefined
  /**
   * True for an update that did not wait for the owners, and so was made to a value that may be
   * stale. It is also true for the edits that build on such an update.
   */
  isEarly = false
  /**
   * True if an `isEarly` update has run again on a newer value. The edits that build on its first
   * result must then run again too.
   */
  isReapplied = false
  /** The reason why the edit must not be written any more. */
  failure: StoreError | undefined
  /**
   * This is called when the edit gets a `failure`. The edit has left the screen then, so its caller
   * must not be kept waiting.
   */
  onFailure: (() => void) | undefined
  /** This is called whenever the edit has got a new result. */
  onResult: (() => void) | undefined
  /** The mirrors that have received the edit. */
  arrivedIn: ReadonlySet<Mirror> = nowhere
  #request: string | undefined

  constructor(key: Uint8Array, mapKey: string = toMapKey(key)) {
    this.key = key
    this.mapKey = mapKey
  }

  setResult(siblings: Siblings, isFinal: boolean): void {
    this.item = { item: partsOf(this.key)?.[1] ?? new Uint8Array(0), siblings, context: noContext }
    this.isFinal = isFinal
    this.onResult?.()
  }

  /** Records the request id under which the running peer is about to get the edit. */
  setRequest(request: RequestId): void {
    this.previous = undefined
    this.#request = withoutValue(folded(request))
  }

  arrive(mirror: Mirror): void {
    this.arrivedIn = new Set(this.arrivedIn).add(mirror)
  }

  isAmong(siblings: Siblings): boolean {
    return siblings.some(({ requestId }) => withoutValue(requestId as RequestId) === this.#request)
  }
}

export class PendingEdits {
  /** The edits of each key, in the order of their calls. */
  readonly #queues = new Map<string, PendingEdit[]>()
  readonly #mirrorsOf: MirrorsOf

  constructor(mirrorsOf: MirrorsOf) {
    this.#mirrorsOf = mirrorsOf
  }

  /** What this tab's live values show of a key; `undefined` if none of them would show it. */
  shown(key: Uint8Array, mapKey: string = toMapKey(key)): ShownEntry | undefined {
    if (!this.isShown(key, mapKey)) return undefined
    const queue = this.#queues.get(mapKey) ?? []
    const all = this.#mirrorsOf(key, mapKey)
      .filter(([mirror]) => showsEdits(mirror))
      .map(([mirror, name]) => {
        const entry = shownIn(mirror, name, overlayOf(mirror, queue))
        // An earlier edit that is neither final nor in this mirror may still change the entry, so
        // the entry does not count as known.
        const isSettled = queue.every(({ isFinal, arrivedIn }) => isFinal || arrivedIn.has(mirror))
        return isSettled ? entry : { ...entry, isKnown: false }
      })
    // Several mirrors may show the key, as a list and a detail view do, so the best answer is
    // chosen. The weights order the criteria: known, then editable, then on screen, then without a
    // pending edit. The last matters because a mirror that has received the edit may also have what
    // others wrote since. Among equals, the first one wins.
    const rank = ({ isKnown, isEditable, isOnScreen, edit }: ShownEntry): number =>
      Number(isKnown) * 8 +
      Number(isEditable) * 4 +
      Number(isEditable || isOnScreen) * 2 +
      Number(edit === undefined)
    return all.toSorted((a, b) => rank(b) - rank(a))[0]
  }

  /**
   * Makes the key's waiting puts final, so that an update can build on them. Say that Ada puts a
   * value, which is shown at once, while the put still waits for the owners to learn what it
   * replaces. She then updates that value. The update needs a final result to build on, and would
   * otherwise have to wait too.
   *
   * Nothing is done if one of the unfinished edits is not such a put, because the update has to
   * wait for that edit anyway.
   */
  finalizeWaitingPuts(key: Uint8Array): void {
    const queue = this.#queues.get(toMapKey(key)) ?? []
    const waiting = queue.filter(isUnfinished)
    const isShownPut = ({ item, finalizeNow }: PendingEdit): boolean =>
      item !== undefined && finalizeNow !== undefined
    if (waiting.length === 0 || !waiting.every(isShownPut)) return
    const withoutEdits = this.#mirrorsOf(key)
      .filter(([mirror, name]) => showsEdits(mirror) && isLoadedIn(mirror, name))
      .map(([mirror, name]) => shownIn(mirror, name, undefined))
    if (withoutEdits.length === 0) return
    const stored = withoutEdits.find(({ isKnown }) => isKnown)?.siblings
    try {
      for (const put of waiting) {
        put.finalizeNow?.(queue[queue.indexOf(put) - 1], stored)
        if (!put.isFinal) return
      }
    } catch {
      // The put's own call reports why it cannot be made.
    }
  }

  /** True if the key has an unfinished edit, which may be one of a batch. */
  isAnyUnfinished(key: Uint8Array): boolean {
    return (this.#queues.get(toMapKey(key)) ?? []).some(isUnfinished)
  }

  /** True if {@link shown} has an answer. */
  isShown(key: Uint8Array, mapKey: string): boolean {
    return this.#mirrorsOf(key, mapKey).some(([mirror]) => showsEdits(mirror))
  }

  /** What is shown in place of a mirror's item, if anything. */
  onTop(mirror: Mirror, name: string): ViewItem | undefined {
    return this.#queues.size === 0
      ? undefined
      : overlayOf(mirror, this.#queues.get(mirror.subject.prefix + name) ?? [])?.item
  }

  /** The names in a mirror's range that have edits. */
  namesIn({ subject }: Mirror): readonly string[] {
    return [...this.#queues.keys()].flatMap(key => nameIn(subject, key) ?? [])
  }

  /** Makes the call that writes an edit, and shows the edit meanwhile. */
  during<Result>(edit: PendingEdit, write: () => Promise<Result>): Promise<Result> {
    const writing = write()
    this.#add(edit)
    writing.then(
      () => this.#succeeded(edit),
      (error: unknown) => this.#failed(edit, error)
    )
    // The edit is shown only after its call has begun. A listener may react with the next edit,
    // whose call must come after this one.
    this.show(edit)
    return writing
  }

  /**
   * Registers the edits of a batch. They have no optimistic result, so each is shown only when a
   * mirror gets it. Until then, no later edit builds on what that mirror shows. The returned
   * function removes them: at once if the batch has failed, and otherwise when the mirrors have
   * caught up.
   */
  announce(edits: readonly PendingEdit[]): (isWritten: boolean) => Promise<void> {
    for (const edit of edits) this.#add(edit)
    const release = async (isWritten: boolean): Promise<void> => {
      const mirrors = new Set(
        edits.flatMap(({ key, mapKey }) => this.#mirrorsOf(key, mapKey).map(([mirror]) => mirror))
      )
      if (isWritten) await Promise.all(Array.from(mirrors, mirror => mirror.readersCaughtUp()))
      for (const edit of edits) this.#dequeue(edit, () => false)
    }
    let released: Promise<void> | undefined
    return isWritten => (released ??= release(isWritten))
  }

  show({ key }: PendingEdit): void {
    for (const [mirror, name] of this.#mirrorsOf(key))
      for (const reader of mirror.readers) if (reader.showsEdits) reader.showEdit(name)
  }

  /**
   * Call when a mirror has got an item. If the item contains one of this tab's edits, that edit and
   * all earlier ones of the key count as arrived.
   */
  onItem(mirror: Mirror, key: string, item: ViewItem): void {
    const queue = this.#queues.get(key)
    if (queue === undefined) return
    const { siblings } = item
    const last = queue.findLastIndex(edit => edit.isAmong(siblings))
    for (const edit of queue.slice(0, last + 1)) edit.arrive(mirror)
  }

  /**
   * Marks the edits that some mirror has received as received by a new mirror too. Say that Ada's
   * edit has arrived, her other tab has overwritten it, and she then opens a new list. That list's
   * mirror will never see the request id of her edit. Without this mark, the list would show her
   * edit in place of the newer value.
   */
  onNewMirror(mirror: Mirror): void {
    for (const queue of this.#queues.values())
      for (const edit of queue) if (edit.arrivedIn.size > 0) edit.arrive(mirror)
  }

  async #succeeded(edit: PendingEdit): Promise<void> {
    const behind = this.#mirrorsOf(edit.key).filter(([mirror]) => !edit.arrivedIn.has(mirror))
    if (behind.length > 0) await Promise.all(behind.map(([mirror]) => mirror.caughtUp()))
    // Say that Ada sets a title to A and then to B, and B succeeds while A still waits for its
    // quorum. With only B removed, A would be the last edit in the queue, and the screen would go
    // back to it. So every earlier edit loses its result. An earlier edit that is final is also
    // removed. One that is not final stays in the queue, because its result is yet to be computed.
    this.#remove(edit, (each, isEarlier) => {
      if (isEarlier) each.item = undefined
      return isEarlier && each.isFinal
    })
  }

  /**
   * Say that a user adds A to a list and then B, and the first edit fails. The value of the second
   * still contains A, although the app was told that A was not written. So the edits that build on
   * a failed one, and are not written yet, fail with it.
   *
   * The exception is a failed edit that `isReapplied`: it had already run a second time, on a newer
   * value. The edits that build on it must then compute their values anew in any case. So they will
   * not write the values that contain A, and need not fail.
   */
  #failed(edit: PendingEdit, error: unknown): void {
    const failed = new Set<PendingEdit | undefined>([edit])
    this.#remove(edit, each => {
      if (!failed.has(each.previous) || edit.isReapplied) return false
      failed.add(each)
      each.failure = followsFailure(error)
      each.onFailure?.()
      return true
    })
  }

  #add(edit: PendingEdit): void {
    const key = edit.mapKey
    this.#queues.set(key, this.#queues.get(key)?.concat(edit) ?? [edit])
  }

  #remove(edit: PendingEdit, removesToo: RemovesToo): void {
    this.#dequeue(edit, removesToo)
    this.show(edit)
  }

  #dequeue(edit: PendingEdit, removesToo: RemovesToo): void {
    const key = edit.mapKey
    const queue = this.#queues.get(key) ?? []
    const at = queue.indexOf(edit)
    const left = queue.filter((each, index) => each !== edit && !removesToo(each, index < at))
    if (left.length > 0) this.#queues.set(key, left)
    else this.#queues.delete(key)
  }
}

/** True while it is not known what the edit writes: it is not final, and no mirror has got it. */
function isUnfinished({ isFinal, arrivedIn }: PendingEdit): boolean {
  return !isFinal && arrivedIn.size === 0
}

/**
 * What one mirror shows of an entry, with `edit` on top. `state` describes the mirror's whole
 * range, and `subject.first` has the rows that a server has rendered, if there are any.
 */
function shownIn(mirror: Mirror, name: string, edit: PendingEdit | undefined): ShownEntry {
  const { state, items, subject } = mirror
  const siblings = (edit?.item ?? items.get(name))?.siblings
  const isLoaded = isLoadedIn(mirror, name)
  const isAbsent = isLoaded && state?.isWhole === true && state.isOrphaned !== true
  const { first } = subject
  const shown = siblings ?? []
  return {
    siblings: shown,
    edit,
    isKnown:
      edit !== undefined || (state?.isKnown === true && (siblings !== undefined || isAbsent)),
    isEditable:
      isLoaded && state !== undefined && (state.isEditable || first?.isEditable(name) === true),
    isOnScreen: isLoaded && (name === '' || hasValue(shown)),
    isKept: state?.from !== 'owners',
    isStale: first?.staleIn(name)
  }
}

export function hasValue(siblings: Siblings): boolean {
  return siblings.some(({ value }) => value !== undefined)
}

/** False for an item beyond the mirror's limit, of which the mirror knows nothing. */
function isLoadedIn(mirror: Mirror, name: string): boolean {
  return mirror.subject.order.isBefore(name, mirror.endCursor(Infinity))
}

function showsEdits({ readers }: Mirror): boolean {
  for (const reader of readers) if (reader.showsEdits) return true
  return false
}

/**
 * The edit that is shown in place of a mirror's item: the last one with a result, unless the mirror
 * has it already.
 */
function overlayOf(mirror: Mirror, queue: readonly PendingEdit[]): PendingEdit | undefined {
  const last = queue.findLast(({ item }) => item !== undefined)
  return last?.arrivedIn.has(mirror) === true ? undefined : last
}

function followsFailure(cause: unknown): StoreError {
  const message =
    'This edit was made to the result of an earlier one, which has failed: see the cause. ' +
    'Nothing was written; make it again.'
  return new StoreError(isStoreError(cause) ? cause.code : 'ERR_ABORTED', message, { cause })
}

/**
 * Hydration: a watched range or key (a *subject*) that begins with the rows that a server has
 * rendered into the page. `mirrors.ts` uses it for a live value that is given such rows. There are
 * then two sources, the rendered rows and this device's stored copy, and either may be the older
 * one. Ben may have renamed a task since Ada's last visit, which only the rendered rows show. And
 * Ada may have deleted a task offline, which only her copy shows.
 *
 * The rendered rows are never stored, and go through three phases:
 *
 * 1. They are shown *alone*, until this device's copy has been read.
 * 2. They are merged with that copy, write by write.
 * 3. They *give way*, usually when the owners have answered. The watch then goes on as any other.
 *
 * `Hydration` does that by rewriting the stream from the running peer to the tab's in-memory copy,
 * the *mirror*. The stream consists of *patches* of changed and removed items. A change may take
 * several patches, and the last of them has a `view`, which is the state of the whole range.
 *
 * A view has a number, its `mark`, which serves as a barrier. After its own writes, the tab sends
 * the peer a new number. The view that comes back with that number as its `mark` includes those
 * writes. So when the mark changes, `Hydration` must assume that the tab has written something.
 *
 * An item's *name* is its id as a string. The *span* is the range of names that the server has
 * read. A `RenderedWrite` is a sibling as a tuple: its dot, request id, time, expiry and bytes.
 * `app/rendered/README.md` has the cases.
 */
import { fromMapKey, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { writerOf, type RequestId } from '../../../dynamo/core/identifiers.ts'
import { covers, withoutDots } from '../../../dynamo/core/versions/causal-context.ts'
import { parseDot } from '../../../dynamo/core/versions/dot.ts'
import { wallTimeMs } from '../../../dynamo/core/versions/hybrid-clock.ts'
import {
  emptyRecord,
  type Seen,
  type SupersededWrite,
  type WholeRecord
} from '../../../dynamo/core/versions/record.ts'
import { textOf, utf8 } from '../../support/text.ts'
import { boundBytes, outdatedRows, spanRead } from '../../api/first-value.ts'
import type { Rendered, RenderedWrite } from '../../api/rendered.ts'
import type { SiblingInfo } from '../../api/requests.ts'
import { checkRequestOptions } from '../../engine/input/options.ts'
import { isProvisional } from '../../sync/outbox/provisional-actor.ts'
import { siblingInfos } from '../../sync/requests/read-results.ts'
import type { WritePlan } from '../../sync/requests/update.ts'
import type { EngineLink } from '../service/engine-link.ts'
import type { RangeState } from '../../sync/watch/patches.ts'
import { noContext } from './edits.ts'
import type { FirstRows, Subject } from './subjects.ts'
import type { ReceivedItem, ReceivedPatch } from './view-item.ts'

/** Rendered rows that are older than this when they reach a peer are from a cached page. */
const freshMs = 60_000
/** So many entries are read at a time, to find out whether an owner lags. */
const readsAtOnce = 32
/** Differs from every real mark, so that the first view merges all names. */
const noMark = -1

const renderedSiblings = new WeakSet<SiblingInfo>()
const mergedRows = new WeakSet<Rendered>()

/**
 * True while these rows may be shown by themselves. That ends once a peer has merged them with its
 * copy, because the user may then have seen newer values.
 */
export function isShownAlone(rendered: Rendered): boolean {
  return !mergedRows.has(rendered) && !outdatedRows.has(rendered)
}

/**
 * Returns those of the `siblings` that come from rendered rows. The running peer may never have
 * received these writes. An edit of them must name them, or it would not supersede them.
 */
export function renderedAmong(siblings: readonly SiblingInfo[]): readonly SupersededWrite[] {
  return siblings
    .filter(sibling => renderedSiblings.has(sibling))
    .map(({ dot, requestId }) => ({ dot: parseDot(dot), request: requestId as RequestId }))
}

/** Takes these siblings out of what a write has seen, so that the write does not supersede them. */
export function leavingOut(
  { seen, hidden = [] }: WritePlan,
  siblings: readonly SiblingInfo[]
): Seen {
  if (siblings.length === 0) return seen
  const isSpared = ({ request }: SupersededWrite): boolean =>
    siblings.some(each => each.requestId === request)
  const dots = siblings.map(({ dot }) => parseDot(dot))
  return {
    context: withoutDots(seen.context, [...dots, ...hidden.filter(isSpared).map(({ dot }) => dot)]),
    writes: seen.writes.filter(each => !isSpared(each))
  }
}

/** `isDataType` says that an edit of the rows can be merged with any older copy. */
export function renderedSubject(
  engineLink: EngineLink,
  plain: Subject,
  rendered: Rendered,
  isDataType: boolean
): Subject {
  const first = new Hydration(engineLink, plain, rendered, isDataType)
  return {
    ...plain,
    first,
    patches: (_, id, limit, signal) =>
      first.merged(plain.patches(engineLink, id, limit, signal), signal)
  }
}

class Hydration implements FirstRows {
  readonly #engineLink: EngineLink
  readonly #plain: Subject
  readonly #rendered: Rendered
  readonly #isDataType: boolean
  readonly #isOld: boolean
  readonly #span: ReturnType<typeof spanRead>
  readonly #renderedWrites: ReadonlyMap<string, readonly RenderedWrite[]>
  /** The device's items within the span, by name. Those beyond it go to the mirror as they are. */
  readonly #deviceItems = new Map<string, ReceivedItem>()
  /**
   * The request ids of this device's writes that were shown while they were unsent. Such a write
   * never counts as stale, even if its time is before the server's read: the rendered rows may lack
   * it only because the server did not have it yet.
   */
  readonly #unsentRequests = new Set<string>()
  /** True once the rendered rows have given way. The patches then pass through unchanged. */
  #hasGivenWay = false

  constructor(engineLink: EngineLink, plain: Subject, rendered: Rendered, isDataType: boolean) {
    this.#engineLink = engineLink
    this.#plain = plain
    this.#rendered = rendered
    this.#isDataType = isDataType
    this.#isOld = this.#nowMs - rendered.readAt > freshMs
    this.#span = spanRead(rendered)
    this.#renderedWrites = new Map(
      rendered.writes.map(([id, writes]) => ['id' in rendered ? '' : toMapKey(utf8(id)), writes])
    )
  }

  get isAlone(): boolean {
    return isShownAlone(this.#rendered)
  }

  get items(): readonly ReceivedItem[] {
    return [...this.#renderedWrites.keys()].flatMap(
      name => this.#mergedItem(name, emptyRecord) ?? []
    )
  }

  get state(): RangeState {
    const next = 'id' in this.#rendered ? undefined : boundBytes(this.#rendered.next)
    const isWhole = next === undefined
    return { from: 'kept', next, isWhole, isKnown: true, isEditable: false, mark: 0 }
  }

  /** True if an edit may build on the item as it is shown, before any owner has confirmed it. */
  isEditable(name: string): boolean {
    return !this.#hasGivenWay && this.#isDataType && this.#isInSpan(name)
  }

  /**
   * Returns a test for the item's siblings that are older than the server's read, or `undefined` if
   * the rendered rows say nothing about the item.
   */
  staleIn(name: string): ((sibling: SiblingInfo) => boolean) | undefined {
    return !this.#hasGivenWay && this.#isInSpan(name) ? this.#isStale : undefined
  }

  /** Passes a watch's patches on, with the rendered rows merged into them until those give way. */
  async *merged(
    patches: AsyncIterable<ReceivedPatch>,
    signal: AbortSignal
  ): AsyncGenerator<ReceivedPatch> {
    // `touched` has the names to merge anew for the next patch. `hasItemsBeyondSpan` is true once
    // the device has items beyond the rendered span.
    const touched = new Set<string>()
    let mark = noMark
    let hasItemsBeyondSpan = false
    try {
      for await (const patch of patches) {
        if (this.#hasGivenWay) {
          yield patch
          continue
        }
        const { view } = patch
        // A first patch replaces all earlier ones, so the merge starts over. A view that is not
        // known yet is treated in the same way.
        const isFirst = patch.isFirst || view?.isKnown === false
        if (isFirst) {
          mark = noMark
          hasItemsBeyondSpan = false
        }
        const beyond = this.#withhold({ ...patch, isFirst }, touched)
        hasItemsBeyondSpan ||= beyond.changed.length > 0
        if (view === undefined) {
          yield beyond
          continue
        }
        const givesWay = await this.#givesWayTo(view, signal)
        // Usually only the changed names are merged again. All names are merged if the rows give
        // way, if the owners have answered, or if the mark has moved. The mark matters when Ada
        // deletes a rendered entry that her device never had: that changes no item of the device's
        // copy, so no patch names the entry.
        const mergesAll = givesWay || view.from === 'owners' || view.mark !== mark
        if (mergesAll) for (const name of this.#names) touched.add(name)
        mark = view.mark
        const names = [...touched]
        touched.clear()
        const items = givesWay
          ? names.map(name => this.#deviceItems.get(name))
          : await this.#mergedItems(names, signal)
        if (signal.aborted) return
        this.#markMerged(givesWay)
        // While only the rendered span is shown, the range ends where the server's read has ended.
        yield {
          isFirst,
          changed: [...items.filter(item => item !== undefined), ...beyond.changed],
          removed: [...names.filter((_, at) => items[at] === undefined), ...beyond.removed],
          view:
            givesWay || hasItemsBeyondSpan
              ? view
              : { ...this.state, isEditable: view.isEditable, mark }
        }
      }
    } catch (error) {
      // After an error the live value begins a new watch. The rendered rows give way now, so that
      // it does not show them again: the user may no longer be allowed to read them.
      if (!signal.aborted) this.#markMerged(true)
      throw error
    }
  }

  /**
   * True if the rendered rows are no longer needed. That is so once an owner has answered, and does
   * not lag behind them.
   *
   * They are also not needed if they are from a cached page (`#isOld`), and the device is offline
   * with a copy of the whole range. A view has no flag for "offline", but `view.isEditable` tells
   * it. That flag is set in two cases: the owners have answered, or the device is offline. For a
   * view that is not from the owners, only the second case is left.
   */
  async #givesWayTo(view: RangeState, signal: AbortSignal): Promise<boolean> {
    return view.from === 'owners'
      ? !(await this.#isOwnerBehind(view, signal))
      : this.#isOld && view.isEditable && view.isWhole
  }

  /**
   * True if the owner that has sent the list lags behind the rendered rows. A list comes from only
   * one owner. Where its items differ from the merged rows, that owner has either missed a write,
   * or has a newer one. A quorum read of those items tells which: the owner lags if the quorum's
   * answer differs from the owner's items too.
   *
   * The rendered rows then stay for the moment. The quorum's answer also reaches the watch, which
   * sends another patch, and this check is made again.
   */
  async #isOwnerBehind({ next }: RangeState, signal: AbortSignal): Promise<boolean> {
    const names = this.#names.filter(
      name => next === undefined || this.#plain.order.isBefore(name, toMapKey(next))
    )
    const merged = await this.#mergedItems(names, signal)
    const differs = (name: string, item: Siblings | undefined): boolean =>
      versionOf(item) !== versionOf(this.#deviceItems.get(name))
    const request = checkRequestOptions(this.#engineLink.options, 'get', { signal })
    const reads = names
      .filter((name, at) => differs(name, merged[at]))
      .slice(0, readsAtOnce)
      .map(name =>
        this.#engineLink.call('get', request, this.#keyOf(name), request).then(
          found => differs(name, found),
          // Without a quorum, the one owner's answer stands.
          () => false
        )
      )
    return (await Promise.all(reads)).includes(true)
  }

  /**
   * Ends the first phase. With `givesWay` it also ends the second, in which the rows are merged.
   */
  #markMerged(givesWay: boolean): void {
    mergedRows.add(this.#rendered)
    this.#hasGivenWay = givesWay
    if (givesWay) this.#deviceItems.clear()
  }

  /** Takes the items within the span out of a patch, and adds their names to `touched`. */
  #withhold(patch: ReceivedPatch, touched: Set<string>): ReceivedPatch {
    if (patch.isFirst) this.#deviceItems.clear()
    for (const item of patch.changed.filter(({ name }) => this.#isInSpan(name))) {
      this.#deviceItems.set(item.name, item)
      touched.add(item.name)
    }
    for (const name of patch.removed) if (this.#deviceItems.delete(name)) touched.add(name)
    return {
      ...patch,
      changed: patch.changed.filter(({ name }) => !this.#isInSpan(name)),
      removed: patch.removed.filter(name => !this.#isInSpan(name))
    }
  }

  async #mergedItems(
    names: readonly string[],
    signal: AbortSignal
  ): Promise<readonly (ReceivedItem | undefined)[]> {
    // If the device's item lacks a rendered write, the device has either never received that write,
    // or has since overwritten or deleted it. A patch cannot tell which, because it has neither the
    // records of deleted items nor the writes that a value has superseded. So the device's full
    // record is read for those names.
    const differing = names.filter(name => this.#lacksRenderedWrite(name))
    const keys = differing.map(name => this.#keyOf(name))
    const found =
      keys.length === 0 ? [] : await this.#engineLink.call('localRecords', { signal }, keys)
    const records = new Map(differing.map((name, at) => [name, found[at]]))
    return names.map(name => this.#mergedItem(name, records.get(name)))
  }

  #lacksRenderedWrite(name: string): boolean {
    const writes = this.#renderedWrites.get(name) ?? []
    const item = this.#deviceItems.get(name)
    return writes.some(([dot]) => !item?.siblings.some(sibling => sibling.dot === dot))
  }

  /**
   * Merges the rendered writes of one entry with the device's. `record` is the device's full
   * record, and is left out if the device's item has all rendered writes.
   */
  #mergedItem(name: string, record: WholeRecord | undefined): ReceivedItem | undefined {
    const writes = this.#renderedWrites.get(name) ?? []
    const item = this.#deviceItems.get(name)
    const onDevice = record ? siblingInfos(record, { ofReplica: () => undefined }) : item?.siblings
    for (const { dot, requestId } of onDevice ?? [])
      if (isProvisional(parseDot(dot))) this.#unsentRequests.add(requestId)
    // `unseen` has the rendered writes that the device has never heard of. Only these are added
    // below. The device knows each other rendered write, and either still has it as a sibling, or
    // has superseded it.
    const unseen = writes.filter(([dot]) => record && !covers(record.context, parseDot(dot)))
    // A sibling of the device survives if it is rendered too, if it is not stale, or if it is
    // *later*. It counts as later if the device has seen all rendered writes, and the sibling is
    // newer than one of them. For example, Ada's edit of a rendered row is later, even if her clock
    // is behind the server's and makes that edit look stale.
    const isLater = ({ hybridTime }: SiblingInfo): boolean =>
      unseen.length === 0 && writes.some(([, , time]) => hybridTime > time)
    const surviving = (onDevice ?? []).filter(
      sibling =>
        isLater(sibling) || !this.#isStale(sibling) || writes.some(([dot]) => dot === sibling.dot)
    )
    // A rendered write that the device has not seen is added, unless it has expired, or the device
    // has the same request under another dot.
    const added = unseen.filter(
      ([, requestId, , expiresAt]) =>
        (expiresAt ?? Infinity) > this.#nowMs && !surviving.some(own => own.requestId === requestId)
    )
    return itemOf(name, item, surviving, added)
  }

  /**
   * True for a stored write from before the server's read. If the rendered rows lack such a write,
   * another write has superseded it.
   */
  readonly #isStale = (sibling: SiblingInfo): boolean =>
    sibling.wallTimeMs < this.#rendered.readAt &&
    !this.#unsentRequests.has(sibling.requestId) &&
    !isProvisional(parseDot(sibling.dot))

  get #names(): readonly string[] {
    return [...new Set([...this.#renderedWrites.keys(), ...this.#deviceItems.keys()])]
  }

  #keyOf(name: string): Uint8Array {
    return fromMapKey(this.#plain.prefix + name)
  }

  /** True if the name lies in the span that the server has rendered. */
  #isInSpan(name: string): boolean {
    return name >= this.#span.from && name < this.#span.to
  }

  get #nowMs(): number {
    return this.#engineLink.clock.wallMs() - this.#engineLink.clockLeadMs
  }
}

/** Builds a merged item from the device's `surviving` siblings and the `added` rendered writes. */
function itemOf(
  name: string,
  deviceItem: ReceivedItem | undefined,
  surviving: readonly SiblingInfo[],
  added: readonly RenderedWrite[]
): ReceivedItem | undefined {
  const values = [...surviving.map(({ value }) => value), ...added.map(([, , , , bytes]) => bytes)]
  const isDeleted = values.every(value => value === undefined || value === null)
  if (isDeleted) return undefined
  return {
    name,
    item: fromMapKey(name),
    bytes: values.reduce((sum, value) => sum + (value?.length ?? 0), 0),
    get context() {
      return deviceItem?.context ?? noContext
    },
    get siblings() {
      const copies = surviving.map(sibling => ({ ...sibling, value: sibling.value?.slice() }))
      return [...added.map(siblingOf), ...copies]
    }
  }
}

type Siblings = Pick<ReceivedItem, 'siblings'>

/**
 * Returns a text that identifies an item's values, by their dots. An item that has only deletes
 * gets the same text as a missing item.
 */
function versionOf(item: Siblings | undefined): string {
  const dots = item?.siblings.flatMap(({ dot, value }) => (value === undefined ? [] : dot)) ?? []
  return dots.toSorted().join()
}

function siblingOf([dot, requestId, hybridTime, expiresAt, bytes]: RenderedWrite): SiblingInfo {
  const value = boundBytes(bytes)
  const sibling = {
    value,
    text: value && textOf(value),
    writer: undefined,
    writerReplica: writerOf(requestId as RequestId),
    wallTimeMs: wallTimeMs(hybridTime),
    hybridTime,
    expiresAt: expiresAt ?? undefined,
    requestId,
    dot
  }
  renderedSiblings.add(sibling)
  return sibling
}

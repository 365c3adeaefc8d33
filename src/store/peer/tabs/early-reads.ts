/**
 * Answers a page's first reads straight from the database, while no tab runs the peer yet. So when
 * Ada opens the app, she sees yesterday's tasks before the peer's code has even loaded.
 *
 * An *early read* shows the stored copies, with the device's unsent writes (its *outbox*) on top.
 * Its result says `from: 'kept'`, which means that no owner was asked. What a running peer would
 * know, such as the members and the keys that it may read, comes from the startup cache
 * (`last-run.ts`).
 *
 * Nothing is written here. A read that cannot be answered gives `undefined`, and the tab then
 * leaves it to the peer.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { grantsList, grantsOverKey } from '../../../dynamo/core/members/grant-lookup.ts'
import { listPrefix } from '../../../dynamo/core/ring/two-part-key.ts'
import { sealContext } from '../../../dynamo/core/versions/context-seal.ts'
import { emptyRecord, type WholeRecord } from '../../../dynamo/core/versions/record.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import {
  keptKey,
  keyOfRow,
  prefixes,
  awaitedKey
} from '../../../dynamo/protocol/machine/storage-layout.ts'
import { clockLeadKey, storedLeadMs } from '../../../dynamo/protocol/membership/clock-lead.ts'
import type { GetResult, RangeEntry, RangeResult } from '../../api/requests.ts'
import { firstIntact, intactRows } from '../../engine/disk/intact-rows.ts'
import type { CheckedRange } from '../../engine/input/options.ts'
import { markedSpans, spanMarksOf } from '../../sync/local/cache-rows.ts'
import type { OwnWrites } from '../../sync/local/overlay.ts'
import {
  itemOf,
  StoredView,
  type StoredLayers,
  type StoredRange,
  type StoredRows
} from '../../sync/local/stored-view.ts'
import type * as Outbox from '../../sync/outbox/stored-overlay.ts'
import { getResult, seenEarly, type Writers } from '../../sync/requests/read-results.ts'
import { textOf } from '../../support/text.ts'
import { patchMax, readerOf, type KeyPatch, type RangePatch } from '../../sync/watch/patches.ts'
import type { LastRun } from './last-run.ts'

/**
 * The most items that an early read gives to a watch. The real watch begins only after the early
 * read, so a longer list is cut off here, and the peer brings the rest.
 */
const earlyItemsMax = 20_000

export interface EarlyDependencies {
  readonly rows: StoredRows
  readonly clock: Clock
  /** Fetches the code that reads the outbox. A page whose outbox is empty draws without it. */
  readonly loadOutbox: () => Promise<Pick<typeof Outbox, 'storedOverlay'>>
}

const noWrites: OwnWrites = {
  onTop: (_key, confirmed) => confirmed,
  has: () => false,
  keys: () => []
}

/** A read gives `undefined` if this device does not know the answer, or may not read the key. */
export class EarlyReads {
  readonly run: LastRun
  readonly #rows: StoredRows
  readonly #clock: Clock
  readonly #loadOutbox: EarlyDependencies['loadOutbox']
  readonly #viewOf: (layers: StoredLayers) => StoredView
  readonly #writers: Writers = {
    ofReplica: replica => this.run.stateCopy.members.find(({ replicaId }) => replicaId === replica)
  }
  /**
   * The outbox's writes, and the row that says how far this device's clock is ahead of the
   * servers'. Both are read once.
   */
  #layers: Promise<readonly [own: OwnWrites, leadRow: Uint8Array | undefined]> | undefined

  /** `viewOf` is for a first visit, which has no database to read from (`first-visit.ts`). */
  constructor(
    { rows, clock, loadOutbox }: EarlyDependencies,
    run: LastRun,
    viewOf = (layers: StoredLayers): StoredView => new StoredView(layers)
  ) {
    this.#viewOf = viewOf
    this.#loadOutbox = loadOutbox
    this.#rows = rows
    this.#clock = clock
    this.run = run
  }

  async get(key: Uint8Array): Promise<GetResult | undefined> {
    if (!this.#mayRead(key)) return undefined
    const view = await this.#view(() => undefined)
    const confirmed = await view.confirmed(key).catch(() => undefined)
    const record = view.shown(key, confirmed?.record ?? emptyRecord)
    const isUnknown =
      record.siblings.length === 0 && (confirmed === undefined || (await this.#isNewcomer()))
    return isUnknown ? undefined : this.#result(key, record)
  }

  async range(range: CheckedRange): Promise<RangeResult | undefined> {
    const found = await this.#range(range)
    if (found === undefined) return undefined
    const { items, next, isWhole } = found
    return {
      entries: items.map(item => this.#entry(item)),
      next,
      isWhole,
      from: 'kept',
      replied: [],
      r: 0,
      n: 0
    }
  }

  /** A key that is not known has an empty record. */
  async records(keys: readonly Uint8Array[]): Promise<WholeRecord[] | undefined> {
    if (!keys.every(key => this.#mayRead(key))) return undefined
    const view = await this.#view(() => undefined)
    return Promise.all(
      keys.map(async key => view.shown(key, (await view.confirmed(key))?.record ?? emptyRecord))
    )
  }

  /** What a watch of the key shows first. */
  async keyPatches(key: Uint8Array): Promise<Iterable<KeyPatch> | undefined> {
    const found = await this.get(key)
    return found && [{ ...found, key: key.slice(), ...earlyState }]
  }

  /** What a watch of the range shows first. */
  async rangePatches(range: CheckedRange): Promise<Iterable<RangePatch> | undefined> {
    const found = await this.#range({ ...range, limit: Math.min(range.limit, earlyItemsMax) })
    if (found?.items.length === 0 && (await this.#isNewcomer())) return undefined
    return found && this.#patches(found)
  }

  /**
   * True for a full replica that waits for its group's data, or that is empty, has met nobody, and
   * has not created its group. A key that is missing on such a device may well exist in the group.
   * So the read is left to the peer (`firstContact` in `../service/start.ts`).
   */
  async #isNewcomer(): Promise<boolean> {
    const { fullReplica, stateCopy } = this.run
    if (fullReplica?.isNewcomer === true) return true
    if (fullReplica === undefined || fullReplica.isFounder || stateCopy.members.length > 1)
      return false
    for await (const _row of this.#rows.scan({ prefix: prefixes.row, limit: 1 })) return false
    return true
  }

  #mayRead(key: Uint8Array): boolean {
    return grantsOverKey(this.run.grants, key).some(({ read }) => read)
  }

  *#patches({ items, next, isWhole }: StoredRange): Generator<RangePatch> {
    for (let start = 0; start === 0 || start < items.length; start += patchMax.items) {
      const changed = items
        .slice(start, start + patchMax.items)
        .map(({ key, record }) => ({ name: toMapKey(itemOf(key)), record }))
      // `true` is `isEarly`: the tab makes these items' contexts with `seenEarly`, as in `#result`.
      const reader = readerOf(changed, this.#writers, this.run.seal, true)
      const view =
        start + changed.length < items.length
          ? undefined
          : ({ from: 'kept', isWhole, next, ...earlyState } as const)
      yield { isFirst: start === 0, changed, removed: [], view, reader }
    }
  }

  async #range(range: CheckedRange): Promise<StoredRange | undefined> {
    if (!grantsList(this.run.grants, listPrefix(range.list))) return undefined
    const damaged: Uint8Array[] = []
    const view = await this.#view(row => damaged.push(row))
    // A *span mark* is a cache row which says that an interval of the list is cached completely.
    const marks: string[] = []
    for await (const { key } of intactRows(
      this.#rows,
      { prefix: keptKey(listPrefix(spanMarksOf(range.list))) },
      () => undefined
    ))
      marks.push(toMapKey(keyOfRow(key)))
    // The result is not whole if a row is damaged, or while the group's first download is
    // unfinished, which the row `awaitedKey` says. The span marks alone would not do. Say that Ben
    // has joined a group while nobody was online: his empty lists were marked as complete then,
    // before the download began.
    const [found, unfinishedSync] = await Promise.all([
      view.range(range, { spans: markedSpans(toMapKey(range.list), marks) }),
      firstIntact(this.#rows, [awaitedKey])
    ])
    if (found === undefined || (damaged.length === 0 && unfinishedSync === undefined)) return found
    return found.items.length === 0 ? undefined : { ...found, isWhole: false }
  }

  async #view(damaged: (row: Uint8Array) => void): Promise<StoredView> {
    this.#layers ??= Promise.all([this.#ownWrites(), firstIntact(this.#rows, [clockLeadKey])])
    const [own, leadRow] = await this.#layers
    const lead = storedLeadMs(leadRow)
    return this.#viewOf({
      rows: this.#rows,
      isFullReplica: () => this.run.fullReplica !== undefined,
      unwritten: new Map(),
      clock: this.#clock,
      leadMs: () => lead,
      own,
      damaged
    })
  }

  async #ownWrites(): Promise<OwnWrites> {
    for await (const _row of this.#rows.scan({ prefix: prefixes.outbox, limit: 1 }))
      return (await this.#loadOutbox()).storedOverlay(
        this.#rows,
        this.#clock.wallMs(),
        this.run.tombstoneGraceMs
      )
    return noWrites
  }

  #entry({ key, record }: StoredRange['items'][number]): RangeEntry {
    const item = itemOf(key).slice()
    return Object.assign(this.#result(key, record), { key, item, itemText: textOf(item) })
  }

  /**
   * Builds the result of a key, with the context that tells a later put which versions its caller
   * has seen. `seenEarly` takes those versions from the stored record alone, since there is no peer
   * to ask.
   */
  #result(key: Uint8Array, record: WholeRecord): GetResult {
    return getResult({ record, from: 'kept', replied: [], r: 0, n: 0 }, this.#writers, () =>
      sealContext(this.run.seal, key, seenEarly(record))
    )
  }
}

/**
 * The state of a watch's early result. It may be shown, but not edited, because newer values may be
 * about to arrive.
 *
 * After its writes, a tab sends the peer a numbered *mark*, counting from 1. The watch echoes that
 * number once its result includes those writes. So `mark: 0` says that this result confirms none of
 * the tab's writes.
 */
const earlyState = { isKnown: true, isEditable: false, mark: 0 } as const

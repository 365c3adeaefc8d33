/**
 * Implements `groups.history`: who has changed an entry, when, and from what to what.
 *
 * `keep(collection)` returns a wrapper of the collection. Each write through the wrapper also
 * stores a signed *record* of its change (`recorder.ts`). The wrapper's `history` reads those
 * records as *lines*, lists the deleted entries as the *bin* (`queries.ts`), undoes a change
 * (`restore.ts`), and erases the past (`erase.ts`).
 *
 * This file uses no API of a browser, so the simulator runs it too.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import { rangeLimitMax } from '../../dynamo/core/limits.ts'
import type { DataTypeCollection } from '../../store/api/collections.ts'
import type {
  CollectionWithHistory,
  GroupHistoryCalls,
  KeepHistoryOptions,
  LinesOptions,
  LiveLines,
  LiveUnconfirmed,
  SignedHistory
} from '../api/history.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { UpdateOptions } from '../../store/api/requests.ts'
import { checkedId } from '../../store/peer/collections/collection-reads.ts'
import { eventTag, type WriteCause } from '../../store/support/event-tag.ts'
import { peerHistories, recordListOf, type OpenRecord } from '../../store/support/history-lists.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { liveAnswer } from './live-answer.ts'
import { readBin } from './bin.ts'
import { Erasure, type NamelessEntry } from './erase.ts'
import { hiddenDeletes } from './hidden-deletes.ts'
import { readBinLines, readLines, readUnconfirmed } from './queries.ts'
import { inGroups, Reader } from './reader.ts'
import { RecordWriter, type WriterDependencies } from './record-writer.ts'
import { RecordedList, type RecordSource } from './recorded-list.ts'
import { Recorder } from './recorder.ts'
import { restore, type RecordedWrite } from './restore.ts'
import { notWhole } from './stored-items.ts'

/** The history of one peer. */
interface PeerHistory {
  readonly reader: Reader
  /** Returns the list's recorder, and starts it if the list had none. */
  recorderOf(list: RecordedList): Recorder
  flush(): Promise<unknown>
}

/** A forgotten recorder loses nothing, since its events are on the disk. */
const recordersMax = 1024
const binPageMax = 1000
/** Reads that are answered from memory all run in one task. */
const erasuresAtOnceMax = 6
const yearMs = 365 * 86_400_000
const keepMsMax = 100 * yearMs
const unknownLines = { lines: [], isKnown: false, error: undefined }
const unknownFields = { fields: [], isKnown: false, error: undefined }

export class GroupHistory implements GroupHistoryCalls {
  readonly #peers = new WeakMap<Peer, PeerHistory>()
  /** The original collection behind each wrapper, so that `keep(keep(items))` records once. */
  readonly #plainOf = new WeakMap<object, object>()
  /** The names of the collections that this page has kept, with any peer. */
  readonly #keptNames = new Set<string>()
  /** The peers that have not stopped, each with the origin of its group. */
  readonly #running = new Map<Peer, string>()

  /** The platform calls this for each peer of a group, before the app gets that peer. */
  started(peer: Peer, dependencies: WriterDependencies): void {
    const reader = new Reader(dependencies.signing)
    const writer = new RecordWriter(reader, dependencies)
    const recorders = new Map<string, Recorder>()
    const recorderOf = (list: RecordedList): Recorder => {
      const known = recorders.get(list.name)
      if (known !== undefined) return known
      const recorder = new Recorder(list, writer, dependencies)
      const [oldest = ''] = recorders.set(list.name, recorder).keys()
      if (recorders.size > recordersMax) recorders.delete(oldest)
      // An earlier page may have closed between a write and its record.
      void recorder.record()
      return recorder
    }
    const flush = (): Promise<unknown> =>
      Promise.all(Array.from(recorders.values(), recorder => recorder.flush()))
    this.#peers.set(peer, { reader, recorderOf, flush })
    this.#running.set(peer, dependencies.signing.origin)
    peerHistories.set(peer, {
      openers: openersOf(peer),
      signing: { keptNames: this.#keptNames, flush: () => this.#flushGroup(peer) }
    })
    peer.stopped().subscribe(reason => {
      if (reason === undefined) return
      this.#running.delete(peer)
      for (const recorder of recorders.values()) recorder.stop()
    })
  }

  /**
   * `acceptEdits` writes through a peer of its own, and only the app's peer keeps the lists. So the
   * group's other peers flush too. Their events are on the disk, so no call waits for them.
   */
  #flushGroup(peer: Peer): Promise<void> {
    const own = this.#running.get(peer)
    for (const [other, origin] of this.#running)
      if (other !== peer && origin === own) void this.flush(other)
    return this.flush(peer)
  }

  /** Stores the records of the typing that has not paused yet. It never rejects. */
  async flush(peer: Peer): Promise<void> {
    await this.#peers.get(peer)?.flush()
  }

  /** The implementation takes all values as `unknown`. The cast gives callers their value type. */
  readonly keep = ((collection: DataTypeCollection<unknown>, options?: KeepHistoryOptions) =>
    this.#keep(collection, options)) as GroupHistoryCalls['keep']

  #keep(
    collection: DataTypeCollection<unknown>,
    options: KeepHistoryOptions | undefined
  ): CollectionWithHistory<unknown> {
    const reader = new OptionReader('history options', options, ['keepMs'])
    const keepMs =
      reader.get('keepMs') === Infinity ? Infinity : reader.integer('keepMs', yearMs, 1, keepMsMax)
    reader.finish()
    const plain = (this.#plainOf.get(collection) ?? collection) as DataTypeCollection<unknown>
    const list = new RecordedList(plain, keepMs)
    const collectionName = list.name.replace(/:.*/s, '')
    this.#keptNames.add(collectionName)
    // The garbage collection of files must decrypt the records, to keep the photos that only they name.
    openersOf(list.peer).set(collectionName, list.openRecord)
    this.#peers.get(list.peer)?.recorderOf(list)
    const recorder = (): Recorder => this.#historyOf(list).recorderOf(list)
    const tagOf = (cause?: Omit<WriteCause, 'at'>): string => {
      this.#historyOf(list)
      return JSON.stringify({ at: list.nowMs, ...cause })
    }
    const record = (): Promise<void> => recorder().record(list)
    const recorded: RecordedWrite = async (given, write, cause) => {
      // Options that are no object reach the collection as they are, which refuses them.
      const isUsable = given === undefined || (typeof given === 'object' && given !== null)
      return write(isUsable ? { ...given, [eventTag]: tagOf(cause) } : given).finally(record)
    }
    const update = (id: string, change: () => unknown, given?: UpdateOptions) =>
      recorded(given, tagged => plain.update(id, change, tagged))
    list.admitToBatches(update, { tagOf, record })
    const kept: CollectionWithHistory<unknown> = {
      ...plain,
      history: this.#callsOf(list, recorder, recorded),
      in: scope => this.#keep(plain.in(scope), { keepMs }),
      put: (id, value, given) => recorded(given, tagged => plain.put(id, value, tagged)),
      update: update as DataTypeCollection<unknown>['update'],
      delete: (id, given) => recorded(given, tagged => plain.delete(id, tagged)),
      clear: async given => {
        const result = await recorded(given, tagged => plain.clear(tagged))
        const scopes = (given?.groups ?? []).map(name => new RecordedList(plain.in(name), keepMs))
        await Promise.all(scopes.map(each => this.#historyOf(each).recorderOf(each).record(each)))
        return result
      }
    }
    this.#plainOf.set(kept, plain)
    return kept
  }

  /**
   * Returns the peer's reader and recorder, and throws for a peer that was not passed to `started`.
   * `keep` itself does not call this, so it works with such a peer, and only a write or a query
   * fails. That is because the app's function `needed`, which lists the files in use, may call
   * `keep` on a copy of a group just to read its entries.
   */
  #historyOf({ peer }: RecordedList): PeerHistory {
    const history = this.#peers.get(peer)
    if (history !== undefined) return history
    throw new StoreError(
      'ERR_OPTIONS',
      'A history needs a peer that open() of the same groups has returned, whose person signs it.'
    )
  }

  #callsOf(
    list: RecordedList,
    recorder: () => Recorder,
    recorded: RecordedWrite
  ): SignedHistory<unknown> {
    const reader = (): Reader => this.#historyOf(list).reader
    const unconfirmed = async (id: string) =>
      readUnconfirmed(reader(), recorder(), list, checkedId(id))
    return {
      lines: async options => {
        const query = checkedQuery(options, ['entry', 'limit'])
        await recorder().flush()
        return (await readLines(reader(), list, query)).result
      },
      live: options => {
        const query = checkedQuery(options, ['entry', 'limit'])
        const ask = async () => readLines(reader(), list, query)
        return liveAnswer(list, unknownLines as LiveLines, ask, lines => ({ lines }))
      },
      bin: async options => {
        const { limit } = checkedQuery(options, ['limit'])
        await recorder().record()
        return (await readBinLines(reader(), list, limit)).result
      },
      liveBin: options => {
        const { limit } = checkedQuery(options, ['limit'])
        const ask = async () => readBinLines(reader(), list, limit)
        return liveAnswer(list, unknownLines as LiveLines, ask, lines => ({ lines }))
      },
      restore: async line => restore(reader(), list, line, recorded),
      erase: async id => {
        const entry = checkedId(id)
        const erasure = new Erasure(reader(), list)
        await this.#erasing(list, erasure, source => erasure.erase(source, entry))
        erasure.mustBeComplete()
      },
      emptyBin: async (only?: unknown) => {
        // There is no undo, so `emptyBin('milk')` must not erase the rest of the bin.
        if (only !== undefined)
          throw new StoreError(
            'ERR_OPTIONS',
            'emptyBin takes no argument, since it erases the whole bin. For one entry, call erase(id).'
          )
        await this.#emptyBin(list)
      },
      unconfirmed: async id => (await unconfirmed(id)).result,
      liveUnconfirmed: id =>
        liveAnswer(
          list,
          unknownFields as LiveUnconfirmed,
          () => unconfirmed(id),
          fields => ({ fields })
        )
    }
  }

  async #erasing<Result>(
    list: RecordedList,
    erasure: Erasure,
    work: (source: RecordSource) => Promise<Result>
  ): Promise<Result> {
    const history = this.#historyOf(list)
    // An event that is still on the disk would become a record after the erasure.
    await history.flush()
    await history.recorderOf(list).mustHaveFlushed()
    const result = await work(list.forErasure())
    await erasure.commit()
    return result
  }

  async #emptyBin(list: RecordedList): Promise<void> {
    const { reader } = this.#historyOf(list)
    const first = await list.range(recordListOf(list.name, 'bin'), { limit: 1 })
    if (!first.isWhole) throw notWhole()
    const erasure = new Erasure(reader, list)
    const slice = list.newTimeSlice()
    const eraseAll = async (
      source: RecordSource,
      entries: Iterable<string> | AsyncIterable<string | NamelessEntry>
    ): Promise<void> => {
      for await (const group of inGroups(entries, erasuresAtOnceMax)) {
        await slice.pauseIfOver()
        await Promise.all(
          group.map(entry =>
            typeof entry === 'string'
              ? erasure.erase(source, entry)
              : erasure.eraseNameless(source, entry)
          )
        )
      }
    }
    const erasePage = async (source: RecordSource): Promise<number> => {
      const { deletes } = await readBin(reader, list, binPageMax, source)
      await eraseAll(
        source,
        deletes.map(({ body }) => body.entry)
      )
      return deletes.length
    }
    while ((await this.#erasing(list, erasure, erasePage)) === binPageMax);
    await this.#erasing(list, erasure, source =>
      eraseAll(source, hiddenDeletes(reader, source, slice))
    )
    erasure.mustBeComplete()
  }
}

function openersOf(peer: Peer): Map<string, OpenRecord> {
  const known = peerHistories.get(peer) ?? { openers: new Map<string, OpenRecord>() }
  peerHistories.set(peer, known)
  return known.openers
}

function checkedQuery(
  options: LinesOptions | undefined,
  names: readonly (keyof LinesOptions)[]
): { readonly entry: string | undefined; readonly limit: number } {
  const reader = new OptionReader('history options', options, names)
  const limit = reader.integer('limit', 100, 1, rangeLimitMax)
  reader.finish()
  return { entry: options?.entry === undefined ? undefined : checkedId(options.entry), limit }
}

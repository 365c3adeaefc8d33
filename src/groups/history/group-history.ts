/**
 * Implements `groups.history`: who has changed an entry, when, and from what to what.
 *
 * `keep(collection)` returns a wrapper of the collection. Each write through the wrapper also
 * stores a signed *record* of its change (`recorder.ts`). The wrapper's `history` reads those
 * records as *lines*, lists the deleted entries as the *bin* (`queries.ts`), and undoes a change
 * (`restore.ts`).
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
import { recordOpeners, type OpenRecord } from '../../store/support/history-lists.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { liveAnswer } from './live-answer.ts'
import { readBin, readLines, readUnconfirmed, type PeerHistory } from './queries.ts'
import { Reader } from './reader.ts'
import { clearWithRecords } from './recorded-clear.ts'
import { RecordedList } from './recorded-list.ts'
import { Recorder, type RecorderDependencies } from './recorder.ts'
import { restore } from './restore.ts'

const yearMs = 365 * 86_400_000
const keepMsMax = 100 * yearMs
const unknownLines = { lines: [], isKnown: false, error: undefined }
const unknownFields = { fields: [], isKnown: false, error: undefined }

export class GroupHistory implements GroupHistoryCalls {
  readonly #peers = new WeakMap<Peer, PeerHistory>()
  /** The original collection behind each wrapper, so that `keep(keep(items))` records once. */
  readonly #plainOf = new WeakMap<object, object>()

  /** The platform calls this for each peer of a group, before the app gets that peer. */
  started(peer: Peer, dependencies: RecorderDependencies): void {
    const reader = new Reader(dependencies.signing)
    this.#peers.set(peer, { reader, recorder: new Recorder(peer, dependencies) })
  }

  /** Stores the records of the typing that has not paused yet. It never rejects. */
  async flush(peer: Peer): Promise<void> {
    await this.#peers.get(peer)?.recorder.flush()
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
    shareDecryption(list)
    const write = async <Result>(
      call: (observed: DataTypeCollection<unknown>) => Promise<Result>
    ): Promise<Result> =>
      this.#historyOf(list).recorder.record(list, observe => call(list.observed(observe)))
    const update = (id: string, change: () => unknown, given?: UpdateOptions) =>
      write(observed => observed.update(id, change, given))
    list.admitToBatches(update, (id, outcome) =>
      this.#historyOf(list).recorder.recordPart(list, id, outcome)
    )
    const kept: CollectionWithHistory<unknown> = {
      ...plain,
      history: this.#callsOf(list),
      in: scope => this.#keep(plain.in(scope), { keepMs }),
      put: (id, value, given) => write(observed => observed.put(id, value, given)),
      update: update as DataTypeCollection<unknown>['update'],
      delete: (id, given) => write(observed => observed.delete(id, given)),
      clear: async given => clearWithRecords(this.#historyOf(list).recorder, list, given)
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

  #callsOf(list: RecordedList): SignedHistory<unknown> {
    const history = (): PeerHistory => this.#historyOf(list)
    return {
      lines: async options => {
        const query = checkedQuery(options, ['entry', 'limit'])
        await history().recorder.flush()
        return (await readLines(history(), list, query)).result
      },
      live: options => {
        const query = checkedQuery(options, ['entry', 'limit'])
        const ask = async () => readLines(history(), list, query)
        return liveAnswer(list, unknownLines as LiveLines, ask, lines => ({ lines }))
      },
      bin: async options =>
        (await readBin(history(), list, checkedQuery(options, ['limit']).limit)).result,
      liveBin: options => {
        const { limit } = checkedQuery(options, ['limit'])
        const ask = async () => readBin(history(), list, limit)
        return liveAnswer(list, unknownLines as LiveLines, ask, lines => ({ lines }))
      },
      restore: async line => restore(history(), list, line),
      unconfirmed: async id => (await readUnconfirmed(history(), list, checkedId(id))).result,
      liveUnconfirmed: id => {
        const ask = async () => readUnconfirmed(history(), list, checkedId(id))
        return liveAnswer(list, unknownFields as LiveUnconfirmed, ask, fields => ({ fields }))
      }
    }
  }
}

/**
 * Lets the garbage collection of files decrypt this collection's records, so that it keeps the
 * photos which only a record still refers to (`../files/stored-references.ts`).
 */
function shareDecryption(list: RecordedList): void {
  const collectionName = list.name.replace(/:.*/s, '')
  const openers = recordOpeners.get(list.peer) ?? new Map<string, OpenRecord>()
  recordOpeners.set(list.peer, openers.set(collectionName, list.openRecord))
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

/**
 * Starts and ends the running indexes of one identity (`identity.ts`), which are its *family*.
 *
 * Closed functions need just one. But `field => entry => entry[field]` makes any number of open
 * functions with one source, and each of those objects gets an index of its own. It is stored in a
 * numbered *slot*, whose rows an earlier function may have left, so it checks them all
 * (`StoredIndex.distrust`).
 */
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import type { DeviceIndexes } from '../device-indexes.ts'
import type { Indexer } from '../entry-rows.ts'
import { RunningIndex } from '../running-index.ts'
import type { IndexedEntry } from '../types.ts'

/** Further indexes are in memory, and only while they are in use. */
const slotsMax = 8

const numbers = new WeakMap<object, number>()
let lastNumber = 0

/** A text that is equal for the same function objects, and keeps none of them alive. */
export function memberKeyOf(openFunctions: readonly object[]): string {
  for (const each of openFunctions) if (!numbers.has(each)) numbers.set(each, ++lastNumber)
  return openFunctions.map(each => numbers.get(each)).join()
}

interface Member<Value> {
  readonly running: RunningIndex<Value>
  readonly slot: number | undefined
  /** The live values and calls that read it now. */
  users: number
}

export interface FamilySource {
  readonly list: string
  readonly identity: string
  readonly isEncrypted: boolean
  readonly isOpen: boolean
}

export class IndexFamily<Value> {
  /** Each is called with every entry that an index of the family reads. */
  readonly observers = new Set<(value: Value, entry: IndexedEntry<Value>) => void>()
  readonly device: () => DeviceIndexes
  readonly source: FamilySource
  /** The least recently used comes first. */
  readonly #members = new Map<string, Member<Value>>()
  /** The keys of the members that were ended. One that is here and runs again has come back. */
  readonly #ended = new RecentMap<string, true>(64)

  constructor(device: () => DeviceIndexes, source: FamilySource) {
    this.device = device
    this.source = source
  }

  /** Returns the index of these functions, which keeps running at least until the signal aborts. */
  use(key: string, index: Indexer<Value>, signal: AbortSignal): RunningIndex<Value> {
    const member = this.#members.get(key) ?? this.#start(index)
    this.#members.delete(key)
    this.#members.set(key, member)
    member.users++
    signal.addEventListener('abort', () => {
      if (--member.users === 0 && member.slot === undefined) void this.#end(key, member)
    })
    return member.running
  }

  /**
   * An inline function is used once, so a newcomer takes the slot of an idle member. A function that
   * has come back after that is one that the app keeps, and it gives way only if no slot is free.
   */
  #start(index: Indexer<Value>): Member<Value> {
    const members = [...this.#members]
    const free = Array.from({ length: slotsMax }, (_, slot) => slot).find(slot =>
      members.every(([, member]) => member.slot !== slot)
    )
    const idle = members.filter(([, { users }]) => users === 0)
    const leaving =
      idle.find(([key]) => !this.#ended.get(key)) ?? (free === undefined ? idle[0] : undefined)
    const slot = leaving?.[1].slot ?? free
    const vacated = leaving && this.#end(...leaving)
    const { list, identity, isEncrypted, isOpen } = this.source
    // The keys of an encrypted collection must not reach the disk as plain text.
    const place = isEncrypted || slot === undefined ? undefined : `${identity}${slot}`
    const running = new RunningIndex(this.device(), { list, place, isOpen, index, vacated })
    return { running, slot, users: 0 }
  }

  #end(key: string, { running }: Member<Value>): Promise<void> {
    this.#members.delete(key)
    this.#ended.set(key, true)
    return running.end()
  }
}

/**
 * Makes the history *records* of one list from its *change events*.
 *
 * A write of a collection with a history leaves an event in its own commit
 * (`store/sync/outbox/change-events.ts`). Signing is asynchronous, and needs the collection's type,
 * so a page does it afterwards: after each write, and when it first keeps the list. That finds the
 * events of a page that has crashed, too.
 *
 * Typing is debounced. Ada types "oat " before "milk", which is four writes, and one *burst*. Their
 * events stay on the disk until she pauses, and then become one record, from "milk" to "oat milk".
 */
import { isStoreError } from '../../dynamo/core/errors.ts'
import type { ChangeEvent } from '../../store/peer/service/settle-events.ts'
import { isKeystroke } from '../../store/support/difference.ts'
import { Mutex } from '../../store/support/mutex.ts'
import { isSameValue } from '../../store/support/same-value.ts'
import { unrecordedOf, type Unrecorded } from './changes.ts'
import type { RecordWriter, WriterDependencies } from './record-writer.ts'
import { sequenceMax, type Change } from './record.ts'
import type { RecordedList } from './recorded-list.ts'

const typingPauseMs = 2000
/** A burst begins only with a change of so few characters. A longer one is recorded at once. */
const keystrokeLengthMax = 4
/** The events of a burst each have two whole values, and take space until the burst ends. */
const burstMax = { events: 1000, bytes: 16 * 2 ** 20 } as const
/** A person types into one entry at a time. Many such changes at once are a batch. */
const burstsMax = 16
/** The events of a large batch are written together, so that the writer can sort their records. */
const takenBytesMax = 4 * 2 ** 20

/** Keystrokes in one field of one entry, with no pause between them. */
interface Burst extends Unrecorded {
  readonly change: Change
  readonly bytes: number
}

export class Recorder {
  readonly #writer: RecordWriter
  readonly #dependencies: WriterDependencies
  readonly #mutex = new Mutex()
  /** By the ids of their entries. */
  readonly #bursts = new Map<string, Burst>()
  /** The list as the app has last written it. Its type decodes the events. */
  #list: RecordedList
  /** The id of the last event that was read, while bursts hold earlier ones. */
  #cursor: string | undefined
  /** A run that has not begun yet, and so serves all writes so far. */
  #nextRun: Promise<void> | undefined
  #cancelTimer: (() => void) | undefined
  #sequence = 0
  /** All runs fail alike on a full disk, so only the first failure in a row is logged. */
  #failure: { readonly error: unknown } | undefined

  constructor(list: RecordedList, writer: RecordWriter, dependencies: WriterDependencies) {
    this.#list = list
    this.#writer = writer
    this.#dependencies = dependencies
  }

  /** Stores the records of all writes so far, except for typing that goes on. It never rejects. */
  record(list = this.#list): Promise<void> {
    this.#list = list
    return (this.#nextRun ??= this.#mutex.run(() => {
      this.#nextRun = undefined
      return this.#run(false)
    }))
  }

  /** Like `record`, but ends all bursts. */
  flush(): Promise<void> {
    return this.#mutex.run(() => this.#run(true))
  }

  /** Rejects if the last run has left events without their records. */
  async mustHaveFlushed(): Promise<void> {
    await this.#mutex.settled()
    if (this.#failure !== undefined) throw this.#failure.error
  }

  /** The change that the user is typing into an entry. */
  typing(entry: string): Change | undefined {
    return this.#bursts.get(entry)?.change
  }

  stop(): void {
    this.#cancelTimer?.()
  }

  async #run(endsBursts: boolean): Promise<void> {
    const { environment, warn } = this.#dependencies
    const list = this.#list
    this.stop()
    try {
      for (let hasMore = true; hasMore;) {
        const { due, isLast } = await this.#takeEvents(list)
        hasMore = !isLast
        if (isLast) due.push(...this.#endBursts(endsBursts ? Infinity : list.nowMs))
        if (await this.#writer.write(list, due)) continue
        // Another tab has recorded some of these events, so those that are left are read anew.
        this.#forgetEvents()
        hasMore = true
      }
      this.#failure = undefined
    } catch (error) {
      // The events stay on the disk, for the next write or the next visit.
      this.#forgetEvents()
      const hasStopped = isStoreError(error) && error.code === 'ERR_CLOSED'
      if (!this.#failure && !hasStopped) warn('a record of the history is not written yet', error)
      this.#failure = { error }
    }
    if (this.#bursts.size === 0) this.#cursor = undefined
    else this.#cancelTimer = environment.schedule(typingPauseMs, () => void this.flush())
  }

  /** Reads the next events, and returns what is due for its record. */
  async #takeEvents(list: RecordedList): Promise<{ due: Unrecorded[]; isLast: boolean }> {
    const due: Unrecorded[] = []
    const slice = list.newTimeSlice()
    for (let bytes = 0; bytes < takenBytesMax;) {
      const page = await list.readEvents(this.#cursor)
      this.#cursor = page.events.at(-1)?.id ?? this.#cursor
      for (const event of page.events) {
        await slice.pauseIfOver()
        due.push(...this.#take(list, event))
      }
      if (!page.hasMore) return { due, isLast: true }
      bytes += page.bytes
    }
    return { due, isLast: false }
  }

  #forgetEvents(): void {
    this.#bursts.clear()
    this.#cursor = undefined
  }

  /** Returns what is due for its record after this event. A keystroke is not. */
  #take(list: RecordedList, event: ChangeEvent): readonly Unrecorded[] {
    this.#sequence = (this.#sequence + 1) % sequenceMax
    const next = unrecordedOf(list, event, this.#sequence)
    const { entry, change } = next
    const burst = this.#bursts.get(entry)
    if (change === undefined && !next.shortensLife) return [next]
    const bytes = 2 * (event.after?.[0]?.value?.length ?? 0)
    if (burst !== undefined && change !== undefined && continuesBurst(burst, next, change)) {
      this.#bursts.set(entry, {
        ...next,
        eventIds: [...burst.eventIds, event.id],
        change: { ...change, before: burst.change.before },
        bytes: burst.bytes + bytes
      })
      return []
    }
    const ended = burst === undefined ? [] : [burst]
    this.#bursts.delete(entry)
    if (change === undefined || this.#bursts.size >= burstsMax || !beginsBurst(next, change))
      return [...ended, next]
    this.#bursts.set(entry, { ...next, change, bytes })
    return ended
  }

  #endBursts(nowMs: number): readonly Burst[] {
    const ended = [...this.#bursts.values()].filter(({ change }) => hasPaused(change, nowMs))
    for (const { entry } of ended) this.#bursts.delete(entry)
    return ended
  }
}

const hasPaused = ({ at }: Change, nowMs: number): boolean => nowMs - at >= typingPauseMs

function isTyping({ shortensLife }: Unrecorded, change: Change): boolean {
  return change.type === 'edited' && !change.isAccepted && !shortensLife && isKeystroke(change)
}

function beginsBurst(next: Unrecorded, change: Change): boolean {
  const lengthOf = (value: unknown): number => JSON.stringify(value).length
  return (
    isTyping(next, change) &&
    Math.abs(lengthOf(change.after) - lengthOf(change.before)) <= keystrokeLengthMax
  )
}

function continuesBurst(burst: Burst, next: Unrecorded, change: Change): boolean {
  if (burst.eventIds.length >= burstMax.events || burst.bytes >= burstMax.bytes) return false
  // Ada changes "unpaid" to "paid", and back. That looks like typing, but one record for both edits
  // would hide the payment. So a return to the first value ends the burst.
  if (hasPaused(burst.change, change.at) || isSameValue(burst.change.before, change.after))
    return false
  return isTyping(next, change) && isSameValue(burst.change.after, change.before)
}

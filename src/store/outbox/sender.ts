/**
 * Sends the entries of the outbox as ordinary puts, and asks after those that may not be safe.
 *
 * Each key has one request under way, so its entries arrive in order. Different keys go side by
 * side, and a key that fails waits by itself.
 */
import { isStoreError } from '../../core/errors.ts'
import { contextActorsMax, outboxInFlightMax, timeoutMsMax } from '../../core/limits.ts'
import { none } from '../../core/short-list.ts'
import { emptyRecord, type WholeRecord } from '../../core/versions/record.ts'
import type { PutCall } from '../../protocol/wire/messages.ts'
import type { GetOutcome, PutOutcome } from '../../protocol/machine/effect.ts'
import { WritePace } from '../access/write-pace.ts'
import type { Run } from '../engine/run.ts'
import { hasServers, reachableServers, serverCopies } from '../engine/servers.ts'
import type { CheckedRequestOptions } from '../input/options.ts'
import { pause } from '../runtime/wait.ts'
import type { Entries } from './entries.ts'
import { refusalReasons, type Entry, type RefusalReason } from './entry.ts'
import { seriesIn } from './entry-series.ts'
import { isProvisional } from './provisional.ts'
import { foundAtOwners } from './outcomes.ts'
import { UploadWindow } from './upload-window.ts'

/**
 * The pause before keys that have failed are tried again. It doubles, because a full disk stays
 * full.
 */
const pauseMs = { first: 250, longest: 15_000 } as const
/** The longest time between two looks at the rates of the ticket. */
const slowingMsMax = 2000
/** The slowest link that a large value is given time for, at its first attempt and at any. */
const bytesPerMsMin = { first: 16, ever: 2 } as const
/**
 * A write up to this size needs no time on the link to speak of. So while its caller waits, it does
 * not queue behind large ones.
 */
const smallBytesMax = 4096
/** Writes under way that make a stream. No user types into so many keys at once. */
const streamWritesMin = 12
/** Attempts after which owners are believed that deny a grant which the ticket here has. */
const forbiddenTriesMax = 6
/**
 * Attempts after which a write is refused although its key could not be read. Its user must hear of
 * it in the end.
 */
const refusalTriesMax = 12

/** What the sender asks of the outbox, and tells it. */
export interface Dispatch {
  readonly entries: Entries
  /** The options of a call that waits for the entry. */
  optionsOf(entry: Entry): CheckedRequestOptions | undefined
  /**
   * Notes that the entry may be stored elsewhere from now on. If its row says otherwise, it returns
   * a promise for the new row.
   */
  markSent(entry: Entry): Promise<void> | undefined
  /** `wasSent` is true if an earlier attempt may have been stored. */
  acknowledged(entry: Entry, outcome: PutOutcome, wasSent: boolean): void
  refused(entry: Entry, reason: RefusalReason, outcome: PutOutcome | undefined): void
  /**
   * An attempt has failed for a reason that may pass. Without an outcome, it never left this peer.
   */
  postponed(entry: Entry, outcome: PutOutcome | undefined): void
  /** A durable peer has the entry. */
  delivered(entry: Entry): void
  /**
   * The owners have answered a read. The view must have that before an entry leaves it, or it would
   * show what the entry had replaced.
   */
  read(key: Uint8Array, outcome: GetOutcome): void
  /** A fresh read of the owners has the acknowledged entry. */
  found(entry: Entry, record: WholeRecord): void
  /** A fresh read of the owners lacks the acknowledged entry. */
  missing(entry: Entry): void
}

export type SenderParts = Omit<Run, 'seal'>

export class Sender {
  readonly #parts: SenderParts
  readonly #outbox: Dispatch
  /**
   * Keys that may have something to do. Those whose callers wait do not queue behind a week of
   * offline work.
   */
  readonly #urgent = new Queue()
  readonly #backlog = new Queue()
  /** Urgent keys whose large writes wait for room in the window. */
  readonly #bulky = new Queue()
  readonly #window = new UploadWindow()
  readonly #busy = new Set<string>()
  readonly #paused = new Set<string>()
  /** Failed attempts in a row, by key. */
  readonly #failures = new Map<string, number>()
  /** Delivered entries that an answer of the owners has lacked. */
  readonly #doubted = new WeakSet<Entry>()
  readonly #pace = new WritePace()
  #cancelSlowing: (() => void) | undefined
  #pauseMs: number = pauseMs.first
  #cancel: (() => void) | undefined
  #isStopped = false

  constructor(parts: SenderParts, outbox: Dispatch) {
    this.#parts = parts
    this.#outbox = outbox
  }

  get isStreaming(): boolean {
    return this.#busy.size >= streamWritesMin
  }

  /** The key has something new to do. */
  wake(name: string, isUrgent: boolean): void {
    // While nobody is reached, the queues stay empty. `restart` finds all that there is to do.
    if (!this.#parts.connectivity.isReaching) return
    ;(isUrgent ? this.#urgent : this.#backlog).push(name)
    this.#pump()
  }

  /**
   * Asks the owners soon whether they have this delivered entry. The answer that lacked it may only
   * have been stale.
   */
  doubt(entry: Entry): void {
    if (!this.#isGranted('read', entry)) return
    this.#doubted.add(entry)
    this.#pause(entry.name)
  }

  /**
   * Asks the owners now whether they still have the kept entries. The latest go first, because a
   * rollback loses those.
   */
  doubtAll(): void {
    for (const entry of this.#outbox.entries.at.delivered.entries.values())
      if (entry.isKept) this.#doubted.add(entry)
    this.restart()
  }

  /** The delivered entries that the owners have yet to be asked about, latest first. */
  doubts(): readonly Entry[] {
    return [...this.#outbox.entries.at.delivered.entries.values()]
      .filter(entry => this.#isInDoubt(entry))
      .reverse()
  }

  trust(entry: Entry): void {
    this.#doubted.delete(entry)
  }

  /** Another peer has become reachable, so everything is tried at once. */
  restart(): void {
    if (this.#isStopped || !this.#parts.connectivity.isReaching) return
    const { waiting, held } = this.#outbox.entries.at
    this.#urgent.clear()
    this.#backlog.clear()
    this.#bulky.clear()
    for (const entry of [...waiting.entries.values(), ...held.entries.values(), ...this.doubts()])
      (this.#outbox.optionsOf(entry) === undefined ? this.#backlog : this.#urgent).push(entry.name)
    this.#pauseMs = pauseMs.first
    this.#resume()
  }

  stop(): void {
    this.#isStopped = true
    this.#cancelSlowing?.()
    this.#cancel?.()
  }

  #pump(): void {
    while (!this.#isStopped && this.#parts.connectivity.isReaching) {
      if (this.#busy.size >= outboxInFlightMax) return
      const waitMs = this.#pace.waitMs(
        this.#parts.tickets?.held?.terms,
        this.#parts.clock.monotonicMs()
      )
      if (waitMs > 0) return this.#slowDown(waitMs)
      const { hasRoom } = this.#window
      const name = hasRoom
        ? (this.#bulky.shift() ?? this.#urgent.shift() ?? this.#backlog.shift())
        : this.#urgent.shift()
      if (name === undefined) return
      const entry = this.#busy.has(name) ? undefined : this.#next(name)
      if (entry !== undefined && !hasRoom && entry.bytes > smallBytesMax) this.#bulky.push(name)
      else if (entry !== undefined) void this.#work(entry)
      else if (!this.#busy.has(name)) this.#failures.delete(name)
    }
  }

  /**
   * The rates of the ticket are used up. Callers do not wait for that: their writes are safe on
   * this device.
   */
  #slowDown(waitMs: number): void {
    // A new ticket may allow more, so a long wait is looked at again.
    this.#cancelSlowing ??= this.#parts.clock.schedule(Math.min(waitMs, slowingMsMax), () => {
      this.#cancelSlowing = undefined
      this.#pump()
    })
    for (let name = this.#urgent.shift(); name !== undefined; name = this.#urgent.shift()) {
      this.#backlog.push(name)
      const entry = this.#next(name)
      if (entry !== undefined) this.#outbox.postponed(entry, undefined)
    }
  }

  #next(name: string): Entry | undefined {
    const entries = this.#outbox.entries.of(name)
    const mayAsk = ({ key }: Entry): boolean =>
      !hasServers(this.#parts) || reachableServers(this.#parts, key).length > 0
    return (
      entries.find(({ stage }) => stage === 'waiting') ??
      entries.find(entry =>
        entry.stage === 'held'
          ? mayAsk(entry)
          : entry.stage === 'delivered' && this.#isInDoubt(entry)
      )
    )
  }

  async #work(entry: Entry): Promise<void> {
    const { name, bytes } = entry
    this.#busy.add(name)
    const sinceMs = this.#parts.clock.monotonicMs()
    this.#window.begun(bytes)
    this.#pace.sent(entry.stage === 'waiting' ? bytes : 0)
    let isDone = false
    try {
      isDone = await (entry.stage === 'waiting' ? this.#send(entry) : this.#askAfter(entry))
    } catch (error) {
      if (!isStoreError(error) || error.code === 'ERR_INTERNAL') this.#report(error)
      if (entry.stage === 'waiting' && !this.#isStopped) this.#outbox.postponed(entry, undefined)
    }
    this.#busy.delete(name)
    this.#window.ended(bytes, this.#parts.clock.monotonicMs() - sinceMs, isDone)
    if (isDone) {
      this.#failures.delete(name)
      const next = this.#next(name)
      if (next !== undefined)
        (this.#outbox.optionsOf(next) === undefined ? this.#backlog : this.#urgent).push(name)
    } else {
      this.#failures.set(name, (this.#failures.get(name) ?? 0) + 1)
      this.#pause(name)
    }
    if (this.#failures.size === 0) this.#pauseMs = pauseMs.first
    this.#pump()
  }

  /** False if the entry has to be tried again. */
  async #send(entry: Entry): Promise<boolean> {
    const wasSent = entry.mayBeStored
    if (!this.#isGranted('write', entry)) {
      const isDone = await this.#refuse(entry, 'forbidden', undefined)
      // This may take no request, so a week of refused work would otherwise be one long step.
      await pause(this.#parts.clock, 0)
      return isDone
    }
    const marked = wasSent ? undefined : this.#outbox.markSent(entry)
    if (marked !== undefined) await marked
    const outcome = await this.#put(entry, wasSent)
    const mayLeave =
      outcome.dot === undefined ||
      !isProvisional(outcome.dot) ||
      (await this.#readBeforeLeaving(entry)) !== undefined
    if (this.#isStopped) return true
    if (!mayLeave) return false
    const { status, acknowledged, dot, mayHaveHappened } = outcome
    // A device accepts its user's write even if fewer than W peers have it.
    if (status === 'ok' || (status === 'quorum' && acknowledged.length > 0 && dot !== undefined)) {
      this.#outbox.acknowledged(entry, outcome, wasSent)
      return true
    }
    entry.mayBeStored = wasSent || mayHaveHappened
    const reason = refusalReasons.find(each => each === status)
    if (reason !== undefined && !this.#mayPass(entry, reason))
      return this.#refuse(entry, reason, outcome)
    this.#outbox.postponed(entry, outcome)
    return false
  }

  /**
   * The owners may have the write from an attempt whose answer was lost, or that a restored disk
   * knows nothing of. Then it is done.
   */
  async #refuse(
    entry: Entry,
    reason: RefusalReason,
    outcome: PutOutcome | undefined
  ): Promise<boolean> {
    const wasGranted = this.#isGranted('write', entry)
    const record = await this.#readBeforeLeaving(entry)
    if (record === undefined && (this.#failures.get(entry.name) ?? 0) < refusalTriesMax)
      return false
    if (this.#isStopped || entry.stage !== 'waiting' || !this.#outbox.entries.contains(entry))
      return true
    if (record !== undefined && entry.isIn(record))
      this.#outbox.acknowledged(entry, foundAtOwners(this.#parts, entry), true)
    else if (wasGranted || !this.#isGranted('write', entry))
      this.#outbox.refused(entry, reason, outcome)
    return true
  }

  /**
   * An entry leaves the view if it is refused, or the owners know it only as superseded. What they
   * have must be there first, since it may contain the write. The record is empty where no read is
   * due, and `undefined` if the read has failed.
   */
  async #readBeforeLeaving(entry: Entry): Promise<WholeRecord | undefined> {
    if (
      this.#isStopped ||
      this.#outbox.optionsOf(entry) !== undefined ||
      !this.#isGranted('read', entry)
    )
      return emptyRecord
    const read = await this.#read(entry.key)
    if (read.status === 'ok' && !this.#isStopped) this.#outbox.read(entry.key, read)
    return read.status === 'ok' || read.status === 'too-large' ? read.record : undefined
  }

  #mayPass(entry: Entry, reason: RefusalReason): boolean {
    const failures = this.#failures.get(entry.name) ?? 0
    // The ticket here has the grant, so the owners have probably judged by an earlier one. They
    // learn of a new one within seconds.
    if (reason === 'forbidden') return failures < forbiddenTriesMax
    if (reason !== 'list-full' || this.#outbox.optionsOf(entry) !== undefined) return false
    // An offline addition may have overtaken the delete that makes room for it.
    for (const { value } of this.#outbox.entries.at.waiting.entries.values())
      if (value === undefined) return true
    return failures === 0
  }

  /**
   * A write that a server may have is left to the servers, which know a retry. Coordinated here, it
   * would get a second dot, which only later writes that still name it can hide. Only while no
   * server can be reached does it go to the other devices that way.
   */
  #notHere({ key }: Entry, wasSent: boolean): PutCall['notHere'] {
    if (reachableServers(this.#parts, key).length === 0) return undefined
    return wasSent ? 'ever' : 'once-forwarded'
  }

  #put(entry: Entry, wasSent: boolean): Promise<PutOutcome> {
    const { calls, protocol, options, metrics } = this.#parts
    const { key, value, request, isUpdate, expiresAtMs, bytes } = entry
    const asked = this.#outbox.optionsOf(entry) ?? options
    // A value that is too large for the link's speed gets more time at each attempt, or it would
    // never arrive.
    const firstMs = asked.timeoutMs + Math.max(bytes - smallBytesMax, 0) / bytesPerMsMin.first
    const longerMs = Math.min(
      firstMs * 2 ** (this.#failures.get(entry.name) ?? 0),
      asked.timeoutMs + bytes / bytesPerMsMin.ever
    )
    const subject = {
      kind: 'write',
      signal: undefined,
      bytes,
      timeoutMs: Math.min(Math.floor(longerMs), timeoutMsMax)
    } as const
    metrics.count('put.started')
    const outcome = calls.run(subject, (call, failed, timeoutMs) => {
      const w = protocol.writeQuorum(key, asked.w)
      const [madeAtMs, series] = entry.isAccepted ? [entry.madeAtMs, seriesIn(entry)] : [0, none]
      const put = {
        key,
        seen: entry.told,
        value,
        request,
        w,
        sloppy: true,
        timeoutMs,
        isUpdate,
        expiresAtMs,
        madeAtMs,
        series
      }
      protocol.put(call, { ...put, notHere: this.#notHere(entry, wasSent) }, failed)
    })
    return outcome as Promise<PutOutcome>
  }

  /**
   * Finds out whether an acknowledged entry is safe. It is sent again only if the owners lack it:
   * one of them could take it for a new write if it had been superseded long ago.
   */
  async #askAfter(entry: Entry): Promise<boolean> {
    const { key, name, stage } = entry
    const isUnchanged = (): boolean =>
      !this.#isStopped && entry.stage === stage && this.#outbox.entries.contains(entry)
    const mayRead = this.#isGranted('read', entry)
    if (stage === 'held' && mayRead) {
      const isSafe =
        !hasServers(this.#parts) ||
        (await serverCopies(this.#parts, key)).some(copy => entry.isIn(copy))
      if (!isUnchanged()) return true
      if (isSafe) this.#outbox.delivered(entry)
      // The tabs that hold it hand it to a server as soon as they reach one.
      if (isSafe || !this.#failures.has(name)) return isSafe
    }
    const read = mayRead ? await this.#read(key) : undefined
    if (read?.status === 'ok' && !this.#isStopped) this.#outbox.read(key, read)
    if (!isUnchanged()) return true
    if (read !== undefined && read.status !== 'ok') return false
    this.#doubted.delete(entry)
    // A context that is full may have forgotten the write.
    const mayHaveIt =
      read !== undefined &&
      (entry.isIn(read.record) || read.record.context.vector.size >= contextActorsMax)
    if (mayHaveIt) this.#outbox.found(entry, read.record)
    else this.#outbox.missing(entry)
    return !mayHaveIt || stage === 'delivered'
  }

  #read(key: Uint8Array): Promise<GetOutcome> {
    const { calls, protocol, options } = this.#parts
    const r = Math.max(Math.min(options.r, protocol.countedOwners(key).length), 1)
    const outcome = calls.run(
      { kind: 'read', signal: undefined, bytes: 0, timeoutMs: options.timeoutMs },
      (call, failed, timeoutMs) =>
        protocol.read(call, { key, r, timeoutMs, sloppy: true, known: undefined }, failed)
    )
    return outcome as Promise<GetOutcome>
  }

  /**
   * Only a read can show that the owners have lost a write, and the grant for that may have gone
   * since the doubt arose.
   */
  #isInDoubt(entry: Entry): boolean {
    return this.#doubted.has(entry) && this.#isGranted('read', entry)
  }

  #isGranted(right: 'read' | 'write', { key }: Entry): boolean {
    return this.#parts.tickets?.grants(right, key) ?? true
  }

  #pause(name: string): void {
    if (this.#isStopped) return
    this.#paused.add(name)
    if (this.#cancel !== undefined || !this.#parts.connectivity.isReaching) return
    this.#cancel = this.#parts.clock.schedule(this.#pauseMs, () => this.#resume())
    this.#pauseMs = Math.min(this.#pauseMs * 2, pauseMs.longest)
  }

  #resume(): void {
    this.#cancel?.()
    this.#cancel = undefined
    if (!this.#parts.connectivity.isReaching) return
    for (const name of this.#paused) this.#backlog.push(name)
    this.#paused.clear()
    this.#pump()
  }

  #report(error: unknown): void {
    const message = `A write of the outbox could not be sent, and is tried again: ${error instanceof Error ? error.message : 'unknown'}`
    this.#parts.events.emit('error', { code: 'ERR_INTERNAL', message, outcome: 'indeterminate' })
  }
}

/** First in, first out. An array's `shift` moves all other items. */
class Queue {
  #items: string[] = []
  #first = 0

  push(item: string): void {
    this.#items.push(item)
  }

  shift(): string | undefined {
    const item = this.#items[this.#first]
    if (item !== undefined && ++this.#first * 2 >= this.#items.length) {
      this.#items = this.#items.slice(this.#first)
      this.#first = 0
    }
    return item
  }

  clear(): void {
    this.#items = []
    this.#first = 0
  }
}

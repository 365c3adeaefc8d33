/**
 * Answers what this peer holds of a list: its rows in order, up to as many values as a message takes. A few at a time: each holds its rows in memory, and a
 * crowd of readers must leave room for everybody else. The others wait.
 */
import { FairShare } from '../../core/fair-share.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { rangeBytesMax, rangesAskedMax, rangeScansMax } from '../../core/limits.ts'
import type { Effect, ScannedRow, StorageFailure } from '../machine/effect.ts'
import { sendBulk, sendRequest } from '../machine/effect.ts'
import type { Instant } from '../machine/instant.ts'
import type { ReplicaFailure } from '../replica/row-operation.ts'
import type { Gaps } from '../handoff/gaps.ts'
import { decodeRow, keyOfRow, rowKey } from '../machine/storage-layout.ts'
import type { KeyCopy, MessageOf } from '../wire/messages.ts'
import { bytesAtHand, sizesOnly } from '../../core/versions/record-values.ts'
import { partitionOfList, type Routing } from '../partition/routing.ts'

export interface RangeServerParts {
  readonly routing: Routing
  readonly gaps: Pick<Gaps, 'isIn' | 'isOwner'>
  readonly replica: { readonly values: { readonly partBytesMax: number } }
}

/** Answers up to this size travel with the requests. */
const requestBytesMax = 64 * 1024

interface Question {
  readonly from: PeerId
  readonly message: MessageOf<'fetch-range'>
}

export class RangeServer {
  readonly #parts: RangeServerParts
  #scans = 0
  /** Those that wait or are read, by who asked. */
  readonly #asked = new FairShare<PeerId>()
  readonly #waiting: Question[] = []

  constructor(parts: RangeServerParts) {
    this.#parts = parts
  }

  asked(from: PeerId, message: MessageOf<'fetch-range'>, effects: Effect[]): void {
    // Whoever has waited for long asks again.
    if (this.#waiting.some(other => other.from === from && other.message.id === message.id)) return
    if (!this.#asked.hasRoom(from, rangesAskedMax)) return refuse(from, message.id, 'overloaded', effects)
    this.#asked.take(from, 1)
    this.#waiting.push({ from, message })
    this.#read(effects)
  }

  #read(effects: Effect[]): void {
    while (this.#scans < rangeScansMax) {
      const question = this.#waiting.shift()
      if (question === undefined) return
      const { list, from: first, before, limit, isBackwards } = question.message
      this.#scans += 1
      const [start, end] = [first, before].map(key => (key === undefined ? undefined : rowKey(key)))
      const bytesMax = Math.min(this.#parts.replica.values.partBytesMax, rangeBytesMax)
      const page = { prefix: rowKey(list), from: start, before: end, isBackwards, limit, bytesMax }
      const fail = (_now: Instant, failure: StorageFailure, out: Effect[]): void => {
        this.#close(question, out)
        refuse(question.from, question.message.id, failure, out)
      }
      effects.push({ kind: 'scan', ...page, done: (_now, rows, out) => this.#answer(question, rows, out), fail })
    }
  }

  #answer(question: Question, rows: readonly ScannedRow[], effects: Effect[]): void {
    this.#close(question, effects)
    const { routing, gaps, replica } = this.#parts
    const { id, list, limit } = question.message
    const partition = partitionOfList(routing.ring(), list)
    const copies = rows.map(copyOf)
    let bytes = 0
    const fits = ({ key, record }: KeyCopy, index: number): boolean => {
      bytes += key.length + bytesAtHand(record)
      return index === 0 || bytes <= replica.values.partBytesMax
    }
    const entries = copies.filter(fits)
    const isCut = rows.reduce((sum, { value }) => sum + value.length, 0) >= Math.min(replica.values.partBytesMax, rangeBytesMax)
    const isEnd = rows.length < limit && !isCut && entries.length === copies.length
    const status = gaps.isOwner(partition) ? 'ok' : 'not-owner'
    // Nobody's request waits behind a large one.
    const send = bytes > requestBytesMax ? sendBulk : sendRequest
    send(effects, question.from, { type: 'fetched-range', id, status, entries, isEnd, hasGaps: gaps.isIn(partition) })
  }

  #close({ from }: Question, effects: Effect[]): void {
    this.#scans -= 1
    this.#asked.giveBack(from, 1)
    this.#read(effects)
  }
}

function refuse(to: PeerId, id: number, status: ReplicaFailure, effects: Effect[]): void {
  sendRequest(effects, to, { type: 'fetched-range', id, status, entries: [], isEnd: false, hasGaps: false })
}

/** An item that is larger than a page is read by itself, from one owner. */
function copyOf({ key, value }: ScannedRow): KeyCopy {
  const { record } = decodeRow(value)
  return { key: keyOfRow(key), record: value.length > rangeBytesMax ? sizesOnly(record) : record }
}

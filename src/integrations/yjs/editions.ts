/**
 * Editions are incarnation numbers, which say which records of a log belong to the present
 * document. A Yjs document is stored as a key and a *log*, which is a list whose *records* are Yjs
 * updates.
 *
 * Say that Ada deletes the note `monday`, and Ben later begins a new note of that name. The log may
 * still have some of the old text, which must not appear in his note. So each time a document is
 * begun it gets an *edition*, a random number. Each record has its edition in its name, and the
 * key's value lists the editions that *count*. Two people who begin a document at the same time
 * make two editions, and both count.
 *
 * Release 0.1.0 stored the whole document in the key, so every value of the key is read as a Yjs
 * update. The list is therefore disguised as an update that changes nothing: each of its numbers is
 * written as a Yjs client that has deleted no ranges.
 */
import { Writer } from '../../dynamo/core/bytes/codec.ts'
import { listIn } from '../../dynamo/core/document-manifest.ts'
import type { SiblingInfo } from '../../store/api/requests.ts'
import { timeOf, type LogRecord } from './log-items.ts'

export interface Editions {
  /**
   * The editions that count, oldest first. All count if the key has a value of another kind: the
   * empty update of 0.2.0, the whole document of 0.1.0, or whatever an application has put there.
   */
  readonly counted: readonly number[] | 'all'
  /**
   * Records that release 0.2.0 wrote have no edition, so they are told apart by their time. Those
   * up to this hybrid time belong to a deleted document.
   */
  readonly deletedUntil: number
}

export const allEditions: Editions = { counted: 'all', deletedUntil: 0 }

/**
 * Works out the editions from the `siblings` of the document's key, and from the `records` of its
 * log.
 */
export function editionsOf(
  siblings: readonly SiblingInfo[],
  records: readonly LogRecord[]
): Editions {
  const lists = siblings.flatMap(({ value }) => (value === undefined ? [] : [listIn(value)]))
  if (!lists.every(list => list !== undefined)) return allEditions
  const deletes = siblings.filter(({ value }) => value === undefined)
  // A key without a value usually means that the document was deleted. But release 0.2.0 stored the
  // key after the log, and could crash in between, which left a real document without a key. So it
  // counts as deleted only if the key has a tombstone, or if a record has an edition, and so is not
  // from that release.
  const isDeleted =
    lists.length === 0 &&
    (deletes.length > 0 || records.some(({ name }) => name?.edition !== undefined))
  // `deletedUntil` is the latest of these times: what the key's values remember, the times of its
  // tombstones, and, if the document is deleted now, the times of all its records.
  const times = [
    ...lists.map(({ deletedUntil }) => deletedUntil),
    ...deletes.map(({ hybridTime }) => hybridTime),
    ...(isDeleted ? records.map(timeOf) : [])
  ]
  return {
    counted: [...new Set(lists.flatMap(({ counted }) => counted))],
    deletedUntil: times.reduce((latest, time) => Math.max(latest, time), 0)
  }
}

export function hasEdition({ counted }: Editions, edition: number): boolean {
  return counted === 'all' || counted.includes(edition)
}

/**
 * True if the record belongs to the present document. An item without a valid name, which some
 * other code has put into the log, counts too. The reader then reports it as unreadable.
 */
export function counts(editions: Editions, record: LogRecord): boolean {
  const { name } = record
  if (name === undefined || editions.counted === 'all') return true
  return name.edition === undefined
    ? timeOf(record) > editions.deletedUntil
    : hasEdition(editions, name.edition)
}

/**
 * Encodes the editions as a Yjs update: no structs, and then a set of deletes that has each number
 * as a client with no ranges.
 */
export function valueOf(counted: readonly number[], deletedUntil: number): Uint8Array {
  const out = new Writer()
  const clients = [deletedUntil, ...counted].flatMap(number => [number, 0])
  for (const number of [0, counted.length + 1, ...clients]) out.varint(number)
  return out.finish()
}

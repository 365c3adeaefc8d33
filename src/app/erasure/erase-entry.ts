/**
 * `eraseEntry`: erases one entry, and the copies of its values that the library has made. It runs
 * in a back end. The copies are in:
 * - the entry's *history*, its audit log, which has a record for each write;
 * - its *shared text*, a collaborative document, whose edits are in a list of their own (`logOf`);
 * - the queued *change events*, from which back ends call the app's *hooks* (triggers) and write
 *   missing history records;
 * - the rows that *derived lists* (materialized views) have computed from it;
 * - the files of the store, which keep deleted values (`disk-purge.ts`).
 *
 * Its files go too (`entry-files.ts`), and a lock keeps it from coming back (`entry-locks.ts`).
 */
import { logOf } from '../../dynamo/core/log-name.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { EntryPath } from '../../dynamo/core/move-traces.ts'
import type { Peer } from '../../store/api/peer.ts'
import { backedUp } from '../../store/extension/hooks.ts'
import { writingAs } from '../../store/extension/write-author.ts'
import { keyBytes } from '../../store/support/key-input.ts'
import { pause } from '../../store/support/pause.ts'
import { realEnvironment } from '../../store/support/environment.ts'
import { majorityOf } from '../agree/paxos.ts'
import { deriveHooksOf } from '../derive/row-histories.ts'
import { hasCode } from '../derive/lifetime.ts'
import { boundsOf, historyRecordsOf } from '../history/stored.ts'
import { stuckNameOf } from '../jobs/calls.ts'
import { furtherKeysOf } from '../jobs/change-event.ts'
import { digestOf, strandNamed, queueOf } from '../jobs/stored.ts'
import { stuckList } from '../keys/action-keys.ts'
import { lastWritesMs, type NamesUnder } from '../members/erasing.ts'
import { forEachConcurrently, requestsAtOnce } from '../../store/support/semaphore.ts'
import { eraseFiles, type ErasedCollection } from './entry-files.ts'
import { editionOf, EntryLocks } from './entry-locks.ts'
import { addressesLeadingTo } from './forwarding-addresses.ts'
import { forEachIn } from './list-items.ts'
import { ancestorsAt } from '../../store/crdt/moved-copies.ts'

/**
 * Implements `eraseEntry`. The package's entry point has the documentation for users, and supplies
 * `namesUnder`, which finds the names in the store that begin with a prefix.
 */
export async function eraseEntryOn(
  namesUnder: NamesUnder,
  peer: Peer,
  collection: ErasedCollection,
  id: string
): Promise<void> {
  if (typeof Reflect.get(Object(collection), 'list') !== 'string' || typeof id !== 'string')
    throw new StoreError('ERR_OPTIONS', 'eraseEntry needs a peer, a collection and an id.')
  // A write's coordinator normally adds a history record for each delete. `writingAs` marks these
  // deletes as an erasure, so that they get none.
  await writingAs({ via: 'erasure' }, async () => {
    const path: EntryPath = [collection.list, id]
    // A move of an entry leaves a *forwarding address* at its source. That has the entry's id,
    // which can be personal data, so it is erased too.
    const addresses = await addressesLeadingTo(namesUnder, peer, path)
    const sources = addresses.map(({ source }) => source)
    const places = [path, ...(await vacantAmong(peer, sources))]
    // The files go first and the addresses last, so that a repeated call still finds all the rest.
    await eraseFiles(namesUnder, peer, { collection, id }, places)
    let hadEvents = false
    for (const place of places) {
      await deleteAndLock(peer, place)
      if ((await eraseOnce(peer, ...place)).hadEvents) hadEvents = true
    }
    for (const { key, context } of addresses)
      await peer.delete(key, context, majorityOf(peer).write)
    const derivedRows = async () =>
      (await deriveHooksOf(peer).rowsWithHistory?.([collection.list, id])) ?? []
    // A history record may still be written after that first pass: by a back end that had already
    // read a change event, by another server, or for the delete of a derived row. Unless all three
    // are ruled out, a second pass follows after a pause.
    const isAlone = peer.members().every(({ self }) => self)
    if (!hadEvents && isAlone && (await derivedRows()).length === 0) return
    await pause(realEnvironment, lastWritesMs)
    for (const place of places) await eraseOnce(peer, ...place)
    await forEachConcurrently(
      await derivedRows(),
      requestsAtOnce,
      ([list, rowId]) => eraseRow(peer, list, rowId),
      'continue'
    )
  })
  await EntryLocks.of(peer).purgeDisks()
  // The erasure must be in the continuous backup before this returns. Devices send their own writes
  // again after a restore, but no device has these deletes, so the entry would come back.
  await backedUp(peer)
}

/**
 * Returns the places that the entry has left by a move. Each still has the entry's earlier history,
 * and an edit that has missed the move would bring the entry back there. A place that has a value
 * is left out, because that may be another entry with the same id.
 */
async function vacantAmong(peer: Peer, sources: readonly EntryPath[]): Promise<EntryPath[]> {
  const vacant: EntryPath[] = []
  for (const source of sources)
    if ((await peer.get(source, majorityOf(peer).read)).values.length === 0) vacant.push(source)
  return vacant
}

async function deleteAndLock(peer: Peer, place: EntryPath): Promise<void> {
  const key = keyBytes(place)
  const editions = new Set<string>()
  await forEachIn(peer, logOf(key), {}, async item => editions.add(editionOf(item.itemText ?? '')))
  const ancestors = (await deleteEntry(peer, key)).flatMap(value => ancestorsAt(place, value))
  await EntryLocks.of(peer).lock(key, [...editions], [...ancestors, boundsOf(...place).from])
}

/** Resolves to the values that it has deleted. */
async function deleteEntry(peer: Peer, key: Uint8Array): Promise<readonly Uint8Array[]> {
  const { read, write } = majorityOf(peer)
  const { siblings, values, context } = await peer.get(key, read)
  // An expired value reads as deleted, but is still deleted here. Otherwise the store would delete
  // it later, as an ordinary write, whose history record would have the value.
  if (siblings.length > 0) await peer.delete(key, context, write)
  return values
}

async function eraseRow(peer: Peer, list: string, id: string): Promise<void> {
  try {
    await eraseOnce(peer, list, id)
  } catch (error) {
    // A row whose key is too long has never been written.
    if (!hasCode(error, /^ERR_KEY_/)) throw error
  }
}

/**
 * Deletes the entry, then its change events, and then its history records, in that order. An entry
 * can still cause an event, and an event can still cause a history record.
 */
async function eraseOnce(peer: Peer, list: string, id: string): Promise<{ hadEvents: boolean }> {
  const { write } = majorityOf(peer)
  const key = keyBytes([list, id])
  await deleteEntry(peer, key)
  await peer.deleteList(logOf(key), { w: write.w })

  const [collection = ''] = list.split(/[:/]/)
  // A *strand* is the part of the job queue that has the change events of one entry.
  const strand = strandNamed('change', collection, digestOf(list, id))
  let hadEvents = false
  // `;` is the character after `:`, so these bounds cover all items that begin with `strand:`.
  await forEachIn(peer, queueOf(strand), { from: `${strand}:`, to: `${strand};` }, async event => {
    hadEvents = true
    // A large event is stored in parts. The first part leads to the others, so it is deleted last.
    for (const part of event.values.flatMap(first => furtherKeysOf(event.itemText ?? '', first)))
      await peer.delete(part, null, { ...write, force: true })
    await peer.delete(event.key, event.context, write)
  })

  // A hook that keeps failing is listed as *stuck*, with its error, which may quote the entry.
  const stuck = stuckNameOf(strand)
  await forEachIn(peer, stuckList, { from: `${stuck}:`, to: `${stuck};` }, async record => {
    await peer.delete(record.key, record.context, write)
  })

  await forEachIn(peer, historyRecordsOf(peer, list).list, boundsOf(list, id), async record => {
    await peer.delete(record.key, record.context, write)
  })
  return { hadEvents }
}

/**
 * Writes the backup that `peer.export()` streams, in the format of `backup-format.ts`. `import.ts`
 * reads it back.
 *
 * A backup has the device's data from three places: the unsent writes of its outbox, its replica if
 * it has one, and its offline cache. It also has the revocations, and the *graves*. A grave is the
 * small record that outlasts a garbage-collected tombstone, so that a deleted value is not
 * resurrected.
 *
 * A backup has nothing of the peer's own state, such as its key pair or its counters. So if Ada
 * imports hers on a second device, the two devices cannot end up with one identity, or give the
 * same version to different writes.
 */
import { backupBlockBytes, backupBlockCopiesMax } from '../../../dynamo/core/limits.ts'
import { nextStamp } from '../../../dynamo/core/versions/causal-context.ts'
import { hybridTime } from '../../../dynamo/core/versions/hybrid-clock.ts'
import { missingParts } from '../../../dynamo/core/versions/record-parts.ts'
import { recordBytesGuess } from '../../../dynamo/core/versions/record-writing.ts'
import {
  emptyRecord,
  type StoredRecord,
  type WholeRecord
} from '../../../dynamo/core/versions/record.ts'
import { keyOfRow, prefixes } from '../../../dynamo/protocol/machine/storage-layout.ts'
import { valueRowsOf, withStoredValues } from '../../../dynamo/protocol/replica/value-rows.ts'
import { intactRows } from '../../engine/disk/intact-rows.ts'
import { pause } from '../../support/pause.ts'
import { decodeCached } from '../local/cache-rows.ts'
import { BackupWriter, copiesIn, unknownCopies, type BackupEntry } from './backup-format.ts'
import { graveOfExpired, warnOfExpired, type ExpiredCopy } from './expired-copies.ts'
import type { Grave } from '../../../dynamo/protocol/wire/messages.ts'
import { isHidden } from '../../engine/driver/hidden-values.ts'
import type { Run } from '../../engine/driver/run.ts'
import type { CachedCopies } from '../local/cached-copies.ts'
import { backupDot } from '../../../dynamo/core/versions/client-dots.ts'
import type { OutboxEntry } from '../outbox/entry.ts'
import type { Outbox } from '../outbox/outbox.ts'
import type { Storage, StorageRow } from '../../../dynamo/ports/storage.ts'
import { revocationKey, revocationRow } from '../../../dynamo/protocol/access/revocations.ts'
import { gravesIn } from '../../../dynamo/protocol/replica/grave-rows.ts'

/** Lists the entries of a member's replica (`replica-backup.ts`). A client has no replica. */
type OfReplica = (run: Run) => AsyncIterable<BackupEntry | ExpiredCopy>

/**
 * Yields the bytes of a backup: its head, the revocations and graves, the copies in blocks, and an
 * empty block that ends it. A value whose time to live has run out is saved only as a grave.
 * `isWhole` is false for a member that may not have all of its group's data yet. The head then
 * states no number of copies.
 */
export async function* exportBackup(
  run: Run,
  cache: CachedCopies,
  outbox: Outbox,
  ofReplica: OfReplica | undefined,
  isWhole: boolean
): AsyncGenerator<Uint8Array<ArrayBuffer>, void> {
  const { protocol, options, clock, events } = run
  const writer = new BackupWriter()
  await cache.load()
  const copies = protocol.keys + cache.size + outbox.entries.undelivered().length
  // A peer that was away for long is *closed*: it has missed deletes. Its backup gets the cluster
  // time 0, so that an import treats it as stale.
  const clusterMs = protocol.isClosed ? 0 : protocol.clusterMs
  yield writer.head({
    // When a group's invite link is replaced, the group moves to a cluster with a new name. The
    // backup names the group's first cluster, so that it can still be imported after that.
    cluster: options.firstCluster || options.cluster,
    wallMs: Math.max(Math.floor(clock.wallMs()), 0),
    clusterMs,
    copies: isWhole ? copies : unknownCopies
  })
  yield* stateBlocks(run.storage, writer)
  let copiesDone = 0
  let bytes = 0
  let expired = 0
  const block: BackupEntry[] = []
  const graves: Grave[] = []
  for await (const entry of entriesOf(run, cache, outbox, ofReplica)) {
    if (entry.kind === 'expired') {
      expired += 1
      const grave = graveOfExpired(run, entry)
      if (grave === undefined) continue
      graves.push(grave)
      bytes += recordBytesGuess(grave.record)
    } else {
      copiesDone += copiesIn([entry])
      block.push(entry)
      bytes += recordBytesGuess(entry.record)
    }
    if (block.length + graves.length < backupBlockCopiesMax && bytes < backupBlockBytes) continue
    bytes = 0
    yield writer.block(block.splice(0), { graves: graves.splice(0) })
    events.emit('backup:progress', {
      direction: 'export',
      copiesDone,
      copies: Math.max(copies, copiesDone + 1)
    })
    // Lets requests run between blocks, however fast the storage and the reader are.
    await pause(clock, 0)
  }
  if (block.length + graves.length > 0) yield writer.block(block, { graves })
  if (expired > 0) warnOfExpired(run, expired)
  events.emit('backup:progress', {
    direction: 'export',
    copiesDone,
    copies: copiesDone,
    ...(expired > 0 && { expired })
  })
  yield writer.block([])
}

async function* entriesOf(
  run: Run,
  cache: CachedCopies,
  outbox: Outbox,
  ofReplica: OfReplica | undefined
): AsyncGenerator<BackupEntry | ExpiredCopy> {
  const { storage } = run
  // The outbox goes first. A write that is delivered during the export moves from the outbox to the
  // replica or the cache, which are read later, so it is not missed.
  yield* unsentEntries(run, outbox)
  yield* ofReplica?.(run) ?? []
  await cache.written()
  // Rows and backups call the offline cache's copies `kept`.
  const cachedRows = intactRows(storage, { prefix: prefixes.kept }, () => undefined)
  for await (const { key, value } of cachedRows) {
    const record = decodeCached(value)?.record ?? emptyRecord
    if (isHidden(run, record)) yield { kind: 'expired', key: keyOfRow(key), record }
    else if (record.siblings.length > 0) yield* partsOf(run, keyOfRow(key), record, 'kept')
  }
}

/**
 * Lists the writes in the outbox. A write that was already delivered when the export began is left
 * out, because delivered data is exported from the replica or the cache. A key's entries are looked
 * up only when it is exported, because a later write may have replaced the entry that was there at
 * the start.
 */
async function* unsentEntries(run: Run, outbox: Outbox): AsyncGenerator<BackupEntry> {
  const { entries } = outbox
  const names = [...new Set(entries.undelivered().map(({ name }) => name))]
  const deliveredBefore = new Set(entries.at.delivered.entries.values())
  for (let from = 0; from < names.length; from += backupBlockCopiesMax) {
    const batch = names.slice(from, from + backupBlockCopiesMax)
    const dotsStored = outbox.backedUp(batch)
    const unsent = batch
      .flatMap(name => entries.of(name))
      .filter(entry => !deliveredBefore.has(entry))
    const copies = unsent.map(entry => ({ key: entry.key, record: recordOf(run, entry) }))
    // `backedUp` has added the dots of the exported writes (see `recordOf`) to the contexts of
    // their outbox entries. That must be on the disk before the backup contains the dots. Otherwise
    // a reload would forget them, later writes would not supersede the exported ones, and an import
    // would bring the old values back (`../outbox/backup-dots.ts`).
    await dotsStored
    for (const { key, record } of copies) yield* partsOf(run, key, record, 'unsent')
  }
}

/**
 * An outbox entry as a record. A write that no owner has acknowledged has no dot yet, so it gets
 * one that is derived from its request id.
 */
function recordOf({ protocol }: Run, entry: OutboxEntry): WholeRecord {
  if (entry.receipt !== undefined) return entry.recordWith(entry.receipt)
  const dot = backupDot(protocol.peerId, entry.request)
  return entry.recordWith({
    dot,
    stamp: nextStamp(entry.seen.context),
    wallTime: hybridTime(entry.madeAtMs, [])
  })
}

/**
 * Yields a copy as entries of a backup, several if it is large. Returns false if one of its values
 * is no longer stored.
 */
export async function* partsOf(
  { protocol, storage }: Run,
  key: Uint8Array,
  copy: StoredRecord,
  kind: BackupEntry['kind']
): AsyncGenerator<BackupEntry, boolean> {
  const parts = missingParts(copy, emptyRecord, protocol.partBytesMax, Infinity)
  for (const [index, { record, hasValues }] of parts.entries()) {
    const rows = hasValues ? valueRowsOf(key, record) : []
    const values = rows.length === 0 ? [] : await storage.read(rows)
    if (values.includes(undefined)) return false
    yield {
      key,
      record: hasValues ? withStoredValues(record, values) : record,
      kind,
      isContinued: index > 0
    }
  }
  return true
}

/**
 * The blocks of a backup that hold no copies: the revocations, and then the graves. They come first
 * in the file, so that an import knows them before it reads any copy.
 */
async function* stateBlocks(
  storage: Storage,
  writer: BackupWriter
): AsyncGenerator<Uint8Array<ArrayBuffer>, void> {
  for await (const rows of blocksOf(storage, revocationKey())) {
    const revocations = rows.flatMap(({ value }) => revocationRow.decode(value) ?? [])
    if (revocations.length > 0) yield writer.block([], { revocations })
  }
  for await (const rows of blocksOf(storage, prefixes.grave)) {
    const graves = gravesIn(rows)
    if (graves.length > 0) yield writer.block([], { graves })
  }
}

/**
 * Reads the rows under a prefix, a block at a time. A damaged row is left out. Other members have
 * the same revocations and graves, and so do their backups.
 */
async function* blocksOf(
  storage: Storage,
  prefix: Uint8Array
): AsyncGenerator<readonly StorageRow[]> {
  const rows: StorageRow[] = []
  let bytes = 0
  for await (const { key, value } of intactRows(storage, { prefix }, () => undefined)) {
    bytes += value.length
    rows.push({ key: key.slice(), value: value.slice() })
    if (rows.length < backupBlockCopiesMax && bytes < backupBlockBytes) continue
    bytes = 0
    yield rows.splice(0)
  }
  yield rows
}

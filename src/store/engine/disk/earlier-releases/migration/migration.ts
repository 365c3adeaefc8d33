/**
 * Brings the rows of an earlier format to the current one, a format at a time. Only a storage that
 * needs it loads this module.
 *
 * The conversions end at `unconvertedFormat`, the oldest format whose rows need no conversion.
 * `storedFormat`, which this release writes, may be higher, but the formats in between only add new
 * kinds of rows. Each conversion has four phases:
 *
 * 1. **Draft.** The new rows are written beside the old ones, under a prefix of their own. Nothing
 *    else changes, so after a crash or on a full disk the earlier release still finds everything.
 *    The next attempt begins a new draft.
 * 2. **Decide.** One write records that the draft is complete. It also makes earlier releases
 *    refuse the storage for now.
 * 3. **Replace.** Each batch moves some drafted rows to their places. After a crash the next start
 *    goes on with the rest.
 * 4. **End.** One write deletes what marked the earlier format, and the record of step 2.
 *
 * Only one page of rows is in memory at a time. The migration awaits the storage after each page,
 * so it never blocks the thread for long.
 */
import { concatBytes } from '../../../../../dynamo/core/bytes/bytes.ts'
import { isStoreError, StoreError } from '../../../../../dynamo/core/errors.ts'
import { storedFormat, unconvertedFormat } from '../../../../../dynamo/core/stored-format.ts'
import type { Logger } from '../../../../../dynamo/ports/logger.ts'
import type { Storage, StorageOperation } from '../../../../../dynamo/ports/storage.ts'
import { replicaIdKey } from '../../../../../dynamo/protocol/membership/membership.ts'
import { firstFormatSpareKey, spareKey } from '../../../../../dynamo/protocol/machine/meta-rows.ts'
import {
  encodeNumber,
  metaKey,
  prefixes
} from '../../../../../dynamo/protocol/machine/storage-layout.ts'
import { utf8 } from '../../../../support/text.ts'
import { firstIntact, readOrDamaged } from '../../intact-rows.ts'
import { distrustIndex, ensureIndexed } from '../../stored-index.ts'
import { fromFirstFormat } from './first-format.ts'
import { bytesOf, pagesOf, type MigrationStep } from './migration-step.ts'
import { derivedRowsOf } from '../../derived-rows.ts'

/** The step from each earlier format to the next one. */
const steps: Readonly<Record<number, MigrationStep>> = { 1: fromFirstFormat }

export interface MigrationOptions {
  /** The row that names the cluster which the peer is started for. */
  readonly description: Uint8Array
  /** Throws if the stored row names another cluster. */
  checkCluster(stored: Uint8Array): void
  readonly logger: Logger | undefined
  readonly advanced?: (() => void) | undefined
}

/**
 * Meta row that is there from the moment when the draft is complete until it has replaced the old
 * rows.
 */
const decidedKey = metaKey('draft-is-complete')
const clusterKey = metaKey('cluster')
/** The second copy of the row `clusterKey`. It keeps the cluster's real name during a migration. */
const spareClusterKey = spareKey('cluster')
/**
 * A notice that stands in for the cluster's name during a migration. Every release reads that name
 * before it writes. An earlier release thus refuses the storage, and prints this text as the name.
 */
const closedToEarlierReleases = utf8(
  JSON.stringify(['(none: a newer dynamesh has to finish its migration)', 0, 0])
)
/** Rows that are made again from the replica rows. */
const derivedPrefixes = [prefixes.index, prefixes.sum, prefixes.tombstone]
const percentStep = 10
const reclaimedRowsMax = 16_384

/**
 * @throws `ERR_QUOTA` without space for the new rows; `ERR_STORE_CLUSTER`; whatever the storage
 *   throws. Nothing is lost by any of them.
 */
export async function migrate(
  storage: Storage,
  format: number,
  options: MigrationOptions
): Promise<void> {
  const stored = await firstIntact(storage, [
    spareClusterKey,
    firstFormatSpareKey('cluster'),
    clusterKey
  ])
  if (stored !== undefined) options.checkCluster(stored)
  const work = async (): Promise<void> => {
    for (let from = format; from < unconvertedFormat; from++)
      await new Migration(storage, from, options).run()
    await ensureIndexed(storage, async () => derivedRowsOf)
  }
  // The draft needs extra space, so the storage's size limit is lifted. The rows were within that
  // limit when they were acknowledged, and it must not keep the storage from opening.
  await (storage.withoutLimit?.(work) ?? work())
  await reclaim(storage)
  options.logger?.warn('the storage was migrated', { format: storedFormat })
}

/** The way from one format to the next. */
class Migration {
  readonly #storage: Storage
  readonly #from: number
  readonly #step: MigrationStep
  readonly #options: MigrationOptions
  #reportedPercent = Number.NEGATIVE_INFINITY

  constructor(storage: Storage, from: number, options: MigrationOptions) {
    const step = steps[from]
    if (step === undefined)
      throw new StoreError('ERR_INTERNAL', `There is no migration from format ${from}.`)
    this.#storage = storage
    this.#from = from
    this.#step = step
    this.#options = options
  }

  async run(): Promise<void> {
    const storage = this.#storage
    this.#reportProgress(0)
    // If the storage has lost rows, it reports that (`recovered`) only until its next write, so a
    // crash during the migration would hide the loss from the next start. The first write therefore
    // deletes the replica's id. A start that finds no id takes a new one, and forgets that it had
    // received all its partitions (`storage-state.ts`). So it asks the other owners for their
    // copies again. The same write restores the rows that identify the earlier format (`marks`),
    // which may be among the lost ones.
    if (storage.status().recovered > 0)
      await storage.write([...this.#step.marks(this.#options.description), deletion(replicaIdKey)])
    const isDecided = (await readOrDamaged(storage, decidedKey)) !== undefined
    if (!isDecided) await this.#draft()
    const wasDraftIntact = await this.#replace()
    // A drafted row that was damaged has not replaced its old one, so a second draft makes it
    // again.
    if (!wasDraftIntact) {
      await storage.write([deletion(decidedKey)])
      await this.#draft()
      await this.#replace()
    }
    for (const prefix of [prefixes.draft, ...derivedPrefixes]) await this.#deleteAll(prefix)
    await storage.write([
      ...(await this.#step.end(storage)),
      put(clusterKey, this.#options.description),
      deletion(decidedKey)
    ])
  }

  async #draft(): Promise<void> {
    const storage = this.#storage
    await this.#deleteAll(prefixes.draft)
    const { location, bytes } = storage.status()
    let readBytes = 0
    try {
      for await (const page of this.#step.convert(storage)) {
        if (page.rows.length > 0)
          await storage.write(
            page.rows.map(({ key, value }) => put(concatBytes(prefixes.draft, key), value))
          )
        readBytes += page.readBytes
        // The draft is the first half of the progress, and the replacement is the second.
        this.#reportProgress(readBytes / bytes / 2)
      }
      const closing = [
        put(spareClusterKey, this.#options.description),
        put(clusterKey, closedToEarlierReleases)
      ]
      // This is the phase "Decide". `distrustIndex` marks the stored index and its Merkle hashes as
      // incomplete, so that they are built again from the new rows.
      await storage.write([...closing, ...distrustIndex, put(decidedKey, encodeNumber(this.#from))])
    } catch (error) {
      if (!isStoreError(error) || error.code !== 'ERR_QUOTA') throw error
      // If there is not even space for this, the next attempt deletes the draft.
      await this.#deleteAll(prefixes.draft).catch(() => undefined)
      await reclaim(storage)
      throw noSpaceError(location, bytes, error)
    }
  }

  /** False if a drafted row was damaged. */
  async #replace(): Promise<boolean> {
    const storage = this.#storage
    // The draft is about half of the storage.
    const draftBytes = storage.status().bytes / 2
    let movedBytes = 0
    let isWhole = true
    for await (const rows of pagesOf(
      storage,
      { prefix: prefixes.draft },
      () => (isWhole = false)
    )) {
      await storage.write(
        rows.flatMap(({ key, value }) => [
          deletion(key),
          put(key.subarray(prefixes.draft.length), value)
        ])
      )
      movedBytes += bytesOf(rows)
      this.#reportProgress((1 + movedBytes / draftBytes) / 2)
    }
    return isWhole
  }

  async #deleteAll(prefix: Uint8Array): Promise<void> {
    const damaged: Uint8Array[] = []
    for await (const rows of pagesOf(this.#storage, { prefix }, key => damaged.push(key)))
      await this.#storage.write([...rows.map(({ key }) => key), ...damaged.splice(0)].map(deletion))
    if (damaged.length > 0) await this.#storage.write(damaged.map(deletion))
  }

  /**
   * Logs the progress. It is logged as a warning, because an operator sees only warnings, and must
   * know why the start takes long.
   */
  #reportProgress(share: number): void {
    this.#options.advanced?.()
    const percent = Math.min(
      Math.floor((share * 100) / percentStep) * percentStep,
      100 - percentStep
    )
    if (percent <= this.#reportedPercent) return
    this.#reportedPercent = percent
    this.#options.logger?.warn('the storage is being migrated from an earlier format', {
      format: this.#from,
      percent
    })
  }
}

/** Frees the disk space of the rows that were deleted. A failure only leaves that for later. */
async function reclaim(storage: Storage): Promise<void> {
  let after: Uint8Array | undefined
  do after = await storage.reclaim?.(after, reclaimedRowsMax).catch(() => undefined)
  while (after !== undefined)
}

function put(key: Uint8Array, value: Uint8Array): StorageOperation {
  return { type: 'put', key, value }
}

function deletion(key: Uint8Array): StorageOperation {
  return { type: 'delete', key }
}

function noSpaceError(location: string, bytes: number, cause: StoreError): StoreError {
  const neededBytes = 2 * bytes
  const message =
    `The storage ${location} has an earlier format, and there is no room to migrate it: ` +
    `that takes up to ${Math.ceil(neededBytes / 1e6)} MB more, ` +
    'besides any reserve of the disk. ' +
    'Free some space and start again. Nothing is lost.'
  return new StoreError('ERR_QUOTA', message, { cause, details: { location, neededBytes } })
}

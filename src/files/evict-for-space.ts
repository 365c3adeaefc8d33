/**
 * Evicts cached files when the browser refuses a write of this page for lack of space.
 *
 * Ada's phone is full of cached photos of last year's trip, and she edits her shopping list, which
 * is another group. Her edit must win. Each group has a *storage*, a database with its cached
 * files. Here the caches of all registered storages count as one LRU cache, whether or not their
 * groups are open. A file that is unsent, or kept for offline use, is never evicted.
 */
import { connectIfThere } from '../adapters/indexeddb/existing-database.ts'
import { fullDisk } from '../adapters/indexeddb/full-disk.ts'
import { isStoreError } from '../dynamo/core/errors.ts'
import { BrowserDatabase, databaseNameOf } from './browser-database.ts'
import { isEvictable } from './cache.ts'
import { diskError, type Row, type TabMessage } from './device.ts'
import { releaseStaleBlobs } from './stale-blobs.ts'

/** No browser says how much space a write lacks, so each round evicts twice as much as the last. */
const firstRoundBytes = 2 ** 20
const roundsMax = 16
/** Chromium frees the space of a blob that a page has read up to five seconds after its delete. */
const freeingMsMax = 6000
const freeingPollMs = 100

/** For each caller of `giveWayAtFullDisk`, a function that lists the storages with its caches. */
const storagesByOwner = new Map<string, () => Promise<readonly string[]>>()
/** Writes that are refused at the same time share one round. */
let round: Promise<boolean> | undefined

/**
 * Registers these storages for eviction, and installs `retrying` as the hook through which this
 * page's writes to IndexedDB go. `owner` names the caller, whose later call replaces its earlier
 * one.
 */
export function giveWayAtFullDisk(owner: string, storages: () => Promise<readonly string[]>): void {
  storagesByOwner.set(owner, storages)
  fullDisk.retrying = retrying
}

/**
 * The library's own limits, such as that on the number of groups, throw `ERR_QUOTA` too, and no
 * eviction helps there. So a `StoreError` counts only if its cause is a full disk.
 */
const isDiskFull = (error: unknown): boolean =>
  diskError(isStoreError(error) ? error.cause : error).code === 'ERR_QUOTA'

/** Runs a write. While the disk is full, it evicts files (one *round*) and tries again. */
async function retrying<Result>(write: () => Promise<Result>): Promise<Result> {
  for (let rounds = 0; rounds < roundsMax; rounds++) {
    try {
      return await write()
    } catch (error) {
      if (!isDiskFull(error)) throw error
    }
    round ??= evict(firstRoundBytes * 2 ** rounds)
      // If the eviction fails, the caller is best served by the error of its own write.
      .catch(() => false)
      .finally(() => (round = undefined))
    if (!(await round)) break
  }
  // The last attempt is made even if nothing was evicted, because Chromium also refuses a small
  // write that has merely waited behind one that was too large.
  return write()
}

/** Evicts `bytes`, and what the site has beyond its quota. Resolves to false if nothing is cached. */
async function evict(bytes: number): Promise<boolean> {
  const { usage = 0, quota = Infinity } = await estimate()
  const victims = await leastRecentlyUsed(bytes + Math.max(usage - quota, 0))
  if (victims.length === 0) return false
  // Chromium keeps a deleted blob on the disk while the page has a `Blob` that was read from it,
  // even one that is only garbage. This forces a garbage collection.
  releaseStaleBlobs()
  for (const name of new Set(victims.map(victim => victim.name))) {
    const paths = victims.filter(victim => victim.name === name).map(({ row }) => row.path)
    await withDatabase(name, database => database.deleteIf(paths, isEvictable))
    const channel = new BroadcastChannel(name)
    channel.postMessage({ kind: 'changed', isDiskFull: true } satisfies TabMessage)
    channel.close()
  }
  // The browser frees the space with a delay. A retry before then would fail, and cause a further
  // round that the write does not need. So this waits until half of the evicted bytes are free.
  const evictedBytes = victims.reduce((sum, { row }) => sum + row.bytes, 0)
  if (usage > 0) await untilUsageIsAtMost(usage - evictedBytes / 2)
  return true
}

interface CachedFile {
  /** The name of the file's database. */
  readonly name: string
  readonly row: Row
}

async function leastRecentlyUsed(bytes: number): Promise<CachedFile[]> {
  const storages = await Promise.all([...storagesByOwner.values()].map(list => list()))
  const cached = await Promise.all(
    storages
      .flat()
      .map(databaseNameOf)
      .map(async name => {
        // A database that cannot be read must not keep the others from giving way.
        const rows = await withDatabase(name, database => database.rows()).catch(() => [])
        return (rows ?? []).filter(isEvictable).map(row => ({ name, row }))
      })
  )
  const chosen: CachedFile[] = []
  let chosenBytes = 0
  for (const file of cached.flat().sort((a, b) => a.row.usedAt - b.row.usedAt)) {
    if (chosenBytes >= bytes) break
    chosen.push(file)
    chosenBytes += file.row.bytes
  }
  return chosen
}

/** Does nothing if there is no such database, because creating one would take space. */
async function withDatabase<Result>(
  name: string,
  use: (database: BrowserDatabase) => Promise<Result>
): Promise<Result | undefined> {
  const existing = await connectIfThere(name)
  if (existing === undefined) return undefined
  existing.close()
  const database = new BrowserDatabase(name, () => undefined)
  return use(database).finally(() => database.close())
}

async function untilUsageIsAtMost(bytes: number): Promise<void> {
  const lastMs = performance.now() + freeingMsMax
  while (((await estimate()).usage ?? 0) > bytes && performance.now() < lastMs)
    await new Promise(resolve => setTimeout(resolve, freeingPollMs))
}

/** Some private windows and web views give no estimate. */
async function estimate(): Promise<StorageEstimate> {
  try {
    return await navigator.storage.estimate()
  } catch {
    return {}
  }
}

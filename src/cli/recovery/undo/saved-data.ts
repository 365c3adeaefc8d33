/**
 * Reads the selected keys out of backups, for `dynamesh undo`: from the backup files of servers,
 * the archives of apps, or a restore point of the continuous backup.
 */
import { decodeUtf8 } from '../../../dynamo/core/bytes/codec.ts'
import type { ClusterNames } from '../../data/entries/entry-format.ts'
import { getHeapStatistics } from 'node:v8'
import { aboutId } from '../../../app/members/stored.ts'
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { isStoreError, StoreError } from '../../../dynamo/core/errors.ts'
import { partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import { formatDot } from '../../../dynamo/core/versions/dot.ts'
import { wallTimeMs } from '../../../dynamo/core/versions/hybrid-clock.ts'
import { keptExpiryMs } from '../../../dynamo/core/versions/overdue.ts'
import { mergeHeld } from '../../../dynamo/core/versions/held-records.ts'
import { isAtHand } from '../../../dynamo/core/versions/record-values.ts'
import {
  emptyRecord,
  maximalSiblings,
  valueBytes,
  type StoredRecord
} from '../../../dynamo/core/versions/record.ts'
import { appNames } from '../../../platforms/nodejs/app-folder/layout.ts'
import type { SavedFile } from '../../../platforms/nodejs/backup/file-chunks.ts'
import type { FoundBackup } from '../../../platforms/nodejs/backup/restoring.ts'
import type { BackupEntry } from '../../../store/sync/device/backup-format.ts'
import { readBackup } from '../../../store/sync/device/backup-reader.ts'
import { reasonOf } from '../../../store/support/text.ts'
import { damaged, entriesOf, noAppError } from '../app-backup/unpack.ts'
import { valuesOf, type Siblings } from '../../data/entries/entry-format.ts'
import { bytesOf, isOfApp } from '../../shell/terminal/backup-file.ts'
import type { Terminal } from '../../shell/terminal/terminal.ts'
import { newestRowOf, teamRowOf } from '../../data/entries/team-rows.ts'

/** An undo shows all its changes before it makes one, so it holds them in memory. */
const memoryBytesMax = Math.min(1024 * 1024 * 1024, getHeapStatistics().heap_size_limit / 2)
const bytesPerKey = 4096
/** The most teams that are remembered in `teamsOfThatName`. */
const namesakesMax = 20

/** What the operator has selected on the command line. */
export interface Wanted {
  /**
   * The names that a backup may have: the running peer's `cluster`, or its `firstCluster`. A group
   * gets a new cluster name when its link is replaced, and `firstCluster` is the name that it had
   * under its first link.
   */
  readonly clusterNames: ClusterNames
  /** The team whose members are wanted too. */
  readonly team: string | undefined
  /**
   * The list that the operator has given with `--list`, or the list of her `--key`. She may have
   * typed `tasks` although all items are in its scopes, such as `tasks:home`.
   */
  readonly list?: string | undefined
  /** True for a selected key. */
  readonly hasKey: (key: Uint8Array) => boolean
  /** True for a list from which keys are selected. */
  readonly hasList: (list: string) => boolean
}

export class SavedData {
  readonly records: Map<string, { readonly key: Uint8Array; readonly record: StoredRecord }> =
    new Map()
  /**
   * The lists that some backup has completely. A list lies in one partition, so a server that owned
   * any of its items had all of them. An item that the backup of such a list lacks did not exist
   * then, and the undo may delete it. Of any other list, another server may have had more.
   */
  readonly wholeLists: Set<string> = new Set()
  /** For the path of each upload, the archive that has it. */
  readonly uploads: Map<string, string> = new Map()
  /** The uploads in the continuous backup, by their paths. */
  readonly streamed: Map<string, SavedFile> = new Map()
  /**
   * The ids of the teams whose name is the given `--team`. An operator may know a deleted team only
   * by its name.
   */
  readonly teamsOfThatName: Set<string> = new Set()
  /**
   * A scope of `Wanted.list` that the backup has, such as `tasks:home` for `tasks`. If the backup
   * has nothing of `tasks` itself, the error message suggests this scope.
   */
  scope: string | undefined
  /** When the newest of the backups was taken. */
  takenAtMs = 0
  readonly #wanted: Wanted
  readonly #terminal: Terminal
  #bytes = 0

  constructor(wanted: Wanted, terminal: Terminal) {
    this.#wanted = wanted
    this.#terminal = terminal
  }

  /**
   * Reads the wanted keys from an archive or a server's backup. The rest is read too, to find
   * damage.
   */
  async read(file: string): Promise<void> {
    try {
      await ((await isOfApp(file)) ? this.#readArchive(file) : this.#readStore(bytesOf(file)))
    } finally {
      this.#terminal.redraw('')
    }
  }

  async readRestorePoint(found: FoundBackup): Promise<void> {
    const { cluster, restorePoint } = found
    await this.#readStore(restorePoint.asBackup(cluster, restorePoint.blocks())).finally(() =>
      this.#terminal.redraw('')
    )
    for (const [name, file] of found.files())
      if (name.startsWith(`${appNames.uploads}/`))
        this.streamed.set(name.slice(appNames.uploads.length + 1), file)
  }

  /**
   * Counts one more key, whose value has `bytes`, towards the memory limit, and throws beyond it.
   * The memory that the key takes is only estimated.
   */
  reserveMemory(bytes: number): void {
    this.#bytes += bytesPerKey + 3 * bytes
    if (this.#bytes <= memoryBytesMax) return
    throw new StoreError(
      'ERR_BATCH_TOO_LARGE',
      'That is too much for one undo. Take a list at a time, or a part of it with --from and --to. Nothing was changed.'
    )
  }

  async #readArchive(file: string): Promise<void> {
    let isOfAnApp = false
    try {
      for await (const { header, body } of entriesOf(file, this.#terminal)) {
        isOfAnApp ||= header.name === appNames.label
        // `appNames.restored` is the file with the backup of the store's data.
        if (header.name === appNames.restored) await this.#readStore(body)
        else await body.pipeTo(new WritableStream())
        if (header.name.startsWith(`${appNames.uploads}/`))
          this.uploads.set(header.name.slice(appNames.uploads.length + 1), file)
      }
    } catch (error) {
      throw isStoreError(error) ? error : damaged(file, reasonOf(error))
    }
    if (!isOfAnApp) throw noAppError(file)
  }

  async #readStore(chunks: AsyncIterable<Uint8Array>): Promise<void> {
    const { cluster, firstCluster } = this.#wanted.clusterNames
    let copies = 0
    for await (const { head, entries } of readBackup(chunks)) {
      if (this.#terminal.interrupted.aborted)
        throw new StoreError('ERR_ABORTED', 'Interrupted; nothing was changed.')
      if (head.cluster !== cluster && head.cluster !== firstCluster)
        throw new StoreError(
          'ERR_STORE_CLUSTER',
          `The backup is of the cluster ${JSON.stringify(head.cluster)}, and this one is ${JSON.stringify(cluster)}. Nothing was changed.`
        )
      this.takenAtMs = Math.max(this.takenAtMs, head.wallMs)
      for (const entry of entries) this.#takeIfWanted(entry)
      const total = head.copies > 0 ? ` of about ${head.copies}` : ''
      copies += entries.length
      this.#terminal.redraw(`reading: ${copies}${total} copies`)
    }
  }

  #takeIfWanted({ key, kind, record }: BackupEntry): void {
    const { hasKey, hasList, list: named } = this.#wanted
    // Only an owner has a replica, and an owner has the whole list.
    const list = kind === 'replica' ? listOf(key) : undefined
    if (list !== undefined && hasList(list)) this.wholeLists.add(list)
    if (named !== undefined && list?.startsWith(`${named}:`) === true) this.scope ??= list
    // A cached copy may be much older than the backup.
    const isCached = kind === 'kept'
    if (!isCached && (hasKey(key) || this.#isOfMembers(key, record))) this.#add(key, record)
  }

  /**
   * True for a row of the wanted team's list of members. The operator may have typed a team's name
   * in place of its id. So this also looks at each team's row `aboutId`, which has the team's name,
   * and fills `teamsOfThatName`.
   */
  #isOfMembers(key: Uint8Array, record: StoredRecord): boolean {
    const { team } = this.#wanted
    const place = team === undefined ? undefined : teamRowOf(key)
    if (place === undefined) return false
    const [teamId, rowId] = place
    const hasThatName = rowId === aboutId && newestRowOf(siblingsIn(record))?.name === team
    if (hasThatName && this.teamsOfThatName.size < namesakesMax) this.teamsOfThatName.add(teamId)
    return teamId === team
  }

  #add(key: Uint8Array, record: StoredRecord): void {
    const name = toMapKey(key)
    const held = this.records.get(name)?.record ?? emptyRecord
    if (held === emptyRecord) this.reserveMemory(valueBytes(record))
    this.records.set(name, { key, record: mergeHeld(held, record) ?? held })
  }
}

export function listOf(key: Uint8Array): string | undefined {
  const [list] = partsOf(key) ?? []
  return list && decodeUtf8(list)
}

/**
 * Returns the concurrent values of a record.
 *
 * A backup splits a large record into parts. The first parts have the values, and the last repeats
 * all siblings with only their sizes. `#add` merges the parts, so the records in
 * `SavedData.records` have all their values. But `#isOfMembers` passes single parts, and there a
 * sibling that has only a size is left out.
 */
export function siblingsIn(record: StoredRecord): Siblings {
  return maximalSiblings(record)
    .filter(isAtHand)
    .map(({ value, dot, request, wallTime, expiresAtMs }) => ({
      value,
      text: undefined,
      writer: undefined,
      writerReplica: '',
      wallTimeMs: wallTimeMs(wallTime),
      hybridTime: wallTime,
      expiresAt: expiresAtMs,
      requestId: request,
      dot: formatDot(dot)
    }))
}

/** Returns the siblings' values, or none if they have expired since. */
export function lastingValuesOf(siblings: Siblings): readonly Uint8Array[] {
  // `keptExpiryMs` gives 0 for values that never expire.
  const expiresAtMs = keptExpiryMs(siblings) || Infinity
  return expiresAtMs > Date.now() ? valuesOf(siblings) : []
}

/**
 * Stores the list of the groups that a browser remembers. One IndexedDB database has a *record* for
 * each group, with its label and its invite *link*, which holds the group's secret. All tabs of the
 * site share that database.
 *
 * A group's data is in a database of its own, its *storage*. When a member replaces the link, the
 * group *moves*: its record gets the new link, and the storage keeps the name of the link at which
 * it began (`store/peer/left-links.ts`). A *mailbox* is the group's log of edits at a relay.
 */
import { reading, resultOf } from '../../../adapters/indexeddb/requests.ts'
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../../dynamo/core/bytes/hash.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Invite } from '../../../store/api/invite.ts'
import type { Membership } from '../../people/records/host.ts'
import type { LeftStorage } from '../../../store/peer/left-links.ts'
import { utf8 } from '../../../store/support/text.ts'
import type { EarlierLink } from '../../files/earlier-links.ts'
import type { AppFolders } from './app-folders.ts'
import type { DroppedRelay } from './dropped-relays.ts'
import { withDatabase, writing } from './record-database.ts'
import type { StoredEdit } from '../../people/formats/edits-file.ts'
import { groupFrom, storedGroupOf, type StoredGroup } from '../../people/records/stored-form.ts'

export interface GroupRecord {
  readonly id: string
  readonly name: string
  readonly invite: Invite
  /**
   * The group's storages on this device that began under earlier links. Read the field through
   * `left-links.ts`.
   */
  readonly movingFrom: readonly LeftStorage[]
  /** The folders of the apps that show the group (`app-folders.ts`). */
  readonly folders?: readonly string[] | undefined
  /** Is set once the user has replaced the link, or has confirmed a replacement. */
  readonly hasMoved?: true
  /**
   * The relays that had all edits of this device at the last sync. The group's database says only
   * whether *some* mailbox has them. The field is missing until a sync has stored it.
   */
  readonly syncedRelays?: readonly string[]
  /** The replaced links that this device has yet to end (`ending-links.ts`). */
  readonly endingLinks?: readonly Invite[] | undefined
  /** Read this field through `dropped-relays.ts`. */
  readonly droppedRelays?: readonly DroppedRelay[]
  /** Only the option `people` reads and writes this field. */
  readonly membership?: Membership
  /**
   * The edits that a removed person made and the group never got. They are saved here when her old
   * storage is deleted (`groups/people/edits/unsent-edits.ts`).
   */
  readonly setAsideEdits?: readonly StoredEdit[]
  /**
   * The option `files` sets this flag before it adds a file, and clears it when a relay has all
   * files.
   */
  readonly hasUnsentFiles?: boolean
  /**
   * The option `files` copies (*carries*) files between the relays of a group that has several. It
   * lists here the relays that have all files, so that it knows whether any are left to carry.
   */
  readonly carriedRelays?: readonly string[]
  /** Only the option `files` reads and writes these links. The newest link comes first. */
  readonly earlierLinks?: readonly EarlierLink[]
  /**
   * True if this device has begun the group's data under this link, so that it has nothing to
   * download first.
   */
  readonly isFounder: boolean
  /** True if a check in the background has found changes since the group was last opened. */
  readonly hasNews: boolean
  /**
   * A logical clock that orders the list. Opening a group gives it a number above all other
   * records.
   */
  readonly lastUse: number
}

const appHashBytes = 8
const store = 'groups'

export class GroupRecords {
  /**
   * The name of the database, which the tabs also use to name their broadcast channel and their Web
   * Locks. No peer's storage can have this name.
   */
  readonly name: string
  /**
   * The name of the Web Lock that each `join` holds, also while the user is asked whether a link
   * may replace another.
   */
  readonly joiningLock: string
  readonly app: AppFolders
  readonly #suffix: string

  /**
   * The app's name may be any text, so it is hashed. A hash has none of the characters that
   * separate the parts of a database's name.
   */
  constructor(appName: string, app: AppFolders) {
    this.app = app
    this.#suffix = appName && `-${toHex(sha256(utf8(appName)).subarray(0, appHashBytes))}`
    this.name = `dynamesh-groups${this.#suffix}`
    this.joiningLock = `${this.name}:joining`
  }

  /**
   * Returns the name of the storage that began with this link. Apps with different names that open
   * the same link get separate storages, and so are two members.
   */
  storageOf({ cluster }: Invite): string {
    return cluster + this.#suffix
  }

  /** Reads all records, also those of other folders, beginning with the one that was used last. */
  read(): Promise<readonly GroupRecord[]> {
    return withDatabase(this.name, store, database => reading(database, store, recordsIn))
  }

  /** Reads the records that this app shows. */
  async readShown(): Promise<readonly GroupRecord[]> {
    return (await this.read()).filter(record => this.app.shows(record))
  }

  /**
   * Stores the record that `decide` returns, if any. The read and the write are one transaction, so two
   * tabs that open one link add one group. It is durable, because a secret may have no other copy.
   */
  write<Written extends GroupRecord | undefined>(
    decide: (records: readonly GroupRecord[]) => Written
  ): Promise<Written> {
    return writing(this.name, store, async transaction => {
      const records = await recordsIn(transaction)
      const record = decide(records)
      if (record === undefined || records.includes(record)) return record
      // A link has one record, so a group that moves to a known link takes the place of its record.
      const twin = records.find(other => other.id !== record.id && hasSameLink(other, record))
      if (twin !== undefined) transaction.objectStore(store).delete(twin.id)
      transaction.objectStore(store).put(rowOf(record))
      return record
    })
  }

  /**
   * Stores a record in today's form, so that this tab takes over a move that release 0.9.0 has left
   * half done.
   *
   * An ordinary write leaves that release's form of `movingFrom` on the disk, as long as the record
   * still has the very array that was read (`movingFromOnDisk` says why). This method writes a copy
   * of the array, and so today's form is stored.
   *
   * Call it only under the group's lock for moves, so that no other tab is in the middle of one.
   */
  rewrite(id: string): Promise<GroupRecord> {
    return this.write(records => {
      const record = recordWithId(records, id)
      return { ...record, movingFrom: [...record.movingFrom] }
    })
  }

  /** Deletes a record, unless another tab has replaced its link meanwhile. */
  delete(record: GroupRecord): Promise<void> {
    return writing(this.name, store, async transaction => {
      if ((await recordsIn(transaction)).some(other => hasSameLink(other, record)))
        transaction.objectStore(store).delete(record.id)
    })
  }

  /** Works like `write`, for all records at once. A record that `decide` leaves out is deleted. */
  writeAll(
    decide: (records: readonly GroupRecord[]) => readonly GroupRecord[]
  ): Promise<{ readonly after: readonly GroupRecord[]; readonly isChanged: boolean }> {
    return writing(this.name, store, async transaction => {
      const before = await recordsIn(transaction)
      const after = decide(before)
      const gone = before.filter(({ id }) => !after.some(record => record.id === id))
      const changed = after.filter(record => !before.includes(record))
      for (const { id } of gone) transaction.objectStore(store).delete(id)
      for (const record of changed) transaction.objectStore(store).put(rowOf(record))
      return { after, isChanged: gone.length + changed.length > 0 }
    })
  }
}

export function recordWithId(records: readonly GroupRecord[], id: string): GroupRecord {
  const record = records.find(each => each.id === id)
  if (record !== undefined) return record
  // The id is not quoted, since a caller may have passed a link in its place.
  throw new StoreError(
    'ERR_NOT_FOUND',
    'This device has no group with that id. Take an id from groups.list(), or join by a link.'
  )
}

export function hasSameLink(one: GroupRecord, other: Pick<GroupRecord, 'invite'>): boolean {
  return one.invite.cluster === other.invite.cluster
}

export function nextUse(records: readonly GroupRecord[]): number {
  return (records[0]?.lastUse ?? 0) + 1
}

/**
 * Maps each `movingFrom` array that was read to the form that it has on the disk. Release 0.9.0
 * stored the field in another form, which a read converts in memory. A tab of that release may be
 * copying the group's data right now, and would delete the wrong storage if the field changed under
 * it. So a write that has not replaced the array puts the stored form back.
 */
const movingFromOnDisk = new WeakMap<GroupRecord['movingFrom'], StoredGroup['movingFrom']>()

async function recordsIn(transaction: IDBTransaction): Promise<readonly GroupRecord[]> {
  const rows = await resultOf(transaction.objectStore(store).getAll())
  const records = (rows as StoredGroup<GroupRecord>[]).map(row => {
    const record = groupFrom<GroupRecord>(row)
    movingFromOnDisk.set(record.movingFrom, row.movingFrom)
    return record
  })
  return records.sort((a, b) => b.lastUse - a.lastUse)
}

function rowOf(record: GroupRecord): StoredGroup<GroupRecord> {
  const row = storedGroupOf(record)
  return { ...row, movingFrom: movingFromOnDisk.get(record.movingFrom) ?? row.movingFrom }
}

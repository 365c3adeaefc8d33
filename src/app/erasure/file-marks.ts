/**
 * The *marks* by which a file gets into the trash (`file-trash.ts`), and the capture that makes one
 * for each file that a write *drops*: the entry had its reference before, and has it no more. Such a
 * mark shares the commit of the write. A device reports the drops that no server has seen
 * (`files/unseen-drops.ts`). A file that no entry has named never gets a mark.
 */
import { toMapKey } from '../../dynamo/core/bytes/bytes.ts'
import { RecentMap } from '../../dynamo/core/containers/recent-map.ts'
import { grantsAdding } from '../../dynamo/core/members/grants.ts'
import { isMoveTombstone } from '../../dynamo/core/move-traces.ts'
import { isAddressList } from '../../dynamo/core/forwarding-address.ts'
import { partsOf } from '../../dynamo/core/ring/two-part-key.ts'
import { isAtHand } from '../../dynamo/core/versions/record-values.ts'
import { maximalSiblings, type StoredRecord } from '../../dynamo/core/versions/record.ts'
import type { AcceptedWrite, CompanionWrite, WriteCapture } from '../../dynamo/core/write-check.ts'
import { groupOf, nameOf, pathsInBytes, userOf } from '../../files/reference.ts'
import type { Peer } from '../../store/api/peer.ts'
import { keyBytes } from '../../store/support/key-input.ts'
import { isSameData } from '../../store/support/same-data.ts'
import { textOf, utf8 } from '../../store/support/text.ts'
import { authorOf } from '../jobs/change-capture.ts'
import { digestOf } from '../jobs/stored.ts'
import { reservedKeys } from '../keys/reserved-keys.ts'
import type { CheckedModel } from '../model/checked-model.ts'
import { ownerOfFile, ownerOfList } from '../model/file-owners.ts'
import { hashOf } from '../model/ids.ts'
import { captureWrites } from '../runtime/write-check.ts'

export interface Mark {
  readonly path: string
  readonly deletedAt: number
  /**
   * It is missing if a page has deleted the file itself. `'edit'` includes the delete of the entry.
   * After a `'move'`, the entry most likely has the file in its new list.
   */
  readonly droppedBy?: 'edit' | 'move'
}

/** A path can be longer than a key, so an id has its hash. One user's marks sort together. */
export const markIdOf = (path: string): string => `${hashOf(userOf(path))}-${hashOf(path)}`

/** An app that does not run `startServer` has no sweep, so a dropped file's mark ends by itself. */
const markLifeMs = 365 * 86_400_000
/**
 * A mark counts against no quota, and a page can make up references. So marks are limited for each
 * write, and for each user as her deletes of files are. A file beyond a limit stays.
 */
const marksMax = { ofWrite: 1024, ofUser: 10_000, everyMs: 3_600_000, users: 4096 } as const

const pathsIn = (record: StoredRecord): ReadonlySet<string> =>
  new Set(
    maximalSiblings(record)
      .filter(isAtHand)
      .flatMap(({ value }) => (value === undefined ? [] : pathsInBytes(value)))
  )

const listOf = (key: Uint8Array): string => textOf(partsOf(key)?.[0] ?? new Uint8Array()) ?? ''

/**
 * From now on, the peer marks the files that the writes of these collections drop. `onDropped` hears
 * of each stored mark, except for those of moves. It must not throw.
 */
export function markDroppedFiles(
  peer: Peer,
  collections: CheckedModel['collections'] | undefined,
  onDropped?: (path: string) => void
): void {
  captureWrites(peer, collections && new DroppedFiles(collections, onDropped), 'files')
}

class DroppedFiles implements WriteCapture {
  readonly #collections: CheckedModel['collections']
  readonly #onDropped: ((path: string) => void) | undefined
  readonly #periods = new RecentMap<string, { count: number; sinceMs: number }>(marksMax.users)

  constructor(collections: CheckedModel['collections'], onDropped?: (path: string) => void) {
    this.#collections = collections
    this.#onDropped = onDropped
  }

  covers(key: Uint8Array): boolean {
    const list = listOf(key)
    const { options, encrypted } = this.#collections.get(list.slice(0, list.search(/[:/]|$/))) ?? {}
    return options !== undefined && !encrypted && !isAddressList(list)
  }

  saw(): void {
    // Marks have no order to keep.
  }

  companionsOf(write: AcceptedWrite): readonly CompanionWrite[] {
    const { written, wallMs } = write
    const droppedBy = isMoveTombstone(written) ? 'move' : 'edit'
    return this.#droppedIn(write).map(path => {
      const mark: Mark = { path, deletedAt: Math.ceil(wallMs), droppedBy }
      // The key of a companion must be new, so each write has marks of its own.
      const id = `${markIdOf(path)}-${digestOf(toMapKey(write.key), written.dot)}`
      return {
        key: keyBytes([reservedKeys.fileTrash, id]),
        value: utf8(JSON.stringify(mark)),
        expiresAtMs: mark.deletedAt + markLifeMs,
        onStored: droppedBy === 'edit' ? () => this.#onDropped?.(path) : undefined
      }
    })
  }

  #droppedIn(write: AcceptedWrite): readonly string[] {
    const named = pathsIn(write.before)
    if (named.size === 0) return []
    const { via, user } = authorOf(write)
    // An erasure deletes its files itself, and a mark would keep the name of their user.
    if (via === 'erasure') return []
    const kept = pathsIn(write.after)
    const dropped = [...named]
      .filter(path => !kept.has(path) && this.#mayDrop(write, path))
      .slice(0, marksMax.ofWrite)
    return user === undefined ? dropped : dropped.filter(() => this.#admits(user, write.wallMs))
  }

  /**
   * Ben can put a reference into an entry of his and take it out again. That must not delete a file
   * of another team, or of a list that he may only read.
   */
  #mayDrop({ key, grants }: AcceptedWrite, path: string): boolean {
    const owner = ownerOfFile(this.#collections, path)
    if (!isSameData(owner, ownerOfList(this.#collections, listOf(key)))) return false
    return grants === undefined || grantsAdding(grants, utf8(nameOf(groupOf(path)) ?? ''))
  }

  #admits(user: string, nowMs: number): boolean {
    const last = this.#periods.get(user)
    const isOver = last === undefined || nowMs - last.sinceMs > marksMax.everyMs
    const period = isOver ? { count: 0, sinceMs: nowMs } : last
    this.#periods.set(user, period)
    return ++period.count <= marksMax.ofUser
  }
}

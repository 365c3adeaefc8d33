/**
 * Turns the copies that the replica is about to drop into cached copies. Say that a device owns a
 * list until a server joins and takes it over. The device must still show that list when it is
 * offline later. The replica waits until the cached copy is on the disk, so a crash between the two
 * loses nothing.
 *
 * A server is different. It stores for others, and hands data over to free its disk, which cached
 * copies would fill again. Nor would those copies hear of later deletes. So a server keeps only
 * what its own program has written, has cached, or wants offline. That exception matters for a
 * desktop app which stores its data in a folder. It is durable, and so counts as a server, but its
 * user expects to see her own notes on a train.
 */
import { writerOf } from '../../../dynamo/core/identifiers.ts'
import { isDeleted, valueBytes, type StoredRecord } from '../../../dynamo/core/versions/record.ts'
import { isWhole } from '../../../dynamo/core/versions/record-values.ts'
import type { Drop } from '../../../dynamo/protocol/machine/effect.ts'
import type { Run } from '../../engine/driver/run.ts'
import { Mutex } from '../../support/mutex.ts'
import type { LocalView } from './local-view.ts'

export class DroppedCopies {
  readonly #view: Pick<LocalView, 'cache' | 'stored'>
  readonly #run: Pick<Run, 'options' | 'protocol'>
  /** Large copies are read one at a time, so that only one of them is in memory. */
  readonly #large = new Mutex()

  constructor(view: Pick<LocalView, 'cache' | 'stored'>, run: Pick<Run, 'options' | 'protocol'>) {
    this.#run = run
    this.#view = view
  }

  /**
   * Caches a copy that the replica is about to drop, if it is worth keeping. `cause` says why the
   * replica drops it:
   *
   * - `'spare'`: the copy is valid, and this peer just need not store it any more. It is cached,
   *   unless this is a server that has no use for it (`isUnwanted`).
   * - `'deleted'`: the key was deleted, so there is nothing to cache.
   * - `'maybe-deleted'`: the key may have been deleted while this peer was away. The copy is not
   *   cached, since that could show a deleted value.
   *
   * Whenever a value is dropped without being cached, its list stops counting as complete
   * (`invalidateListOf`). Otherwise an offline user would see a list with a hole as whole.
   *
   * The call resolves when the cached copy, or the removal of the list's mark as complete, is on
   * the disk. It also resolves if that commit fails.
   */
  async keep({ key, record, cause }: Drop): Promise<void> {
    const { cache } = this.#view
    if (cause === 'deleted') return
    await cache.load()
    const isUnwanted =
      this.#run.options.durable &&
      !cache.has(key) &&
      !cache.isInOfflineList(key) &&
      !this.#hasOwnWrite(record)
    // A tombstone is no item of its list, so dropping it leaves no hole there.
    if (isUnwanted && cause === 'spare' && isDeleted(record)) return
    if (isUnwanted || cause === 'maybe-deleted') cache.invalidateListOf(key)
    else if (isWhole(record)) await cache.keepDropped(key, record)
    else await this.#large.run(() => this.#keepLarge(key, record))
    await cache.committed(key)
  }

  /**
   * Returns true if this peer has written the record. If Ada has written it on this peer and Ben
   * has edited it since, it still counts as hers, for as long as the record lists her write as
   * superseded.
   */
  #hasOwnWrite({ siblings }: StoredRecord): boolean {
    return siblings
      .flatMap(sibling => [sibling, ...sibling.superseded])
      .some(({ request }) => writerOf(request) === this.#run.protocol.replicaId)
  }

  /** Large values have rows of their own, so `record` lacks them, and they must be read first. */
  async #keepLarge(key: Uint8Array, record: StoredRecord): Promise<void> {
    const { cache, stored } = this.#view
    const whole = cache.hasSpace(key, valueBytes(record)) ? await stored.replica(key) : undefined
    if (whole?.siblings.length === record.siblings.length) await cache.keepDropped(key, whole)
    else cache.invalidateListOf(key)
  }
}

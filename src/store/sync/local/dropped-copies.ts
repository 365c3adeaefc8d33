/**
 * Turns the copies that the replica is about to drop into cached copies. Say that a device owns a
 * list until a server joins and takes it over. The device must still show that list when it is
 * offline later. The replica waits until the cached copy is on the disk, so a crash between the two
 * loses nothing.
 *
 * A server is different. It stores for others, and hands data over to free its disk, which cached
 * copies would fill again. Nor would those copies hear of later deletes. So a server keeps only
 * what its own program has written, has cached, or wants offline. A desktop app with a folder is
 * such a server, and its user expects her own notes on a train.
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
   * Resolves when the disk has the cached copy, or, if the copy is not cached, when the disk no
   * longer marks the key's list as complete. It also resolves if that commit fails. The `cause`
   * says why the replica drops its copy. A `'deleted'` key needs no cached copy. A
   * `'maybe-deleted'` one must not be cached, since that could show a deleted value. A `'spare'`
   * copy is one that this peer need not store any more.
   *
   * Whenever a value is dropped without being cached, its list stops counting as complete
   * (`invalidateListOf`). Otherwise an offline user would see a list with a hole as whole.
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

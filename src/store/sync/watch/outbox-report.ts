/**
 * Tells the outbox what a watch knows about the keys that this device has written. A watch gets the
 * records of its list from a *source*, which is an owner's feed or this peer's own replica. Each
 * source has one such reporter (`list-follower.ts`, `replica-source.ts`).
 *
 * The *outbox*, the device's queue of its own writes, keeps a write after its acknowledgement. It
 * compares that write with the owners' record of the key, to notice if they have lost it, and to
 * drop it once it is old. Normally a change in the list brings that record. But if nobody edits the
 * list after Ada's write, no change comes, and her write would never be compared again.
 *
 * So this class goes through the outbox's keys in the list once a minute, while the source is
 * *live*, which means that it has caught up and brings changes as they happen. If the source
 * follows a key and has missed no change of it (`isCurrent`), the class reports the source's
 * record, or an empty record if the key is absent.
 */
import { toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { emptyRecord } from '../../../dynamo/core/versions/record.ts'
import { inSlices } from '../../engine/runtime/in-slices.ts'
import type { ListSource, SourceDependencies } from './list-source.ts'

const reportEveryMs = 60_000

export class OutboxReport {
  readonly #dependencies: SourceDependencies
  readonly #source: ListSource
  #cancel: (() => void) | undefined

  constructor(dependencies: SourceDependencies, source: ListSource) {
    this.#dependencies = dependencies
    this.#source = source
  }

  /** Reports now and periodically if the source is live, and otherwise ends the reports. */
  restart(): void {
    const { peer, signal, failed } = this.#dependencies
    const { clock } = peer.run
    this.#cancel?.()
    if (!this.#source.isLive) return
    this.#cancel = clock.schedule(reportEveryMs, () => this.restart())
    inSlices(clock, this.#reportEachKey(), signal).catch(failed)
  }

  *#reportEachKey(): Generator<undefined> {
    const { peer, watched } = this.#dependencies
    // The `overlay` is the outbox as the local view sees it: this device's own writes.
    const { overlay } = peer.view
    for (const key of [...overlay.keys(watched.list)]) {
      const name = toMapKey(key)
      if (this.#source.isCurrent(name))
        overlay.confirmed(key, watched.items.all.get(name)?.sourceRecord ?? emptyRecord)
      yield
    }
  }
}

/** Shows this peer's recent writes on top of the confirmed state. */
import { listPrefix } from '../../core/ring/two-part-key.ts'
import { emptyRecord, type WholeRecord } from '../../core/versions/record.ts'
import type { Run } from '../engine/run.ts'
import type { Overlay } from './overlay.ts'
import { RecentWrites, type OwnWrite } from './recent-writes.ts'

export class RecentOverlay implements Overlay {
  readonly #parts: Pick<Run, 'protocol' | 'clock'>
  #recent = new RecentWrites()
  #absences = 0

  constructor(parts: Pick<Run, 'protocol' | 'clock'>) {
    this.#parts = parts
  }

  note(written: OwnWrite): void {
    this.#writes().note(this.#parts.clock.monotonicMs(), written)
  }

  onTop(key: Uint8Array, confirmed: WholeRecord): WholeRecord {
    return this.#writes().merged(this.#parts.clock.monotonicMs(), key, confirmed)
  }

  has(key: Uint8Array): boolean {
    return this.onTop(key, emptyRecord) !== emptyRecord
  }

  keys(list: Uint8Array): Iterable<Uint8Array> {
    return this.#writes().keys(listPrefix(list))
  }

  async load(): Promise<void> {
    // Recent writes are not stored.
  }

  confirmed(): void {
    // Recent writes leave by their age.
  }

  /** They do not age while a device sleeps, so a long absence discards them: they may have been deleted since. */
  #writes(): RecentWrites {
    const { absences } = this.#parts.protocol
    if (absences !== this.#absences) this.#recent = new RecentWrites()
    this.#absences = absences
    return this.#recent
  }
}

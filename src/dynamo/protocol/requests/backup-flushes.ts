/**
 * The server's side of the `flush-backup` request, which a device sends when its user signs out.
 * The server replies once its continuous backup has all commits so far.
 *
 * Say that Ada edits a note and signs out at once. The server has stored the edit, but its backup
 * may not have it yet. Until it does, Ada's device has the only copy that would survive the loss of
 * the server's machine. The reply tells the device that this is no longer so.
 */
import type { PeerId } from '../../core/identifiers.ts'
import { Machine } from '../machine/io.ts'
import type { MessageOf } from '../wire/messages.ts'

export class BackupFlushes extends Machine<object> {
  /**
   * Flushes the backup, and then calls `done`. By default there is no backup, so `done` is called
   * at once. A server that has a backup assigns its own function to this field. That function must
   * call `done` within a bounded time, and inside a step of the protocol's state machine.
   */
  flush = (done: () => void): void => done()
  /**
   * For each peer whose flush is running, the id of its latest request. Requests that arrive
   * meanwhile replace each other, so a flood of them takes no more memory. The last one gets a
   * flush of its own afterwards.
   */
  readonly #waiting = new Map<PeerId, number>()

  answer(from: PeerId, { id }: Pick<MessageOf<'flush-backup'>, 'id'>): void {
    const isFlushing = this.#waiting.has(from)
    this.#waiting.set(from, id)
    if (isFlushing) return
    this.flush(() => {
      const latest = this.#waiting.get(from) ?? id
      this.#waiting.delete(from)
      this.io.send(from, { type: 'flushed-backup', id })
      if (latest !== id) this.answer(from, { id: latest })
    })
  }
}

/**
 * A fair lock with a lease, for the writers of each mailbox that are connected by WebSocket.
 *
 * An append is a compare-and-swap (`append-rule.ts`), and that alone always favours the fastest
 * link. Say that Ada has fibre and Ben has a poor mobile link, and both keep typing. By the time
 * that Ben's append arrives, Ada has appended again, so he loses every race. Instead, a writer who
 * has lost a race queues here. The first in the queue has the *turn*, and no other socket may
 * append until she leaves the queue or her lease ends.
 *
 * The lock is only advisory. The compare-and-swap keeps a mailbox correct, so appends by HTTP
 * ignore the queue, and the relay may forget it at any time.
 */
import type { Clock } from '../../dynamo/ports/clock.ts'

/**
 * The longest that a turn lasts, which is a few round trips of a poor link. A writer who has
 * vanished delays the others this long.
 */
const leaseMs = 3000

export interface Writer {
  grantTurn(): void
}

interface Queue {
  readonly writers: Writer[]
  cancelLease?: () => void
}

export class WriterQueues {
  readonly #clock: Pick<Clock, 'schedule'>
  readonly #queues = new Map<string, Queue>()

  constructor(clock: Pick<Clock, 'schedule'>) {
    this.#clock = clock
  }

  mayAppend(id: string, writer: Writer): boolean {
    return (this.#queues.get(id)?.writers[0] ?? writer) === writer
  }

  /**
   * Adds a writer to the queue of the mailbox `id`. If she has the turn already, she is told so
   * again, and her lease is not extended.
   */
  join(id: string, writer: Writer): void {
    const queue = this.#queues.get(id) ?? { writers: [] }
    this.#queues.set(id, queue)
    if (queue.writers[0] === writer) return writer.grantTurn()
    if (!queue.writers.includes(writer)) queue.writers.push(writer)
    if (queue.writers.length === 1) this.#grantNext(id, queue)
  }

  leave(id: string, writer: Writer): void {
    const queue = this.#queues.get(id)
    const index = queue?.writers.indexOf(writer) ?? -1
    if (queue === undefined || index < 0) return
    queue.writers.splice(index, 1)
    if (index === 0) this.#grantNext(id, queue)
  }

  #grantNext(id: string, queue: Queue): void {
    const [next] = queue.writers
    queue.cancelLease?.()
    if (next === undefined) return void this.#queues.delete(id)
    queue.cancelLease = this.#clock.schedule(leaseMs, () => this.leave(id, next))
    next.grantTurn()
  }
}

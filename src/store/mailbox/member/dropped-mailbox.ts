/**
 * Reads a group's mailbox at a relay that the app has dropped. Ada's last edit may wait only there.
 * Ben's device merges it, and its ordinary sync then uploads it to the new relay.
 *
 * Nothing is uploaded here, and this mailbox has no part in the group's state. Its relay may be
 * switched off for good, so a failure is not logged, and is retried rarely.
 */
import { backoffMs } from '../../../dynamo/core/backoff.ts'
import type { MailboxStatus } from '../../api/mailbox.ts'
import { Mutex } from '../../support/mutex.ts'
import { reasonOf } from '../../support/text.ts'
import type { Exchange } from './exchange.ts'
import { storedBytesOf } from './known-mailbox.ts'
import { Rounds } from './rounds.ts'

const pollMs = 60_000
const retryBackoff = { firstMs: 1000, longestMs: 600_000 }

export class DroppedMailbox {
  readonly #url: string
  readonly #exchange: Exchange
  readonly #changed: () => void
  readonly #rounds: Rounds
  readonly #mutex = new Mutex()
  #outcome: Pick<MailboxStatus, 'state' | 'problem'> = { state: 'checking', problem: undefined }
  #isQueued = false
  #failures = 0
  #cancelTimer: (() => void) | undefined

  constructor(url: string, exchange: Exchange, changed: () => void) {
    this.#url = url
    this.#exchange = exchange
    this.#changed = changed
    // This mailbox is expected to lack entries, since nobody uploads to it.
    this.#rounds = new Rounds(exchange, { downloading: changed, lostEntries: () => undefined })
    exchange.client.onEvent = event => {
      if (event !== 'unopened') this.resume()
    }
  }

  get status(): MailboxStatus {
    const bytes = storedBytesOf(this.#exchange.known.checkpoint.names)
    return { url: this.#url, bytes, ...this.#outcome }
  }

  /** Reads the mailbox now, and again and again until `suspend`. */
  resume(): void {
    if (this.#isQueued) return
    this.#isQueued = true
    void this.#mutex.run(() => this.#read())
  }

  /** The caller has aborted the exchange's signal. */
  suspend(problem: string): void {
    this.#cancelTimer?.()
    this.#exchange.client.close()
    this.#outcome = { state: 'away', problem }
  }

  /** Merges what is new, and schedules the next read. It never rejects. */
  async #read(): Promise<void> {
    const { run, known } = this.#exchange
    const signal = this.#exchange.signal()
    this.#isQueued = false
    this.#cancelTimer?.()
    if (signal.aborted || run.protocol.isLeaving) return
    let problem: string | undefined
    try {
      // A removed person may still write to the mailbox of a replaced link.
      await run.options.gate?.pass()
      await this.#rounds.download()
      if (!signal.aborted) await known.save()
      this.#failures = 0
    } catch (error) {
      problem = reasonOf(error)
      this.#failures += 1
    }
    if (signal.aborted) return
    this.#outcome = { state: problem === undefined ? 'synced' : 'away', problem }
    const delayMs = problem === undefined ? pollMs : backoffMs(this.#failures, retryBackoff)
    this.#cancelTimer = run.clock.schedule(delayMs, () => this.resume())
    this.#changed()
  }
}

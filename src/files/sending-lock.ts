/**
 * A mutex among tabs, which lets one tab at a time upload the device's files, so that no file
 * travels twice. It is built on a Web Lock, which `Origin` wraps.
 *
 * A tab that the browser has frozen keeps its Web Lock, and would block all uploads. So a tab that
 * waits pings the holder, and steals the lock if no answer comes. Safety does not depend on the
 * lock: the server stores each file once, whoever sends it.
 */
import type { Channel, Origin } from '../dynamo/ports/origin.ts'
import { pause } from '../store/support/pause.ts'
import { realEnvironment } from '../store/support/environment.ts'

const pingEveryMs = 1000
/**
 * The lock is stolen after this many unanswered pings. A limit in seconds would not do: a waiting
 * tab that was frozen itself would wake up, and blame the holder for the time that has passed.
 */
const unansweredMax = 4

type Send = (stolen: AbortSignal) => Promise<void>
/** What `hold` does next: wait for the lock, steal it from a silent holder, or return. */
type Next = 'wait' | 'steal' | 'done'
type Message = 'who sends?' | 'I do'

export class SendingLock {
  readonly #origin: Origin
  readonly #name: string
  readonly #channel: Channel<Message>
  #isSending = false
  #unansweredPings = 0

  constructor(origin: Origin, name: string) {
    this.#origin = origin
    this.#name = name
    // The holder answers pings, and sends no heartbeats of its own. The timers of a hidden tab may
    // run only once a minute, but it gets messages at once.
    this.#channel = origin.openChannel<Message, Message>(`sending ${name}`, message => {
      if (message === 'I do') this.#unansweredPings = 0
      else if (this.#isSending) this.#channel.post('I do')
    })
  }

  /** Runs `send` with the lock, and again if the lock was stolen from it. */
  async hold(send: Send, closed: AbortSignal): Promise<void> {
    for (let next: Next = 'wait'; next !== 'done';) {
      closed.throwIfAborted()
      next = await this.#request(next, send, closed)
    }
  }

  close(): void {
    this.#channel.close()
  }

  /**
   * Requests the lock once. The result is `'done'` if `send` has run to its end, `'steal'` if this
   * tab has given up waiting, and `'wait'` if another tab has stolen the lock during `send`.
   */
  async #request(ifHeld: 'wait' | 'steal', send: Send, closed: AbortSignal): Promise<Next> {
    const waitEnded = new AbortController()
    const stolen = new AbortController()
    let sending: Promise<void> | undefined
    let isWaitAbandoned = false
    const { ended, withdraw } = this.#origin.requestLock(this.#name, ifHeld, async () => {
      if (isWaitAbandoned) return
      waitEnded.abort()
      this.#isSending = true
      sending = send(stolen.signal)
      await sending.catch(() => {})
    })
    // The pings end when this tab gets the lock (`waitEnded`). If they end before that, the holder
    // is silent or `closed` has aborted, and the request is withdrawn.
    void this.#pingHolder(AbortSignal.any([closed, waitEnded.signal])).then(() => {
      isWaitAbandoned = !waitEnded.signal.aborted
      if (isWaitAbandoned) withdraw()
    })
    try {
      await ended
    } catch (error) {
      // `ended` rejects when the request is withdrawn, or the lock is stolen during `send`.
      if (sending === undefined && !isWaitAbandoned) throw error
      stolen.abort()
    } finally {
      waitEnded.abort()
      this.#isSending = false
    }
    if (sending === undefined) return 'steal'
    if (!stolen.signal.aborted) return sending.then(() => 'done')
    await sending.catch(() => {})
    return 'wait'
  }

  /** Pings the lock's holder, and resolves when the holder has stopped answering. */
  async #pingHolder(ended: AbortSignal): Promise<void> {
    for (this.#unansweredPings = 0; ; this.#unansweredPings++) {
      await pause(realEnvironment, pingEveryMs, ended)
      if (ended.aborted || this.#unansweredPings >= unansweredMax) return
      this.#channel.post('who sends?')
    }
  }
}

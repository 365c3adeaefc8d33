/**
 * What the tabs and workers of one site share: named channels and named locks. In a browser these
 * are BroadcastChannel and Web Locks. The simulator has its own, under virtual time.
 */

export interface Channel<Message> {
  /**
   * Sends a copy to every other open channel of this name, in order. Does nothing once the channel
   * is closed. A page that is paused in a debugger may miss it.
   *
   * @throws if the message is not plain data
   */
  post(message: Message): void
  close(): void
}

/** What a request does if somebody holds the lock. */
export type IfHeld = 'wait' | 'steal' | 'give up'

export interface LockRequest {
  /**
   * Resolves when `hold` has finished and the lock is released, and also after a request has given
   * up. Rejects if the lock is stolen, if the request is withdrawn, or if the browser denies the
   * use of locks.
   */
  readonly ended: Promise<void>
  /** Ends a request that still waits. */
  withdraw(): void
}

export interface Origin {
  openChannel<Out, In>(name: string, receive: (message: In) => void): Channel<Out>
  /**
   * Calls `hold(true)` once the lock is granted, and holds the lock until `hold` has finished or
   * the tab has gone. If somebody else has the lock and `ifHeld` is `'give up'`, it calls
   * `hold(false)`. Neither call happens before this method has returned.
   */
  requestLock(
    name: string,
    ifHeld: IfHeld,
    hold: (isGranted: boolean) => Promise<void> | void
  ): LockRequest
}

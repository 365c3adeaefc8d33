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
   * Resolves when the lock is released. Rejects if it is stolen, or if the request is withdrawn or
   * denied.
   */
  readonly ended: Promise<void>
  /** Ends a request that still waits. */
  withdraw(): void
}

export interface Origin {
  openChannel<Out, In>(name: string, receive: (message: In) => void): Channel<Out>
  /**
   * Calls `hold` later, and holds the lock until `hold` has finished or the tab has gone. A request
   * that gives up calls it with `false`.
   */
  requestLock(
    name: string,
    ifHeld: IfHeld,
    hold: (isGranted: boolean) => Promise<void> | void
  ): LockRequest
}

/**
 * A WebSocket as the relay's rules see it, so that they run on both of its *hosts*, Node.js and
 * Cloudflare. A host implements `HostSocket`, and calls a `SocketHandler`.
 */

export interface HostSocket {
  readonly isOpen: boolean
  /** The bytes that wait for the network. This is 0 on a host that cannot tell. */
  readonly bufferedBytes: number
  /** `sent` is called once the data has left the relay's memory, or was dropped. */
  send(data: string | Uint8Array, sent: () => void): void
  close(status: number): void
  /**
   * Closes the socket without waiting for the other end. The handler's `closed` is called later,
   * never from inside this call.
   */
  terminate(): void
}

/** The host calls these methods when something happens on the socket. No method throws. */
export interface SocketHandler {
  received(data: Uint8Array, isBinary: boolean): void
  /** Counts a ping or a pong of the WebSocket protocol. Returns false if that exceeds a limit. */
  receivedControl(bytes: number): boolean
  closed(): void
}

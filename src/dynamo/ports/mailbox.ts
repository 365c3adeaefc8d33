/**
 * A *mailbox* lets the browsers of a group exchange edits although they are never online together.
 * Each leaves its encrypted changes at a relay, in batches called *segments*, and fetches those of
 * the others.
 *
 * This interface is one group's mailbox at one relay. Its segments never change. The *listing* is
 * the list of their names, and a member names the listing that it knows by a hash, `knownDigest`. A
 * member uses this interface over HTTP, and the relay implements it on a bucket.
 * `docs/design/dynamo.md` has the format.
 *
 * Each call rejects with `ERR_MAILBOX` if the relay is unreachable, refuses, or makes no progress.
 * The error has `details.isUnreachable` if the relay itself has not answered.
 */
export interface MailboxPort {
  /** The listing, oldest segment first. `undefined` if its hash is still `knownDigest`. */
  list(knownDigest: string, signal?: AbortSignal): Promise<readonly string[] | undefined>
  /**
   * A long poll: resolves once the listing's hash may differ from `knownDigest`, or after a while.
   */
  wait(knownDigest: string, signal: AbortSignal): Promise<void>
  /** `undefined` for a segment that is gone. */
  read(name: string, signal?: AbortSignal): Promise<Uint8Array | undefined>
  /**
   * Adds a segment, as a compare-and-swap: the segment's header names the listing that its writer
   * knew, and the relay stores the segment only if that listing is still current. If the promise
   * rejects, the segment may have been stored all the same.
   */
  append(segment: Uint8Array, signal?: AbortSignal): Promise<AppendResult>
  /** The relay's date at its last answer, in milliseconds since 1970. 0 if it has told none. */
  relayWallMs(): number
}

/** A mailbox across a network: the calls above by HTTP, and what only a network needs. */
export interface RemoteMailbox extends MailboxPort {
  /** With `resume`, it resolves to the segment's bytes from that offset. */
  read(name: string, signal?: AbortSignal, resume?: ResumedRead): Promise<Uint8Array | undefined>
  /**
   * Opens a WebSocket to the relay, on which the relay announces new segments and answers requests.
   * The listener is never called before `openSocket` has returned. A socket with the purpose
   * `'waiting'` counts towards the relay's limit of long polls.
   */
  openSocket(listener: SocketListener, purpose?: 'waiting'): MailboxSocket
}

export interface ResumedRead {
  readonly offset: number
  /** Gets all bytes from the offset that have arrived so far. */
  progressed(bytes: Uint8Array): void
}

export interface MailboxSocket {
  /** Must not be called before the listener has received the relay's first message. */
  send(text: string): void
  close(): void
}

export interface SocketListener {
  received(text: string): void
  closed(): void
}

export type AppendResult =
  /** The segment is durable. */
  | { readonly status: 'stored' }
  /** The listing is not the one that the segment's header names. */
  | { readonly status: 'conflict' }
  | {
      readonly status: 'full'
      /**
       * By how much the mailbox may still grow. It can be negative, because a write that will free
       * space may exceed the quota a little.
       */
      readonly freeBytes: number
      /** Names the quota, for people. */
      readonly message: string
    }

declare global {
  /** The ports compile without the types of any platform. This merges with the platform's own. */
  interface AbortSignal {
    readonly aborted: boolean
  }
}

/**
 * Serves mailboxes, on Node.js and on Cloudflare. It verifies the signature of each append, and
 * tells the mailbox's subscribers once the append is durable.
 *
 * A *mailbox* is a group's log of encrypted *segments*, and its *listing* is the list of their
 * names. An append may *replace* older segments, which deletes them. A reader who has just listed
 * such a segment may still ask for it. So the server keeps each appended segment in memory for a
 * moment, and can serve it from there even if it has been replaced since.
 */
import { mailboxSegmentBytesMax } from '../../dynamo/core/limits.ts'
import type { Clock } from '../../dynamo/ports/clock.ts'
import type { AppendResult, MailboxPort } from '../../dynamo/ports/mailbox.ts'
import { readEnvelope, type SegmentHeader } from '../../relay-formats/envelope.ts'
import { listingDigest, segmentName } from '../../relay-formats/listing.ts'
import { isSignedFor } from '../../relay-formats/signature.ts'
import { RecentSegments } from './recent-segments.ts'
import { isRefusal, refusal } from './refusal.ts'

/** A bucket's `Catalog` implements this interface, and so does a Worker's `StoredMailbox`. */
export interface SegmentStorage {
  has(id: string): boolean
  list(id: string): Promise<readonly string[]>
  read(id: string, name: string): Promise<Uint8Array | undefined>
  /**
   * Appends by compare-and-swap, within the quotas. The caller has verified the signature. A stored
   * segment is durable when the promise resolves.
   */
  append(
    id: string,
    header: SegmentHeader,
    segment: Uint8Array,
    address: string
  ): Promise<AppendResult>
}

type Access = 'read' | 'write'

/** A segment that has become durable. */
export interface Appended {
  readonly name: string
  readonly header: SegmentHeader
  readonly segment: Uint8Array
}

export class MailboxServer {
  readonly #clock: Pick<Clock, 'wallMs'>
  readonly #storageFor: (access: Access) => Promise<SegmentStorage>
  /** For each mailbox, the sockets and long polls that wait for an append. */
  readonly #subscribers = new Map<string, Set<(appended: Appended) => void>>()
  readonly #recent: RecentSegments

  constructor(
    clock: Pick<Clock, 'wallMs'>,
    storageFor: (access: Access) => Promise<SegmentStorage>
  ) {
    this.#clock = clock
    this.#storageFor = storageFor
    this.#recent = new RecentSegments(clock)
  }

  has(id: string): Promise<boolean> {
    return this.#serve(async storage => storage.has(id))
  }

  names(id: string): Promise<readonly string[]> {
    return this.#serve(storage => storage.list(id))
  }

  /**
   * Resolves to true if the mailbox lists the segment. The segment itself is not fetched from a
   * bucket. With `orReplaced`, a segment that was just replaced and is still in memory counts too,
   * as it does for `read`.
   */
  async hasSegment(id: string, name: string, orReplaced: boolean): Promise<boolean> {
    const names = await this.names(id)
    return names.includes(name) || (orReplaced && (await this.#replaced(id, name)) !== undefined)
  }

  /** Reports each append to a mailbox. Returns a function that unsubscribes. */
  subscribe(id: string, subscriber: (appended: Appended) => void): () => void {
    const subscribers = this.#subscribers.get(id) ?? new Set()
    this.#subscribers.set(id, subscribers.add(subscriber))
    return () => {
      if (subscribers.delete(subscriber) && subscribers.size === 0) this.#subscribers.delete(id)
    }
  }

  /**
   * Returns the calls of one mailbox. `id` has 64 hexadecimal digits in lower case. `address` is
   * the caller's IP address, against whose quota an append may be counted.
   */
  mailbox(id: string, address = ''): MailboxPort {
    return {
      list: async knownDigest => {
        const names = await this.names(id)
        return listingDigest(names) === knownDigest ? undefined : names
      },
      wait: (knownDigest, signal) => this.#wait(id, knownDigest, signal),
      relayWallMs: () => this.#clock.wallMs(),
      read: async name =>
        (await this.#serve(storage => storage.read(id, name))) ?? this.#replaced(id, name),
      append: async segment => {
        const header = readEnvelope(segment)?.header
        if (header === undefined || segment.length > mailboxSegmentBytesMax)
          throw refusal('malformed')
        if (!isSignedFor(id, segment)) throw refusal('proof')
        const name = segmentName(header.number, segment)
        // Any reader can download the newest segment and append it again, which the storage answers
        // with `'stored'`. The subscribers are not told of such a repetition, or she could flood
        // them.
        const isRepeated = (await this.names(id)).at(-1) === name
        const result = await this.#serve(
          storage => storage.append(id, header, segment, address),
          'write'
        )
        if (result.status === 'stored' && !isRepeated) this.#publish(id, { name, header, segment })
        return result
      }
    }
  }

  /**
   * Is called before the relay answers a socket's heartbeat. The client takes that answer to mean
   * that it has missed no append, which may be untrue if another relay process has taken over the
   * storage. So the subclass `MailboxStore`, which keeps mailboxes in a bucket, checks for that
   * here.
   */
  checkFreshness(): void {}

  protected evictRecent(): void {
    this.#recent.evict()
  }

  #publish(id: string, { name, header, segment }: Appended): void {
    this.#recent.add(id, name, header, segment)
    for (const subscriber of this.#subscribers.get(id) ?? []) subscriber({ name, header, segment })
  }

  /**
   * Finds a segment that was just replaced. If the relay has emptied the mailbox since, it finds
   * none. The reader must then notice that the mailbox is empty, so that she refills it.
   */
  async #replaced(id: string, name: string): Promise<Uint8Array | undefined> {
    return (await this.has(id)) ? this.#recent.get(id, name) : undefined
  }

  /**
   * Waits until the listing differs from the known listing, or until `signal` aborts. It subscribes
   * before it lists, so that it misses no append.
   */
  async #wait(id: string, knownDigest: string, signal: AbortSignal): Promise<void> {
    const { promise: woken, resolve } = Promise.withResolvers<void>()
    const wake = (): void => resolve()
    const unsubscribe = this.subscribe(id, wake)
    signal.addEventListener('abort', wake)
    try {
      if ((await this.mailbox(id).list(knownDigest)) === undefined && !signal.aborted) await woken
    } finally {
      signal.removeEventListener('abort', wake)
      unsubscribe()
    }
  }

  /** Runs a call on the storage, and turns any failure of the storage into a refusal. */
  async #serve<Result>(
    call: (storage: SegmentStorage) => Promise<Result>,
    access: Access = 'read'
  ): Promise<Result> {
    try {
      return await call(await this.#storageFor(access))
    } catch (error) {
      throw isRefusal(error) ? error : refusal('storage', error)
    }
  }
}

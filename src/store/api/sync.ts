/**
 * Whether a device's writes have reached a server, and what becomes of those that the owners
 * refuse.
 */
import type { StoreError } from '../../dynamo/core/errors.ts'
import type { Live } from '../support/live.ts'
import type { KeyPart, KeyInput } from './keys.ts'

/**
 * Where this device's writes are.
 *
 * - `'saving'`: a call is under way.
 * - `'saved here'`: they are stored, and on the way to a server if the cluster has one.
 * - `'waiting for the network'`: they are stored, and no server can be reached.
 * - `'on the server'`: a durable peer has them all.
 * - `'refused'`: something has failed.
 *
 * The state is `'refused'` in four cases. While `refused()` lists a write, it stays so. After a
 * write call has rejected, it lasts five seconds, or until the next write begins. After a write was
 * lost with the device's storage, it lasts until the next write begins. It is also the final state
 * of a peer that has ended by other means than `stop()` or `leave()`, as after `forget`.
 */
export type SyncState =
  | 'saving'
  | 'saved here'
  | 'waiting for the network'
  | 'on the server'
  | 'refused'

/** One key, or the items of one list. */
export type SyncScope = { readonly key: KeyInput } | { readonly list: KeyPart }

/**
 * A write in this device's outbox. Edits that followed each other offline are one write, which has
 * the value of the last.
 */
export interface OutboxWrite {
  /** Names the write for as long as it is in the outbox, also after a reload. */
  readonly id: string
  /** The keys that it writes. A put, an update and a delete write one key. */
  readonly keys: readonly Uint8Array[]
  /**
   * The value for each key, or `undefined` for a delete. If the key is a collection's entry,
   * `readableValues` decodes the value.
   */
  readonly values: readonly (Uint8Array | undefined)[]
  /** The list or collection of the first key, as text. It is `undefined` for a key of one part. */
  readonly list: string | undefined
  /**
   * The item of the first key as text, which in a collection is the entry's id. For a key of one
   * part it is the whole key.
   */
  readonly item: string | undefined
  /** When the write was made, in milliseconds since 1970. */
  readonly madeAt: number
}

/** A write that no server has yet. */
export interface UnsentWrite extends OutboxWrite {
  /**
   * `'waiting'`: no peer has acknowledged it. `'held'`: only peers that are not durable have.
   * `'refused'`: the owners do not take it.
   */
  readonly state: 'waiting' | 'held' | 'refused'
}

/**
 * A write that the owners refused after its call had resolved. Reads on this device no longer show
 * it. It is kept until the application retries or discards it.
 */
export interface RefusedWrite extends OutboxWrite {
  /**
   * Why it was refused: `ERR_FORBIDDEN`, `ERR_REJECTED`, `ERR_LIST_FULL`, `ERR_MAX_KEYS` or
   * `ERR_TOO_MANY_SIBLINGS`. Its `outcome` is `'indeterminate'` if an earlier attempt got no reply,
   * and so may be stored.
   */
  readonly error: StoreError
  /**
   * Shows the write on this device again, and sends it again. It takes effect only once, even if an
   * earlier attempt was stored. It does not replace what others have written meanwhile, and counts
   * as concurrent with that. Resolves when this device has stored the retry. If the owners refuse
   * it again, it is listed again.
   *
   * @example for (const write of peer.refused().snapshot()) await write.retry()
   */
  retry(): Promise<void>
  /**
   * Deletes the write for good.
   *
   * @example for (const write of peer.refused().snapshot()) await write.discard()
   */
  discard(): Promise<void>
}

/** The refused writes, oldest first. */
export type RefusedWrites = readonly RefusedWrite[] & {
  /** Set once the peer has stopped. After `forget` the list is empty. */
  readonly error?: StoreError
}

export interface OutboxCalls {
  /**
   * The writes that no server has yet, oldest first. With `replicas: 'all'`, a write leaves this list
   * once it is in the device's own replica, and `sync()` and `group()` say who else has it.
   *
   * @example for (const { list, item, state } of await peer.outbox()) console.log(list, item, state)
   */
  outbox(): Promise<readonly UnsentWrite[]>
  /**
   * The writes that the owners refused after their calls had resolved, oldest first. They survive a
   * reload, and all tabs see the same. One that was refused for want of a grant is sent again by
   * itself when the ticket has that grant.
   *
   * @example peer.refused().subscribe(writes => console.log(writes.map(({ item, error }) => [item, error.code])))
   */
  refused(): Live<RefusedWrites>
}

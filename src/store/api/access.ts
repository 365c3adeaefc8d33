/** The public types of tickets, grants and revocation. */
import type { TicketRole } from '../../dynamo/core/members/ticket.ts'

/**
 * Fetches a ticket for this peer from your server. `signal` aborts when the peer has stopped
 * waiting.
 */
export type TicketSource = (request: {
  readonly peerId: string
  readonly signal: AbortSignal
}) => string | Promise<string>

/** Rights to some keys. */
export interface TicketGrant {
  /**
   * Covers this key or list, and all that continue it with `/` or `:`. A two-part key counts as
   * `list/item`. So `'user:4'` covers `'user:4/cart'`, `['user:4', 'cart']` and
   * `collection('user').in('4')`, and nothing of `'user:42'`. `['cart', '4']` covers that item, and
   * also `['cart', '4:x']`. `[]` covers every key but the accounts of `dynamesh/better-auth`.
   * `['user:4/']` covers the entries of that list, and no list below it. A grant that covers a key
   * also covers the room of that name, and `':presence:hall'` covers only the room `'hall'`.
   *
   * A slash after a colon belongs to a list's name. So only `'user:4/x'` covers `.in('4/x')`, and
   * only `['user:4', 'x']` names the entry `x` of `.in('4')`. The text `'user:4/'` could mean
   * either, and is refused.
   *
   * For a name that a user chooses, take `notes.in(name).list`. In plain keys and rooms, and in the
   * names for `derive` and `files.add`, pass it through `encodeURIComponent`. The `user` of
   * `actionGrants`, `actionsOf` and files stays unencoded.
   */
  readonly prefix: string | readonly string[]
  /**
   * Covers only the key or item that `prefix` names, and no list, and so no Yjs document. Without
   * it, `['cart', '4']` lets its holder add any number of entries and lists, such as `'cart/4:a'`.
   * An exact grant for a plain key also opens the room of that name, and one for an entry opens no
   * room.
   * @default false
   */
  readonly exact?: boolean | undefined
  /** Get, range and watch. @default false */
  readonly read?: boolean | undefined
  /** Put. An update, a delete and a collection of a data type also need `read`. @default false */
  readonly write?: boolean | undefined
  /**
   * Limits `write` to the *own entries* of this user, whose ids come from `ownId(user)`, with their
   * shared text. The holder may also be seen in rooms, add files, and delete her own files. `read`
   * still covers all entries. The id proves its author while no user has a wider grant to write.
   * @default none: all entries may be written
   */
  readonly author?: string
  /**
   * Items that each list under the prefix may have. A write that adds one more fails with
   * `ERR_LIST_FULL`. The limit counts all items, whoever wrote them, and the grant with the longest
   * prefix decides. Users who add items at the same moment may exceed the limit together. While no
   * owner of the list can be reached, its writes wait on the device.
   * @default only the servers' `keysMax`
   */
  readonly itemsMax?: number | undefined
  /**
   * Names the user or her role to the servers that check a model. `grantsOf` sets it, so pass its
   * grants on in their order. A server without the model takes no write under such a ticket.
   * @default none
   */
  readonly label?: string | undefined
}

/**
 * What a client may ask of the cluster. A rate allows a burst of two seconds' worth. Past a limit,
 * calls fail with `ERR_OVERLOADED`.
 */
export interface TicketLimits {
  /**
   * Reads, writes, and the messages of watches and rooms. An update counts twice, and each rate
   * allows a burst of two seconds' worth. Past it, a read gives the device's copy, or fails with
   * `ERR_OVERLOADED`. A write waits in the outbox, unless it must read first, or you have passed a
   * `w` above 1.
   * @default 20,000
   */
  readonly requestsPerSecond?: number | undefined
  /**
   * Bytes of the keys and values that it writes. Past it, writes slow down in the same way, and
   * reads go on.
   * @default 32 MiB
   */
  readonly writtenBytesPerSecond?: number | undefined
  /**
   * Keys and lists that it watches at a time. A further one has the error `ERR_OVERLOADED`, until
   * another watch has ended.
   * @default 8,192, and further ones poll instead of failing
   */
  readonly watches?: number | undefined
}

/** What a ticket says. */
export interface TicketOptions {
  /** Name of the cluster in which the ticket counts. */
  readonly cluster: string
  /** The one peer that can use it. */
  readonly peerId: string
  /**
   * A `replica` keeps others' data and may read and write every key. An `operator` may also evict
   * and revoke.
   * @default 'client'
   */
  readonly role?: TicketRole | undefined
  /**
   * The id of the user who is logged in, for a client only. A storage serves only the first user
   * that a ticket has named. With another user's ticket, the peer does not start, or stops, with
   * `ERR_NOT_ADMITTED`, and keeps its unsent writes. The user counts as one of the grants.
   * @default none, as for a visitor
   */
  readonly user?: string | number | bigint | undefined
  /**
   * Up to 1,024, for a client only. A request costs the same however many there are. A user can
   * fill a new list offline only if a grant covers it already, as `'board:ada'` covers
   * `'board:ada:trip'`. You then cannot take that one list from her, because the wider grant still
   * covers it.
   * @default none: it may touch no key
   */
  readonly grants?: readonly TicketGrant[] | undefined
  /** For a client only. */
  readonly limits?: TicketLimits | undefined
  /**
   * Milliseconds until it expires: at least 1,000, for a client at most 30 days.
   * @default an hour for a client, no expiry for others
   */
  readonly lifetimeMs?: number | undefined
}

/** The ticket that a peer holds. */
export interface TicketInfo {
  readonly role: TicketRole
  /** Milliseconds since 1970; `undefined` for never. */
  readonly expiresAt: number | undefined
}

/** Options of `revoke`. */
export interface RevokeOptions {
  /**
   * Rejects with `ERR_FORBIDDEN` if the peer is a member. A visitor can send your ticket route any
   * id, even a server's, so pass false only for an id that you have chosen yourself.
   * @default true with an authority, false with a secret
   */
  readonly onlyClient?: boolean | undefined
  /** Ends the wait early. */
  readonly signal?: AbortSignal | undefined
}

/** What `revoke` did. */
export interface RevokeResult {
  readonly peerId: string
  /** False if it was revoked already. */
  readonly changed: boolean
  /**
   * True once another member has it, or this peer is the only one. Otherwise it spreads when this
   * peer next meets a member.
   */
  readonly confirmed: boolean
  /** What else must be done. If the cluster has a secret, you must replace the secret. */
  readonly warnings: readonly string[]
}

/** Options of `expireTickets`. */
export interface ExpireTicketsOptions {
  /**
   * The longest `lifetimeMs` of the tickets that this client was issued. The servers remember for
   * this long that the tickets have ended. A backup does not record that.
   * @default 30 days
   */
  readonly lifetimeMs?: number | undefined
  /** Ends the wait early. */
  readonly signal?: AbortSignal | undefined
}

/** What `expireTickets` did. */
export interface ExpireTicketsResult {
  /** The peer whose tickets have ended. */
  readonly peerId: string
  /**
   * True once another member knows of it, or this peer is the only one. Otherwise it spreads when
   * this peer next meets a member.
   */
  readonly confirmed: boolean
  /** What else must be done. It is always empty. */
  readonly warnings: readonly string[]
}

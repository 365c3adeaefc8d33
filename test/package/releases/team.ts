/**
 * The cluster `team` of a release. It has an authority, so it holds what needs tickets: clients
 * with refused writes, grants, cutoffs and revocations. `team-samples.ts` writes it, and
 * `team.test.ts` opens it.
 */
import * as library from '../../../src/entry/nodejs.ts'
import type { Peer, PeerOptions, TicketOptions } from '../../../src/entry/nodejs.ts'
import { patienceMs } from '../../setup/patience.ts'
import {
  deviceCalls,
  type DeviceCalls,
  type TicketRoute
} from '../../setup/releases/device-script.ts'
import type { Device } from '../../setup/releases/device.ts'
import type { StoredCollection, StoredData } from '../../setup/releases/stored-data.ts'

export interface StoredClient {
  readonly peerId: string
  readonly outbox: Awaited<ReturnType<DeviceCalls['outbox']>>
}

/**
 * The file `team.json`: what the release stored in the other files whose names begin with `team`.
 */
export interface Team {
  /** Made for these files. It guards nothing. */
  readonly key: string
  /** When the last ticket was issued, in milliseconds since 1970. */
  readonly issuedAt: number
  /**
   * Writes that were deleted, and whose tombstones are reaped. The evicted server still has them.
   */
  readonly buried: readonly {
    readonly key: string
    readonly value: string
    readonly requestId: string
  }[]
  /** What only the evicted server has. */
  readonly undelivered: StoredData
  /** What the server has, what each client shows offline, and what both have once they have met. */
  readonly served: StoredData
  readonly offline: StoredData
  readonly merged: StoredData
  /** The list that each client keeps whole, as it has it offline and after it has caught up. */
  readonly kept: { readonly offline: StoredCollection; readonly merged: StoredCollection }
  /** Each client has an unsent update with this id. */
  readonly counted: {
    readonly counters: StoredCollection
    readonly id: string
    readonly requestId: string
  }
  /** Each client was refused this write, for want of a grant. */
  readonly refused: { readonly reasons: readonly string[]; readonly data: StoredData }
  readonly clients: Readonly<Record<'folder' | 'database', StoredClient>>
  /** The tickets of three more clients, by the names of their folders. */
  readonly tickets: Readonly<Record<'guest' | 'ended' | 'revoked', string>>
}

export type Terms = Omit<TicketOptions, 'cluster' | 'peerId'>

/** A peer in a page or in this process. Both are driven by the same calls. */
export type Client = Pick<Device, 'call'>

const cluster = 'team'

export const everyGrant: Terms = { grants: [{ prefix: [], read: true, write: true }] }

export const grantsWithoutPrices: Terms = {
  grants: [
    { prefix: [], read: true },
    ...['board', 'costs', 'likes', 'tasks'].map(prefix => ({ prefix, read: true, write: true }))
  ]
}

export const ticketOf = (key: string, peerId: string, terms: Terms): string =>
  library.issueTicket(key, { cluster, peerId, ...terms })

/** The options of a client, without its ticket. */
export function clientOptions(
  key: string,
  storage: string,
  join: readonly string[] = []
): PeerOptions {
  return {
    cluster,
    authority: library.authorityOf(key),
    storage,
    join,
    listen: [],
    durable: false,
    timeoutMs: patienceMs
  }
}

export function startServer(
  key: string,
  storage: string,
  more: Partial<PeerOptions>
): Promise<Peer> {
  const ticket: PeerOptions['ticket'] = ({ peerId }) => ticketOf(key, peerId, { role: 'operator' })
  return library.createPeer({ ...clientOptions(key, storage), durable: true, ticket, ...more })
}

export function clientInProcess(ticketFor: TicketRoute): Client {
  const calls = deviceCalls(library, ticketFor)
  const call = async (name: keyof DeviceCalls, ...values: readonly unknown[]): Promise<unknown> =>
    Reflect.apply(calls[name], undefined, values)
  return { call } as Client
}

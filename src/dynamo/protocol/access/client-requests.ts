/**
 * The authorisation rules for clients. A client presents a signed *ticket*, whose *grants* say
 * which keys it may read and write. This file says which grant each type of request needs, and
 * `rights.ts` applies that to the requests that arrive.
 *
 * The compiler demands a case for every message that `wire/messages.ts` opens to clients, so a new
 * one cannot be added without a rule.
 */
import { equalBytes } from '../../core/bytes/bytes.ts'
import type { PeerId } from '../../core/identifiers.ts'
import { contextActorsMax, hintBatchMax, siblingsMax } from '../../core/limits.ts'
import { grantsKey, grantsList, type Grant } from '../../core/members/grants.ts'
import { grantsRoom } from '../../core/members/room-grants.ts'
import { isForAnyone, type ClientMessage, type KeyCopy, type Message } from '../wire/messages.ts'
import { isMintedBy } from '../../core/versions/client-dots.ts'

/**
 * The control messages by which a client maintains its connections and its view. They count towards
 * no quota, and do not pass through `isGranted`. Only `stray-put` needs a grant, the one to write
 * its key, and `rights.ts` checks that itself.
 *
 * A `stray-put` warns an owner that a late duplicate of one of the client's puts may still arrive.
 */
const controlMessages = [
  'ping',
  'view-summary',
  'view-records',
  'tickets',
  'recognise',
  'clock',
  'flush-backup',
  'stray-put'
] as const

export type ClientRequest = Exclude<
  ClientMessage,
  { readonly type: (typeof controlMessages)[number] }
>

export function isClientRequest(message: Message): message is ClientRequest {
  return isForAnyone(message) && !controlMessages.some(type => type === message.type)
}

export function mayPut(grants: readonly Grant[], put: Pick<KeyCopy, 'key'>): boolean {
  return grantsKey(grants, 'write', put.key)
}

/** Returns true if `grants` allow the request. A `handoff` needs {@link isOwnWrite} besides. */
export function isGranted(grants: readonly Grant[], request: ClientRequest): boolean {
  switch (request.type) {
    case 'forward-put':
      // Each put of a page is authorised by itself (`../requests/replica-server.ts`), so that one
      // without a grant does not stop the others.
      return [request, ...request.more].some(put => mayPut(grants, put))
    case 'fetch':
      // A `fetch` that waits is a watch, which may be of a whole list.
      return request.isList && request.waitMs > 0
        ? grantsList(grants, request.key)
        : grantsKey(grants, 'read', request.key)
    case 'fetch-range': {
      // `list` is the prefix of all the list's keys. Both bounds must begin with it, so that the
      // range stays within the list that the grant is for.
      const { list, from = list, before = list } = request
      return (
        grantsList(grants, list) &&
        [from, before].every(bound => equalBytes(bound.subarray(0, list.length), list))
      )
    }
    case 'follow-list':
      return grantsList(grants, request.list)
    case 'visit':
      // A `visit` enters a presence room. Only a member may do that as another host of the room.
      return !request.isHost && grantsRoom(grants, 'read', request.room)
    case 'handoff':
      // Each entry is authorised by itself, so that one without a grant does not hold the others
      // back.
      return request.entries.length <= hintBatchMax
  }
}

/**
 * Returns true if a client may hand over this entry of a `handoff`. Its record must not be
 * oversized, and the client must be allowed to write the key. Also, each value must have a *dot* (a
 * version id) that the client has made itself: Ada may deliver her own writes, but none that claim
 * to be Ben's.
 */
export function isOwnWrite(
  client: PeerId,
  grants: readonly Grant[],
  { key, record }: KeyCopy
): boolean {
  const { siblings, context } = record
  if (siblings.length > 2 * siblingsMax || context.vector.size > contextActorsMax + siblings.length)
    return false
  return (
    grantsKey(grants, 'write', key) && siblings.every(({ dot }) => isMintedBy(client, dot.actor))
  )
}

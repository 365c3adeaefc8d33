/**
 * Builds the reply to a request that a peer will not serve, for example because it is overloaded,
 * does not own the key, or the client has no permission.
 *
 * A refusal has the type of reply that the request normally gets, with a `status` that gives the
 * reason, and with empty content. Two replies have no status: a refused `handoff` lists nothing as
 * stored, and a refused `compare` says that this peer is no owner.
 */
import { type Message, type MessageOf, type ReplicaStatus, nothingWritten } from './messages.ts'

/** The content of an `inspected` reply that reports nothing. */
export const nothingInspected = {
  keys: [],
  last: new Uint8Array() as Uint8Array,
  copies: 0,
  later: [],
  hints: 0,
  clients: []
} as const
/** The content of a `list-page` reply that has no items. */
export const noListPage = {
  mayLag: false,
  from: 0,
  state: undefined,
  items: new Uint8Array() as Uint8Array,
  last: undefined,
  isEnd: false,
  version: 0,
  check: 0,
  isOrphaned: false
} as const

export function refusalOf(
  request: MessageOf<
    | 'fetch'
    | 'fetch-range'
    | 'follow-list'
    | 'replicate'
    | 'forward-put'
    | 'handoff'
    | 'compare'
    | 'inspect'
    | 'visit'
  >,
  status: ReplicaStatus
): Message {
  const { id } = request
  switch (request.type) {
    case 'fetch':
      return { type: 'fetched', id, status, record: undefined, hasGaps: false, version: 0 }
    case 'fetch-range':
      return {
        type: 'fetched-range',
        id,
        status,
        entries: [],
        isEnd: false,
        hasGaps: false,
        isOrphaned: false
      }
    case 'follow-list':
      return { type: 'list-page', id, status, ...noListPage }
    case 'replicate':
      return { type: 'replicated', id, status, more: request.more.map(() => status), alone: [] }
    case 'forward-put': {
      const refusal = { status, ...nothingWritten, quorum: undefined }
      return {
        type: 'put-result',
        id,
        status,
        ...nothingWritten,
        more: request.more.map(() => refusal)
      }
    }
    case 'handoff':
      return { type: 'handed-off', id, stored: [], copies: [] }
    case 'inspect':
      return { type: 'inspected', id, status, ...nothingInspected }
    case 'visit':
      return { type: 'visitors', id, status, from: 0, to: 0, changes: undefined }
    case 'compare':
      return { type: 'compared', id, isOwner: false, later: [], nodes: [] }
  }
}

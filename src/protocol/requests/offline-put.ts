/** The put of a client that reaches no coordinator. It mints a dot of its own, and keeps the write with a hint for every owner. */
import type { PeerId } from '../../core/identifiers.ts'
import { ownersOf } from '../partition/routing.ts'
import { acknowledgement, type PutAnswer, type PutCoordinatorParts } from './put-coordinator.ts'
import type { PutCall, PutStatus } from '../wire/messages.ts'
import { nothingWritten } from '../wire/refusals.ts'

/** The target of hints while no member is known. It owns nothing, so its hints pass to the owners once there are some. */
const unknownOwner = 'owners' as PeerId

export function putOffline(
  { routing, operations, hints, rpc }: PutCoordinatorParts,
  put: PutCall,
  done: (answer: PutAnswer) => void
): void {
  const { self } = routing
  const owners = ownersOf(routing, put.key)
  const targets = owners.length > 0 ? owners : [unknownOwner]
  let answer: PutAnswer = { ...nothingWritten, status: put.w > 1 ? 'quorum' : 'ok', acknowledged: [self], hinted: [self], n: owners.length }
  const end = (refusal?: PutStatus): void => {
    rpc.forget(id)
    done(refusal === undefined ? answer : { ...nothingWritten, status: refusal })
  }
  const id = rpc.expect({ replyType: 'replicated', replied: from => from === self && end(), unsent: () => undefined })
  operations.mint(self, put, {
    takesHints: record => hints.takes({ peer: self, as: 'own' }, targets, put.key, record),
    hints: record => hints.store(targets, put.key, record),
    minted: ({ dot, stamp, wallTime, siblings }) => {
      answer = { ...answer, dot, stamp, wallTime, siblings }
      return acknowledgement(self, id, put.key, targets)
    },
    refused: end,
    fail: end
  })
}

/** Valid values that several formats contain. */
import * as fc from 'fast-check'
import { encodeUtf8 } from '../../../src/dynamo/core/bytes/codec.ts'
import { issueTicket } from '../../../src/dynamo/core/members/ticket.ts'
import { toldWhole } from '../../../src/dynamo/core/versions/record-values.ts'
import type { WholeRecord } from '../../../src/dynamo/core/versions/record.ts'
import type { MemberSigner } from '../../../src/dynamo/core/members/member-record.ts'
import type { Random } from '../../../src/dynamo/ports/random.ts'
import { peerName, simulatedSigner } from '../../../src/simulation/cluster/simulated-identity.ts'
import { messagesByType } from '../../setup/dynamo/message-arbitraries.ts'

export function some<Value>(arbitrary: fc.Arbitrary<Value>): Promise<readonly Value[]> {
  return fc.sample(arbitrary, { seed: 1, numRuns: 12 })
}

export const key: Uint8Array = encodeUtf8('cart:42')
export const signer: MemberSigner = simulatedSigner(peerName(0))
export const fixedRandom: Random = { bytes: length => new Uint8Array(length).fill(7) }
export const records: readonly WholeRecord[] = (await some(messagesByType.replicate)).map(
  ({ record }) => toldWhole(record)
)

const grants = [
  { prefix: key, read: true, write: true },
  { prefix: key, read: true, write: false, exact: true as const },
  { prefix: new Uint8Array(), read: true, write: false }
]
export const clientTicket: Uint8Array = issueTicket('shop', signer.peerId, [signer], {
  role: 'client',
  grants,
  expiresMs: 2e12,
  issuedMs: 1e12
})
export const replicaTicket: Uint8Array = issueTicket('shop', signer.peerId, [signer])

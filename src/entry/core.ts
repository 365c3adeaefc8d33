/**
 * `dynamesh/core`: pure functions that compute who owns a key, and that read the vector clocks which
 * `dynamesh/inspect` shows. They use no clock, no randomness and no I/O.
 *
 * @packageDocumentation
 */
import type * as records from '../dynamo/core/versions/record.ts'

export { type Position, position, partitionOf } from '../dynamo/core/ring/position.ts'
export {
  createRing,
  type Ring,
  type RingMember,
  type RingOptions
} from '../dynamo/core/ring/ring.ts'
export { partsOf } from '../dynamo/core/ring/two-part-key.ts'

export { type Dot, formatDot } from '../dynamo/core/versions/dot.ts'
export type { VectorEntry, VersionVector } from '../dynamo/core/versions/version-vector.ts'
export {
  type CausalContext,
  covers,
  emptyContext,
  withDots
} from '../dynamo/core/versions/causal-context.ts'
export { descends } from '../dynamo/core/versions/order.ts'
export { maximalSiblings } from '../dynamo/core/versions/record.ts'
/** One of the concurrent values of a key. */
export type Sibling<Value extends records.ValueSize = Uint8Array> = records.Sibling<Value>
/** What a replica stores for a key: its causal context and its siblings. A record is immutable. */
export type StoredRecord<Value extends records.ValueSize = Uint8Array> = records.StoredRecord<Value>

export {
  type Actor,
  type PeerId,
  type ReplicaId,
  type RequestId
} from '../dynamo/core/identifiers.ts'
export { replicaOf } from '../dynamo/core/actor-names.ts'
export {
  type ErrorClass,
  type ErrorCode,
  errorCodes,
  isStoreError,
  StoreError,
  type StoreErrorOptions,
  type WriteOutcome
} from '../dynamo/core/errors.ts'
export {
  keyBytesMax,
  membersMax,
  partitionsMax,
  partitionsMin,
  replicasMax,
  siblingsMax,
  valueBytesMax
} from '../dynamo/core/limits.ts'

/**
 * `dynamesh/core`: the values and algorithms under the store, as pure functions. No clock, no
 * randomness, no I/O; the same answers in every engine. Use it to compute who owns a key, to study
 * the ring, or to merge records outside of a store.
 */
import type * as records from '../dynamo/core/versions/record.ts'

export {
  isPartitionCount,
  type Position,
  partitionOf,
  position,
  positionBytes
} from '../dynamo/core/ring/position.ts'
export { partsOf } from '../dynamo/core/ring/two-part-key.ts'
export {
  createRing,
  type Ring,
  type RingMember,
  type RingOptions
} from '../dynamo/core/ring/ring.ts'
export {
  type PartitionMove,
  ringChange,
  type RingChange,
  type RingHealth,
  type Spread
} from '../dynamo/core/ring/change-plan.ts'

export { compareDots, type Dot, formatDot } from '../dynamo/core/versions/dot.ts'
export { type VectorEntry, type VersionVector } from '../dynamo/core/versions/version-vector.ts'
export {
  type CausalContext,
  covers,
  emptyContext,
  equalContexts,
  joinContexts,
  withDots
} from '../dynamo/core/versions/causal-context.ts'
export { compareRecords, descends } from '../dynamo/core/versions/order.ts'
export {
  emptyRecord,
  isDeleted,
  maximalSiblings,
  mergeRecords
} from '../dynamo/core/versions/record.ts'
export { putSibling } from '../dynamo/core/versions/puts.ts'
export { withDot } from '../dynamo/core/versions/coordinated-puts.ts'
export { recordHash } from '../dynamo/core/versions/record-hash.ts'
/** One of the concurrent values of a key. */
export type Sibling<Value extends records.ValueSize = Uint8Array> = records.Sibling<Value>
/** Everything known about a key. Never changed in place. */
export type StoredRecord<Value extends records.ValueSize = Uint8Array> = records.StoredRecord<Value>

export {
  type Actor,
  actorOf,
  epochOf,
  type PeerId,
  type ReplicaId,
  replicaOf,
  type RequestId
} from '../dynamo/core/identifiers.ts'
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

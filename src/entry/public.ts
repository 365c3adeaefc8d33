/** What both entry points export beside `createPeer`. */
export type {
  Codec,
  CodecCollection,
  CodecCollectionOptions,
  Encrypted,
  Collection,
  CollectionOptions,
  CollectionReads,
  Context,
  ContextInput,
  DeleteOptions,
  DeleteResult,
  Entries,
  EntriesOptions,
  Entry,
  GetOptions,
  GetResult,
  HintInfo,
  Item,
  KeyInfo,
  KeyInput,
  KeyPart,
  KeyPlacement,
  LiveEntries,
  LiveEntry,
  Peer,
  PeerEvents,
  PeerOptions,
  PeerStatus,
  Presence,
  PutOptions,
  PutResult,
  RangeChange,
  RangeEntry,
  RangeOptions,
  RangeResult,
  RequestOptions,
  RingInfo,
  SiblingInfo,
  SyncScope,
  SyncState,
  UpdateChange,
  UpdateOptions,
  ValueInput,
  Visitor,
  WatchChange,
  WatchOptions,
  WatchRangeOptions,
  WriteOptions
} from '../store/api/peer.ts'
export type {
  ChangePlan,
  EvictOptions,
  EvictResult,
  MemberInfo,
  MemberStatus,
  MembershipChange,
  MoveSize,
  NewMember
} from '../store/api/members.ts'
export type { BackupProgress, BackupSource, ForgetOptions, ForgetResult, ImportOptions, ImportResult } from '../store/api/device.ts'
export type { MoveCount, MoveProgress } from '../protocol/machine/move-progress.ts'
export type { PartitionMove, RingChange, RingHealth, Spread } from '../core/ring/change-plan.ts'
export type { Role } from '../core/members/ticket.ts'
export type { RevokeOptions, RevokeResult, TicketGrant, TicketInfo, TicketOptions, TicketSource } from '../store/api/access.ts'
export type { Logger } from '../ports/logger.ts'
export type { JoinFailure, Link } from '../store/cluster/links.ts'
export type { ConnectionInfo, IceServer, Obstacle } from '../ports/network.ts'
export type { ScanRange, Storage, StorageOperation, StorageRow, StorageStatus } from '../ports/storage.ts'
export { type ErrorClass, type ErrorCode, isStoreError, StoreError, type WriteOutcome } from '../core/errors.ts'
export { createSecret } from '../platforms/secret.ts'
export { counter, type DataType, flag, map, number, record, register, set, text, type ValueOf } from '../store/collections/data-types/data-types.ts'
export { encrypted, type EncryptionKey } from '../store/collections/encrypted.ts'
export { asContext } from '../store/input/key-input.ts'
export type { Json } from '../store/api/json.ts'
export type { Live } from '../store/runtime/live.ts'
export { json } from '../store/collections/json-codec.ts'
export { memoryStorage } from '../adapters/memory/memory-storage.ts'
export type { MisconductReport } from '../store/cluster/misconduct.ts'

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
} from '../store/api.ts'
export type {
  ChangePlan,
  EvictOptions,
  EvictResult,
  MemberInfo,
  MemberStatus,
  MembershipChange,
  MoveSize,
  NewMember
} from '../store/member-api.ts'
export type { BackupProgress, BackupSource, ForgetOptions, ForgetResult, ImportOptions, ImportResult } from '../store/device/device-api.ts'
export type { MoveCount, MoveProgress } from '../protocol/machine/move-progress.ts'
export type { PartitionMove, RingChange, RingHealth, Spread } from '../core/ring/change-plan.ts'
export type { Role } from '../core/members/ticket.ts'
export type { RevokeOptions, RevokeResult, TicketGrant, TicketInfo, TicketOptions, TicketSource } from '../store/access/access-api.ts'
export type { Logger } from '../ports/logger.ts'
export type { JoinFailure, Link } from '../store/links.ts'
export type { ConnectionInfo, IceServer, Obstacle } from '../ports/network.ts'
export type { ScanRange, Storage, StorageOperation, StorageRow, StorageStatus } from '../ports/storage.ts'
export { type ErrorClass, type ErrorCode, isStoreError, StoreError, type WriteOutcome } from '../core/errors.ts'
export { createSecret } from './secret.ts'
export { counter, type DataType, flag, map, number, record, register, set, text, type ValueOf } from '../store/data-types/data-types.ts'
export { encrypted, type EncryptionKey } from '../store/collections/encrypted.ts'
export { asContext } from '../store/key-input.ts'
export type { Json } from '../store/json-types.ts'
export type { Live } from '../store/live.ts'
export { json } from '../store/json-codec.ts'
export { memoryStorage } from '../adapters/memory/memory-storage.ts'
export type { MisconductReport } from '../store/misconduct.ts'

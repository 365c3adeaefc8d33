/** The exports that the browser's and the Node.js entry of `dynamesh` have in common. */
export type { Remarks, SchemaIssue } from '../store/api/remarks.ts'
export type {
  Codec,
  CodecCollection,
  CodecCollectionOptions,
  Encrypted,
  Collection,
  CollectionOptions,
  CollectionReads,
  DataTypeCollection,
  DataTypeCollectionOptions,
  Entries,
  EntriesOptions,
  Entry,
  EntryCheck,
  EntryWrite,
  Item,
  Known,
  LiveEntries,
  LiveEntry
} from '../store/api/collections.ts'
export type {
  Batch,
  BatchCollection,
  BatchEntryOptions,
  BatchOptions,
  BatchPutOptions,
  BatchResult
} from '../store/api/batch.ts'
export type { MoveOptions, MoveResult } from '../store/api/move.ts'
export type { ChangesOptions, CollectionChanges, ListChanges } from '../store/api/changes.ts'
export type { ClearCollectionOptions, ClearOptions, ClearResult } from '../store/api/clearing.ts'
export type { Context, ContextInput, KeyInput, KeyPart, ValueInput } from '../store/api/keys.ts'
export type {
  DeleteOptions,
  DeleteResult,
  GetOptions,
  GetResult,
  PutOptions,
  PutResult,
  RangeChange,
  RangeEntry,
  RangeOptions,
  RangeResult,
  RequestOptions,
  SiblingInfo,
  UpdateChange,
  UpdateOptions,
  WatchChange,
  WatchOptions,
  WatchRangeOptions,
  WriteOptions
} from '../store/api/requests.ts'
export type { HintInfo, KeyInfo, KeyPlacement, PeerStatus, RingInfo } from '../store/api/status.ts'
export type { GroupOptions, GroupState } from '../store/api/group.ts'
export type { MailboxState, MailboxStatus } from '../store/api/mailbox.ts'
export type { ListInput, OfflineList, OfflineState } from '../store/api/offline.ts'
export type { DevicePart, PartWork, Problem, SentOptions } from '../store/api/parts.ts'
export type { Peer } from '../store/api/peer.ts'
export type { PeerEvents } from '../store/api/events.ts'
export type { PeerOptions } from '../store/api/options.ts'
export type { Presence, Visitor, Visitors } from '../store/api/presence.ts'
export type {
  OutboxWrite,
  RefusedWrite,
  RefusedWrites,
  SyncScope,
  SyncState,
  UnsentWrite
} from '../store/api/sync.ts'
export type {
  ChangePlan,
  EvictOptions,
  EvictResult,
  MemberInfo,
  MemberStatus,
  MembershipChange,
  MemberUpdate,
  MoveSize,
  NewMember
} from '../store/api/members.ts'
export type {
  BackupProgress,
  BackupSource,
  ForgetOptions,
  ForgetResult,
  ExportOptions,
  ImportOptions,
  ImportResult,
  StopOptions
} from '../store/api/device.ts'
export type { MoveCount, MoveProgress } from '../dynamo/protocol/machine/move-progress.ts'
export type {
  PartitionMove,
  RingChange,
  RingHealth,
  Spread
} from '../dynamo/core/ring/change-plan.ts'
export type { TicketRole } from '../dynamo/core/members/ticket.ts'
export type {
  ExpireTicketsOptions,
  ExpireTicketsResult,
  RevokeOptions,
  RevokeResult,
  TicketGrant,
  TicketInfo,
  TicketLimits,
  TicketOptions,
  TicketSource
} from '../store/api/access.ts'
export type { Logger } from '../dynamo/ports/logger.ts'
export type { JoinFailure, Link } from '../store/api/status.ts'
export type { ConnectionInfo, IceServer, Obstacle, RelayStatus } from '../dynamo/ports/network.ts'
export type {
  ScanRange,
  Storage,
  StorageOperation,
  StorageRow,
  StorageStatus
} from '../dynamo/ports/storage.ts'
export {
  type ErrorClass,
  type ErrorCode,
  isStoreError,
  StoreError,
  type WriteOutcome
} from '../dynamo/core/errors.ts'
export { createSecret } from '../platforms/secret.ts'
export { createInvite, replaceInvite } from '../platforms/invite.ts'
export { readOnlyInvite } from '../store/peer/read-only-invite.ts'
export { isReadOnly, supersedes } from '../store/peer/derived-invites.ts'
export { inviteLink, readInvite } from '../store/engine/invite/invite.ts'
export { readNamedInvite } from '../store/engine/invite/named-invite.ts'
export type { Invite, InviteOptions, NamedInvite } from '../store/api/invite.ts'
export {
  counter,
  flag,
  lastWriteWins,
  map,
  number,
  record,
  register,
  set,
  storedAs,
  text
} from '../store/crdt/data-types.ts'
export type { Conflict, Conflicts, WrittenValue } from '../store/api/conflicts.ts'
export { resolveConflicts, type ResolveOptions } from '../store/peer/collections/resolve.ts'
export { authored } from '../store/crdt/authored.ts'
export { multiValue } from '../store/crdt/multi-value.ts'
export type {
  Authorship,
  ConcurrentValue,
  DataType,
  MultiValue,
  ValueOf
} from '../store/api/data-types.ts'
export { encrypted, type EncryptionKey } from '../store/peer/collections/encrypted.ts'
export { asContext } from '../store/api/keys.ts'
export type { Json } from '../store/api/json.ts'
export type { Live } from '../store/support/live.ts'
export { moveEntry, moveInBatch } from '../store/peer/collections/move.ts'
export { json } from '../store/peer/collections/json-codec.ts'
export { memoryStorage } from '../adapters/memory/memory-storage.ts'
export type { MisconductReport } from '../store/api/status.ts'
export { type ReadableValue, readableValues } from '../store/peer/operations/readable-values.ts'

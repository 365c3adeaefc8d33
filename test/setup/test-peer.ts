/**
 * A real peer as tests use it, whether it is a process (`peer-process.ts`) or a tab
 * (`tab-peer.ts`).
 */
import type {
  DeleteOptions,
  GetOptions,
  MemberInfo,
  PeerStatus,
  PutOptions,
  SiblingInfo,
  ValueInput
} from '../../src/entry/nodejs.ts'
import type { StorageRow } from '../../src/dynamo/ports/storage.ts'
import type { CartItem } from './cart.ts'

export interface ReadAnswer {
  readonly values: readonly Uint8Array[]
  /** Values, and deletes that are concurrent with one (`text` is undefined). */
  readonly siblings: readonly Pick<SiblingInfo, 'text' | 'dot' | 'writer'>[]
  readonly context: Uint8Array
}

export interface WriteAnswer {
  readonly context: Uint8Array
  readonly dot: string
  readonly acknowledged: readonly string[]
}

export interface DeleteAnswer {
  readonly context: Uint8Array
  readonly existed: boolean
}

/** The keys that a peer stores, each with the hash of its copy. */
export type StoredKeys = ReadonlyMap<string, string>

export interface MemorySample {
  /** Which run of the peer was measured: it changes with every start. */
  readonly life: number
  readonly ageMs: number
  readonly heapBytes: number
  readonly residentBytes: number | undefined
}

export interface TestPeer {
  readonly name: string
  readonly peerId: string
  /** False while it is known to be away. */
  readonly isServing: boolean
  /** Unexpected errors at this peer. */
  readonly complaints: readonly string[]
  /** Errors are `StoreError`s. If the peer went away, the outcome is `indeterminate`. */
  get(key: string, options?: GetOptions): Promise<ReadAnswer>
  put(
    key: string,
    context: Uint8Array | undefined,
    value: ValueInput,
    options?: PutOptions
  ): Promise<WriteAnswer>
  delete(
    key: string,
    context: Uint8Array | undefined,
    options?: DeleteOptions
  ): Promise<DeleteAnswer>
  addToCart(
    id: string,
    item: CartItem,
    options?: { readonly timeoutMs?: number }
  ): Promise<WriteAnswer>
  status(): Promise<PeerStatus>
  members(): Promise<readonly MemberInfo[]>
  keys(): Promise<StoredKeys>
  /**
   * Live bytes after a garbage collection, and all memory of the process where it has one of its
   * own.
   */
  memory(): Promise<MemorySample>
  /** Ends it as its user would. */
  stop(): Promise<void>
  /** What its disk holds, once it has stopped. */
  rows(): Promise<readonly StorageRow[]>
}

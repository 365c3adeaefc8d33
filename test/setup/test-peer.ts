/** The interface that the test uses for a peer, whether edge process or tab. */
import type { GetOptions, MemberInfo, PeerStatus, PutOptions } from '../../src/entry/nodejs.ts'
import type { StorageRow } from '../../src/ports/storage.ts'
import type { Cart, CartItem } from './cart.ts'

export interface Read {
  readonly values: readonly Uint8Array[]
  readonly writers: readonly (string | undefined)[]
  readonly context: Uint8Array
}

export interface Written {
  readonly acknowledged: readonly string[]
  readonly hinted: readonly string[]
}

export interface TestPeer {
  readonly name: string
  readonly peerId: string
  get(key: string, options?: GetOptions): Promise<Read>
  put(key: string, context: Uint8Array | undefined, value: Uint8Array, options?: PutOptions): Promise<Written>
  putCart(id: string, cart: Cart): Promise<Written>
  addToCart(id: string, item: CartItem, options?: { readonly timeoutMs?: number }): Promise<Written>
  status(): Promise<PeerStatus>
  members(): Promise<readonly MemberInfo[]>
  /** Keys that it stores. */
  keys(): Promise<readonly string[]>
  /** Ends the peer as its user would. */
  stop(): Promise<void>
  /** What its disk holds, once it has stopped. */
  rows(): Promise<readonly StorageRow[]>
}

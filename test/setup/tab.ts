/** What runs in a tab of the end-to-end test: a peer from the browser entry of the package, which the test drives with plain data. */
import {
  asContext,
  createPeer,
  indexedDbStorage,
  type GetOptions,
  type MemberInfo,
  type Peer,
  type PeerStatus,
  type PutOptions
} from '../../src/entry/browser.ts'
import { fromBase64Url, toBase64Url, toMapKey } from '../../src/core/bytes.ts'
import { rowsOnDisk } from './disk-rows.ts'
import { cartCodec, mergeCarts, withItem, type Cart, type CartItem } from './cart.ts'

export interface PlainRead {
  readonly values: readonly string[]
  readonly writers: readonly (string | undefined)[]
  readonly context: string
}

export interface PlainWrite {
  readonly acknowledged: readonly string[]
  readonly hinted: readonly string[]
}

let running: Peer | undefined

const peer = (): Peer => running ?? fail('the peer of this tab is not started')
const bytes = (text: string): Uint8Array => fromBase64Url(text) ?? fail('not base64url')
/** Native, because values have up to a mebibyte. */
const base64 = (of: Uint8Array): string => btoa(toMapKey(of))

function fail(message: string): never {
  throw new Error(message)
}

/** The functions that the test calls. Their arguments and results must be serializable. */
export const tabFunctions = {
  async start(cluster: string, join: readonly string[], storage: string): Promise<string> {
    running = await createPeer({ cluster, join, storage, tabs: 'each', settleMs: 0 })
    return running.peerId
  },
  async get(key: string, options: GetOptions): Promise<PlainRead> {
    const { values, siblings, context } = await peer().get(key, options)
    return { values: values.map(base64), writers: siblings.map(({ writer }) => writer), context: toBase64Url(context) }
  },
  put: async (key: string, context: string | undefined, value: string, options: PutOptions): Promise<PlainWrite> =>
    peer().put(key, asContext(context), bytes(value), options),
  putCart: async (id: string, cart: Cart): Promise<PlainWrite> => peer().put(`cart:${id}`, undefined, cartCodec.encode(cart)),
  addToCart: async (id: string, item: CartItem, options: { readonly timeoutMs?: number }): Promise<PlainWrite> => {
    const toAdd = [item]
    const change = (values: readonly Uint8Array[]): Uint8Array => {
      const cart = values.length === 0 ? withItem(undefined, item) : mergeCarts(values.map(value => cartCodec.decode(value)))
      return cartCodec.encode(toAdd.splice(0).reduce(withItem, cart))
    }
    return peer().update(`cart:${id}`, change, options)
  },
  status: (): PeerStatus => peer().status(),
  members: (): readonly MemberInfo[] => peer().members(),
  async keys(): Promise<readonly string[]> {
    const keys: string[] = []
    for await (const { text } of peer().keys()) keys.push(text ?? '')
    return keys
  },
  cutNetwork: (isCut: boolean): void => peer().cutNetwork(isCut),
  stop: (): Promise<void> => peer().stop(),
  /** Rows on the disk of a tab whose peer was stopped. */
  async rows(storage: string): Promise<readonly (readonly [string, string])[]> {
    const rows = await rowsOnDisk(indexedDbStorage(storage))
    return rows.map(({ key, value }) => [base64(key), base64(value)])
  }
}

Object.assign(globalThis, { tabFunctions })

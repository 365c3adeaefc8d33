/**
 * What runs in the tab of a `TabPeer`: a peer from the browser entry of the package, driven with
 * plain data.
 */
import { fromBase64Url, toBase64Url, toMapKey } from '../../src/dynamo/core/bytes/bytes.ts'
import { cartCodec, mergeCarts, withItem, type CartItem } from './cart.ts'
import { rowsOnDisk } from './storage/disk-rows.ts'
import {
  asContext,
  createPeer,
  indexedDbStorage,
  isStoreError,
  type DeleteOptions,
  type GetOptions,
  type MemberInfo,
  type Peer,
  type PeerStatus,
  type PutOptions,
  type PutResult,
  type SiblingInfo
} from '../../src/entry/browser.ts'

/** An answer, or the fields of a `StoreError`. */
export type PlainAnswer<Result> =
  | { readonly result: Result }
  | {
      readonly failure: {
        readonly code: string
        readonly outcome: string
        readonly message: string
      }
    }

interface PlainRead {
  readonly values: readonly string[]
  readonly siblings: readonly Pick<SiblingInfo, 'text' | 'dot' | 'writer'>[]
  readonly context: string
}

interface PlainWrite extends Pick<PutResult, 'dot' | 'acknowledged'> {
  readonly context: string
}

let running: Peer | undefined
const broken: string[] = []

function peer(): Peer {
  if (running === undefined) throw new Error('the peer of this tab is not started')
  return running
}

async function answer<Result>(call: () => Promise<Result>): Promise<PlainAnswer<Result>> {
  try {
    return { result: await call() }
  } catch (error) {
    if (!isStoreError(error)) throw error
    return { failure: { code: error.code, outcome: error.outcome, message: error.message } }
  }
}

function bytes(text: string): Uint8Array {
  const decoded = fromBase64Url(text)
  if (decoded === undefined) throw new Error('the value is not base64url')
  return decoded
}

/** Native, because values have up to a mebibyte. */
const base64 = (of: Uint8Array): string => btoa(toMapKey(of))
const plainWrite = ({ dot, acknowledged, context }: PutResult): PlainWrite => ({
  dot,
  acknowledged,
  context: toBase64Url(context)
})

const log = (text: string, details: object | undefined): void =>
  console.log(text, JSON.stringify(details ?? {}))
const logger = { debug: log, info: log, warn: log }

/** The functions that `TabPeer` calls. Their arguments and results must be serializable. */
export const tabFunctions = {
  async start(
    cluster: string,
    join: readonly string[],
    storage: string,
    isLogged: boolean
  ): Promise<string> {
    const started = await createPeer({
      cluster,
      join,
      storage,
      tabs: 'each',
      settleMs: 0,
      weight: 1,
      ...(isLogged && { logger })
    })
    started.addEventListener('error', ({ detail }) =>
      broken.push(`${detail.code}: ${detail.message}`)
    )
    running = started
    return started.peerId
  },
  get: (key: string, options: GetOptions): Promise<PlainAnswer<PlainRead>> =>
    answer(async () => {
      const { values, siblings, context } = await peer().get(key, options)
      return {
        values: values.map(base64),
        siblings: siblings.map(({ text, dot, writer }) => ({ text, dot, writer })),
        context: toBase64Url(context)
      }
    }),
  put: (
    key: string,
    context: string | undefined,
    value: string,
    options: PutOptions
  ): Promise<PlainAnswer<PlainWrite>> =>
    answer(async () =>
      plainWrite(await peer().put(key, asContext(context), bytes(value), options))
    ),
  addToCart: (
    id: string,
    item: CartItem,
    options: { readonly timeoutMs?: number }
  ): Promise<PlainAnswer<PlainWrite>> => {
    const toAdd = [item]
    const change = (values: readonly Uint8Array[]): Uint8Array => {
      const cart =
        values.length === 0
          ? withItem(undefined, item)
          : mergeCarts(values.map(value => cartCodec.decode(value)))
      return cartCodec.encode(toAdd.splice(0).reduce(withItem, cart))
    }
    return answer(async () => plainWrite(await peer().update(`cart:${id}`, change, options)))
  },
  delete: (
    key: string,
    context: string | undefined,
    options: DeleteOptions
  ): Promise<PlainAnswer<{ readonly existed: boolean; readonly context: string }>> =>
    answer(async () => {
      const deleted = await peer().delete(key, asContext(context), options)
      return { existed: deleted.existed, context: toBase64Url(deleted.context) }
    }),
  status: (): PeerStatus => peer().status(),
  members: (): readonly MemberInfo[] => peer().members(),
  cutNetwork: (isCut: boolean): void => peer().cutNetwork(isCut),
  /** Errors that the peer reported since it was asked last. */
  broken: (): readonly string[] => broken.splice(0),
  async keys(): Promise<readonly (readonly [string, string])[]> {
    const keys: (readonly [string, string])[] = []
    for await (const { text, hash } of peer().keys()) keys.push([text ?? '', hash])
    return keys
  },
  stop: (): Promise<void> => peer().stop({ discard: true }),
  /** Rows on the disk of a tab whose peer was stopped. */
  async rows(storage: string): Promise<readonly (readonly [string, string])[]> {
    const rows = await rowsOnDisk(indexedDbStorage(storage))
    return rows.map(({ key, value }) => [base64(key), base64(value)])
  }
}

Object.assign(globalThis, { tabFunctions })

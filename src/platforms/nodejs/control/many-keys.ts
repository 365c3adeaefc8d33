/**
 * Reads and writes many keys in one request on the *control socket*, by which the command line
 * talks to a running peer. With a connection for each key, an import would spend most of its time
 * connecting.
 */
import { setTimeout as pause } from 'node:timers/promises'
import { toBase64Url } from '../../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { valueBytesMax } from '../../../dynamo/core/limits.ts'
import type { GetOptions, GetResult, PutOptions } from '../../../store/api/requests.ts'
import type { ListPage } from './list-pages.ts'
import { bytesField, numberField, type Plain } from './plain.ts'

export interface KeyWrite {
  readonly key: Uint8Array
  readonly context: Uint8Array
  /** `undefined` deletes. */
  readonly value: Uint8Array | undefined
  readonly expiresAt?: number | undefined
}

/**
 * A page of results for `getMany`. It has the form of a list's page, but each result's field `item`
 * holds a whole key, and not the name of an item in a list.
 */
export type KeysPage = ListPage<Pick<GetResult, 'from'>>
export type Durable = { readonly durable: boolean }

export interface BulkHints {
  /** True if it is certain without a request that none of the keys has a record. */
  readonly lacksAll?: (keys: readonly Uint8Array[]) => Promise<boolean>
  /** How many changes and jobs wait in the memory of the app. */
  readonly backlog?: () => number
}

interface BulkPeer extends BulkHints {
  get(key: Uint8Array, options: GetOptions): Promise<GetResult>
  put(
    key: Uint8Array,
    context: Uint8Array | undefined,
    value: Uint8Array,
    options: PutOptions
  ): Promise<Durable>
  delete(key: Uint8Array, context: Uint8Array | undefined, options: GetOptions): Promise<Durable>
}

/** The reads that run at once. The app's own requests wait behind no more than these. */
const readsAtOnce = 64
/**
 * The writes that run at once. With more, each would take so long that its objects outlived V8's
 * young generation, and only a full garbage collection could free them.
 */
const writesAtOnce = 64
const backpressure = { backlogMin: 2048, pollMs: 250, pollsMax: 20 } as const

/**
 * The context of a key without a record. A context is normally signed, so that a caller cannot
 * alter it to supersede writes that she has not read. This empty one supersedes nothing, and
 * `putMany` passes it on as no context.
 */
const noContext = new Uint8Array()
const contextOrNone = (context: Uint8Array | undefined): Uint8Array | undefined =>
  context?.length === 0 ? undefined : context

export async function* getMany(
  peer: Pick<BulkPeer, 'get' | 'lacksAll'>,
  keys: readonly Uint8Array[],
  { signal, ...options }: GetOptions
): AsyncIterable<KeysPage> {
  for (const batch of slicesOf(keys, readsAtOnce, signal)) {
    if ((await peer.lacksAll?.(batch)) === true) {
      yield {
        items: batch.map(item => ({ item, siblings: [], context: noContext })),
        from: 'owners'
      }
      continue
    }
    const reads = await Promise.all(
      batch.map(async item => ({ item, read: await peer.get(item, options) }))
    )
    yield {
      items: reads.map(({ item, read: { siblings, context } }) => ({ item, siblings, context })),
      from: reads.find(({ read }) => read.from !== 'owners')?.read.from ?? 'owners'
    }
  }
}

/** After a failure, any of the writes may have been made. */
export async function putMany(
  peer: BulkPeer,
  writes: readonly KeyWrite[],
  { signal, ...options }: GetOptions
): Promise<Durable> {
  let durable = true
  if (peer.backlog !== undefined) await awaitBacklog(peer.backlog)
  for (const batch of slicesOf(writes, writesAtOnce, signal)) {
    const results = batch.map(({ key, context, value, expiresAt }) =>
      value === undefined
        ? peer.delete(key, contextOrNone(context), options)
        : peer.put(key, contextOrNone(context), value, { ...options, expiresAt })
    )
    await Promise.allSettled(results)
    for (const result of await Promise.all(results)) durable &&= result.durable
  }
  return { durable }
}

/**
 * Backpressure for an import. The app records each change in its history and runs its hooks more
 * slowly than an import writes, so the waiting changes would fill its memory. The backlog also
 * counts jobs that are due later, and may never get short. So the wait ends as soon as the backlog
 * stops changing.
 */
async function awaitBacklog(backlog: () => number): Promise<void> {
  for (let polls = 0, before = Infinity; polls < backpressure.pollsMax; polls++) {
    const now = backlog()
    if (now < backpressure.backlogMin || now === before) return
    before = now
    await pause(backpressure.pollMs)
  }
}

function* slicesOf<Item>(
  items: readonly Item[],
  size: number,
  signal: AbortSignal | undefined
): Iterable<readonly Item[]> {
  for (let from = 0; from < items.length; from += size) {
    if (signal?.aborted === true) throw new StoreError('ERR_ABORTED', 'Interrupted.')
    yield items.slice(from, from + size)
  }
}

/**
 * Splits the writes into frames for the control socket. Each frame has a JSON description of each
 * write, and their values joined in one buffer. A delete has no `bytes`.
 */
export function* encodeWrites(
  writes: readonly KeyWrite[]
): Iterable<readonly [writes: readonly Plain[], values: Uint8Array]> {
  let heads: Plain[] = []
  let values: Uint8Array[] = []
  let bytes = 0
  for (const { key, context, value, expiresAt } of writes) {
    const size = key.length + context.length + (value?.length ?? 0)
    if (bytes > 0 && bytes + size > valueBytesMax) {
      yield [heads, Buffer.concat(values)]
      heads = []
      values = []
      bytes = 0
    }
    heads.push({
      key: toBase64Url(key),
      context: toBase64Url(context),
      bytes: value?.length,
      expiresAt
    })
    if (value !== undefined) values.push(value)
    bytes += size
  }
  if (bytes > 0) yield [heads, Buffer.concat(values)]
}

export function decodeWrites(head: Plain, values: Uint8Array): readonly KeyWrite[] {
  let offset = 0
  return (head['writes'] as readonly Plain[]).map(write => {
    const bytes = numberField(write, 'bytes')
    return {
      key: bytesField(write, 'key') ?? new Uint8Array(),
      context: bytesField(write, 'context') ?? new Uint8Array(),
      value: bytes === undefined ? undefined : values.subarray(offset, (offset += bytes)),
      expiresAt: numberField(write, 'expiresAt')
    }
  })
}

/** What runs in a tab of the benchmark: a peer, a data channel to another tab, and IndexedDB, each measured in the same way. */
import { createPeer, type Peer } from '../../../src/entry/browser.ts'

export interface Rate {
  readonly perSecond: number
  readonly p50Ms: number
  readonly p99Ms: number
}

const value = new Uint8Array(100).fill(7)
let peer: Peer | undefined
let writes = 0
let connection: RTCPeerConnection | undefined
let channel: RTCDataChannel | undefined

/** Runs `act` repeatedly, `atOnce` at a time. */
async function measure(atOnce: number, durationMs: number, act: (worker: number) => Promise<unknown>): Promise<Rate> {
  const times: number[] = []
  const startMs = performance.now()
  const work = async (_: unknown, worker: number): Promise<void> => {
    for (let begunMs = performance.now(); begunMs - startMs < durationMs;) {
      await act(worker)
      const endedMs = performance.now()
      times.push(endedMs - begunMs)
      begunMs = endedMs
    }
  }
  await Promise.all(Array.from({ length: atOnce }, work))
  const perSecond = (times.length / (performance.now() - startMs)) * 1000
  times.sort((a, b) => a - b)
  const quantile = (share: number): number => times[Math.floor(times.length * share)] ?? 0
  return { perSecond, p50Ms: quantile(0.5), p99Ms: quantile(0.99) }
}

const ready = (): Peer => {
  if (peer === undefined) throw new Error('the peer of this tab is not started')
  return peer
}

/** Resolves once the connection knows all its addresses, so that one message each way is enough. */
async function described(of: RTCPeerConnection): Promise<RTCSessionDescriptionInit> {
  while (of.iceGatheringState !== 'complete')
    await new Promise(resolve => of.addEventListener('icegatheringstatechange', resolve, { once: true }))
  return of.localDescription?.toJSON() as RTCSessionDescriptionInit
}

async function openDatabase(): Promise<IDBDatabase> {
  const request = indexedDB.open(crypto.randomUUID(), 1)
  return new Promise((resolve, reject) => {
    request.onupgradeneeded = () => request.result.createObjectStore('rows')
    request.onsuccess = () => resolve(request.result)
    request.onerror = () => reject(request.error ?? new Error('IndexedDB did not open'))
  })
}

export const benchmark = {
  async start(cluster: string, join: readonly string[]): Promise<void> {
    peer = await createPeer({ cluster, join, storage: cluster, tabs: 'each', settleMs: 0 })
  },
  /** Milliseconds from `createPeer` until a key that others hold has been read. */
  async firstRead(cluster: string, join: readonly string[], secret: string, key: string): Promise<number> {
    const startMs = performance.now()
    peer = await createPeer({ cluster, join, secret, storage: cluster, tabs: 'each', settleMs: 0 })
    const { values, from } = await peer.get(key)
    if (values.length !== 1 || from !== 'owners') throw new Error(`the first read found ${values.length} values, from ${from}`)
    return performance.now() - startMs
  },
  leave: (): Promise<void> => ready().leave(),
  members: (): number =>
    ready()
      .members()
      .filter(({ status }) => status === 'up').length,
  links: (): readonly string[] =>
    ready()
      .status()
      .connections.map(({ transport, relayed }) => `${transport}${relayed ? ', relayed' : ''}`),
  put: (atOnce: number, durationMs: number): Promise<Rate> =>
    measure(atOnce, durationMs, () => ready().put(`key-${writes++}`, null, value)),
  get: (atOnce: number, durationMs: number): Promise<Rate> => {
    let reads = 0
    return measure(atOnce, durationMs, () => ready().get(`key-${reads++ % writes}`))
  },
  /** One durable transaction at a time. Writes that arrive meanwhile go into the next. */
  async indexedDb(atOnce: number, durationMs: number): Promise<Rate> {
    const database = await openDatabase()
    let waiting: (() => void)[] = []
    let isWriting = false
    const write = (): void => {
      const written = waiting
      waiting = []
      isWriting = written.length > 0
      if (!isWriting) return
      const transaction = database.transaction('rows', 'readwrite', { durability: 'strict' })
      for (const _ of written) transaction.objectStore('rows').put(value, `key-${writes++}`)
      transaction.oncomplete = () => {
        for (const resolve of written) resolve()
        queueMicrotask(write)
      }
    }
    const rate = await measure(
      atOnce,
      durationMs,
      () =>
        new Promise<void>(resolve => {
          waiting.push(resolve)
          if (!isWriting) queueMicrotask(() => isWriting || write())
        })
    )
    database.close()
    return rate
  },
  async offer(): Promise<RTCSessionDescriptionInit> {
    connection = new RTCPeerConnection()
    channel = connection.createDataChannel('alone')
    await connection.setLocalDescription()
    return described(connection)
  },
  /** The other end: sends back whatever comes. */
  async echo(offer: RTCSessionDescriptionInit): Promise<RTCSessionDescriptionInit> {
    connection = new RTCPeerConnection()
    connection.addEventListener('datachannel', ({ channel: theirs }) => {
      theirs.binaryType = 'arraybuffer'
      theirs.addEventListener('message', ({ data }: MessageEvent<ArrayBuffer>) => theirs.send(data))
    })
    await connection.setRemoteDescription(offer)
    await connection.setLocalDescription()
    return described(connection)
  },
  /** Trips to the other tab and back. */
  async dataChannel(answer: RTCSessionDescriptionInit | undefined, atOnce: number, durationMs: number): Promise<Rate> {
    const open = channel
    if (open === undefined) throw new Error('no data channel was offered')
    if (answer !== undefined) await connection?.setRemoteDescription(answer)
    if (open.readyState !== 'open') await new Promise(resolve => open.addEventListener('open', resolve, { once: true }))
    open.binaryType = 'arraybuffer'
    const waiting = new Map<number, () => void>()
    open.onmessage = ({ data }: MessageEvent<ArrayBuffer>) => waiting.get(new Uint8Array(data)[0] ?? 0)?.()
    return measure(atOnce, durationMs, worker => {
      const message = value.slice()
      message[0] = worker
      return new Promise<void>(resolve => {
        waiting.set(worker, resolve)
        open.send(message)
      })
    })
  }
}

Object.assign(globalThis, { benchmark })

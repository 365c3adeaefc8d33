/**
 * An app with one list, for a page or any kind of worker. While it writes, it adds items and counts
 * them in an entry that all tabs share.
 */
import {
  counter,
  createPeer,
  isStoreError,
  record,
  text,
  type PeerOptions
} from '../../../src/entry/browser-split.ts'

/** Tells the test at once, so that a tab that dies takes no acknowledgement with it. */
const tell = (kind: 'ack' | 'count' | 'counted' | 'error', what = ''): void =>
  console.log(`app ${kind} ${what}`)
const failed = (error: unknown): void =>
  tell('error', isStoreError(error) ? `${error.code} ${error.message}` : String(error))

async function start(options: PeerOptions) {
  const peer = await createPeer(options)
  const items = peer.collection('items', { of: record({ title: text(), count: counter() }) })
  peer.addEventListener('error', ({ detail }) => tell('error', `${detail.code} ${detail.message}`))
  const list = items.live()
  const drawnMs = new Promise<number>(resolve => {
    list.subscribe(({ entries, isKnown, error }) => {
      if (error !== undefined) failed(error)
      if (typeof document !== 'undefined') document.title = `${entries.length} items`
      if (isKnown) resolve(performance.now())
    })
  })
  const add = async (id = crypto.randomUUID().slice(0, 13)): Promise<void> => {
    await items.put(id, { title: id, count: 0 })
    tell('ack', id)
  }
  const count = async (): Promise<void> => {
    tell('count')
    await items.update('total', total => ({ title: 'total', count: (total?.count ?? 0) + 1 }))
    tell('counted')
  }
  const load = { isOn: false, done: Promise.resolve() }
  const write = async (pauseMs: number): Promise<void> => {
    for (load.isOn = true; load.isOn;) {
      await Promise.all([add().catch(failed), count().catch(failed)])
      await new Promise(resolve => setTimeout(resolve, pauseMs))
    }
  }
  return {
    peer,
    list,
    add,
    drawnMs,
    write: (pauseMs: number) => void (load.done = write(pauseMs)),
    rest: () => {
      load.isOn = false
      return load.done
    }
  }
}

declare global {
  var app: Awaited<ReturnType<typeof start>>
  var started: Promise<unknown>
}

/**
 * A worker starts when it is sent options, adds an item, and answers with its status or its error's
 * code.
 */
async function work({ data, ports: [port] }: MessageEvent<PeerOptions>): Promise<void> {
  try {
    const { peer, add } = await start(data)
    await add(globalThis.constructor.name)
    port?.postMessage(peer.status())
  } catch (error) {
    port?.postMessage(isStoreError(error) ? error.code : String(error))
  }
}

if (typeof document === 'undefined') {
  const listen = (event: MessageEvent<PeerOptions>): void => void work(event)
  Object.assign(globalThis, {
    onmessage: listen,
    onconnect: ({ ports }: MessageEvent) => ports.forEach(port => (port.onmessage = listen))
  })
} else {
  const options = JSON.parse(
    new URLSearchParams(location.search).get('options') ?? ''
  ) as PeerOptions
  globalThis.started = start(options).then(running => void (globalThis.app = running))
}

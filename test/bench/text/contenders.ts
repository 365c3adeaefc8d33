/**
 * dynamesh and y-websocket behind one interface. Each device reaches its server through a proxy of
 * its own, which counts the bytes.
 */
import type { Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import * as ownYjs from 'yjs'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { logOf } from '../../../src/dynamo/core/log-name.ts'
import {
  authorityOf,
  createKey,
  createPeer,
  issueTicket,
  type TicketOptions
} from '../../../src/entry/nodejs.ts'
import { syncDoc } from '../../../src/entry/yjs.ts'
import { pipeBothWays, tcpProxy } from '../../setup/links/tcp-proxy.ts'
import { startYServer, yClients } from '../rivals/y-websocket.ts'

export interface Device {
  readonly doc: ownYjs.Doc
  has(stateVector: ReadonlyMap<number, number>): boolean
  edit(update: Uint8Array): void
  saved(): Promise<void>
  /** Sent and received since it connected. */
  bytes(): number
  /** Closes the document, and opens it in a new `Doc`. */
  reopen(): Promise<ownYjs.Doc>
  close(): Promise<void>
}

export interface Contender {
  /** A device with nothing stored connects, and opens the document. */
  open(): Promise<Device>
  /** Returns the bytes of the updates that the server has for the document. */
  stop(): Promise<number>
}

const name = 'note'

export async function startDynamesh(folder: string): Promise<Contender> {
  const key = createKey()
  const access = (terms: Partial<TicketOptions>) => ({
    cluster: 'bench',
    authority: authorityOf(key),
    ticket: ({ peerId }: { readonly peerId: string }) =>
      issueTicket(key, { cluster: 'bench', peerId, ...terms })
  })
  const [port = 0, closedPort = 0] = await freePorts('127.0.0.1', 2)
  const address = (at: number): string => `/ip4/127.0.0.1/tcp/${at}/ws`
  // It announces an address where nobody listens, so that no device finds a way around its proxy.
  const server = await createPeer({
    ...access({ role: 'operator' }),
    storage: folder,
    listen: [address(port)],
    announce: [address(closedPort)]
  })
  return {
    open: async () => {
      const proxy = await countingProxy(port)
      const grants = [{ prefix: name, read: true, write: true }]
      const peer = await createPeer({
        ...access({ grants }),
        storage: 'memory',
        join: `${address(proxy.port)}/p2p/${server.peerId}`
      })
      const doc = new ownYjs.Doc()
      const note = syncDoc(peer, name, doc, { onError: error => console.error(error) })
      await note.loaded
      const close = async (): Promise<void> => {
        await note.stop()
        await peer.stop()
        proxy.close()
      }
      const reopen = async (): Promise<ownYjs.Doc> => {
        const again = new ownYjs.Doc()
        await note.stop()
        await syncDoc(peer, name, again).loaded
        return again
      }
      return {
        ...editing(ownYjs, doc),
        saved: () => note.saved(),
        reopen,
        bytes: proxy.bytes,
        close
      }
    },
    stop: async () => {
      const { entries } = await server.range(logOf(new TextEncoder().encode(name)), {
        limit: 10_000
      })
      await server.stop()
      return bytesOf(entries.flatMap(({ values }) => values))
    }
  }
}

export async function startYWebsocket(folder: string): Promise<Contender> {
  const [{ Y, connect: connectDoc }, server] = [await yClients(), await startYServer(folder)]
  return {
    open: async () => {
      const [proxy, doc] = [await countingProxy(server.port), new Y.Doc()]
      let provider = await connectDoc(proxy.port, name, doc)
      const reopen = async (): Promise<ownYjs.Doc> => {
        const again = new Y.Doc()
        provider.destroy()
        provider = await connectDoc(proxy.port, name, again)
        return again
      }
      const close = async (): Promise<void> => {
        provider.destroy()
        doc.destroy()
        proxy.close()
      }
      // It has no acknowledgements.
      return { ...editing(Y, doc), saved: () => setImmediate(), reopen, bytes: proxy.bytes, close }
    },
    stop: async () => {
      // This waits for its writes, and compacts them.
      const stored = await server.storage.getYDoc(name)
      await server.storage.destroy()
      server.close()
      return Y.encodeStateAsUpdate(stored).length
    }
  }
}

function editing(Y: typeof ownYjs, doc: ownYjs.Doc): Pick<Device, 'doc' | 'has' | 'edit'> {
  return {
    doc,
    has: stateVector =>
      [...stateVector].every(([client, clock]) => Y.getState(doc.store, client) >= clock),
    edit: update => Y.applyUpdate(doc, update)
  }
}

function bytesOf(values: readonly Uint8Array[]): number {
  return values.reduce((sum, { length }) => sum + length, 0)
}

async function countingProxy(
  to: number
): Promise<{ readonly port: number; readonly bytes: () => number; readonly close: () => void }> {
  const sockets: Socket[] = []
  const { port, close } = await tcpProxy(to, (near, far) => {
    sockets.push(near)
    pipeBothWays(near, far)
  })
  return {
    port,
    bytes: () => sockets.reduce((sum, socket) => sum + socket.bytesRead + socket.bytesWritten, 0),
    close
  }
}

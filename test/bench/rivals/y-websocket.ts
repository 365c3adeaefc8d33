/** y-websocket with its own server, which stores in LevelDB and waits for no disk. */
import { once } from 'node:events'
import type { AddressInfo, Server } from 'node:net'
import { pathToFileURL } from 'node:url'
import type * as Yjs from 'yjs'
import { installRival } from './install.ts'

interface Provider {
  once(event: 'sync', listener: () => void): void
  destroy(): void
}

interface Packages {
  readonly Y: typeof Yjs
  readonly WebSocket: unknown
  readonly WebSocketServer: new (options: object) => Server
  readonly WebsocketProvider: new (
    ...parts: [url: string, room: string, doc: Yjs.Doc, options: object]
  ) => Provider
}

interface Storage {
  getYDoc(name: string): Promise<Yjs.Doc>
  destroy(): Promise<void>
}

interface ServerModule {
  readonly setupWSConnection: (...parts: unknown[]) => void
  readonly getPersistence: () => { readonly provider: Storage }
}

export interface YClients {
  /** The documents must be of this copy of Yjs. */
  readonly Y: typeof Yjs
  /** Resolves when the document has what the server has. */
  readonly connect: (port: number, room: string, doc: Yjs.Doc) => Promise<Provider>
}

export interface YServer {
  readonly port: number
  readonly storage: Storage
  close(): void
}

export async function yClients(): Promise<YClients> {
  const { Y, WebSocket, WebsocketProvider } = await load<Packages>('index.mjs')
  const options = { WebSocketPolyfill: WebSocket, disableBc: true }
  return {
    Y,
    connect: async (port, room, doc) => {
      const provider = new WebsocketProvider(`ws://127.0.0.1:${port}`, room, doc, options)
      await new Promise<void>(resolve => provider.once('sync', resolve))
      return provider
    }
  }
}

export async function startYServer(folder: string): Promise<YServer> {
  const { WebSocketServer } = await load<Packages>('index.mjs')
  // The server takes its folder when its module is loaded, so each folder gets a module of its own.
  process.env['YPERSISTENCE'] = folder
  const { setupWSConnection, getPersistence } = await load<ServerModule>(
    `node_modules/@y/websocket-server/src/utils.js?${encodeURIComponent(folder)}`
  )
  const server = new WebSocketServer({ host: '127.0.0.1', port: 0 })
  await once(server.on('connection', setupWSConnection), 'listening')
  return {
    port: (server.address() as AddressInfo).port,
    storage: getPersistence().provider,
    close: () => void server.close()
  }
}

async function load<Module>(path: string): Promise<Module> {
  const folder = installRival(
    { yjs: '13.6.33', 'y-websocket': '3.1.0', '@y/websocket-server': '0.1.1', ws: '8.23.4' },
    {
      'index.mjs': `
        export * as Y from 'yjs'
        export { WebSocket, WebSocketServer } from 'ws'
        export { WebsocketProvider } from 'y-websocket'`
    }
  )
  return (await import(`${pathToFileURL(folder).href}/${path}`)) as Module
}

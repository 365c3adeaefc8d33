/**
 * The network of one browser: a proxy to this machine that a test can cut. Chromium's own offline
 * mode leaves open WebSockets alone.
 */
import { once } from 'node:events'
import { createServer, request, type IncomingMessage, type ServerResponse } from 'node:http'
import { connect, type AddressInfo, type Socket } from 'node:net'

export class DeviceLink {
  readonly #server = createServer((incoming, response) => this.#forward(incoming, response))
  readonly #sockets = new Set<Socket>()
  /** The port that each WebSocket leads to. */
  readonly #tunnels = new Map<Socket, number>()
  #isCut = false

  /** Returns the address to give the browser as its proxy. */
  async open(): Promise<string> {
    this.#server.on('connection', socket => {
      this.#sockets.add(
        socket.on('error', () => undefined).on('close', () => this.#sockets.delete(socket))
      )
      if (this.#isCut) socket.destroy()
    })
    this.#server.on('connect', ({ url }: IncomingMessage, socket: Socket) =>
      this.#tunnel(new URL(`http://${url}`), socket)
    )
    await once(this.#server.listen(0, '127.0.0.1'), 'listening')
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`
  }

  /** The ports to which the browser has a WebSocket. */
  get ports(): readonly number[] {
    return [...this.#tunnels.values()]
  }

  cut(isCut: boolean): void {
    this.#isCut = isCut
    if (isCut) for (const socket of this.#sockets) socket.destroy()
  }

  close(): void {
    this.cut(true)
    this.#server.close()
  }

  #forward(incoming: IncomingMessage, response: ServerResponse): void {
    const url = new URL(incoming.url ?? '')
    if (!isHere(url)) return void response.destroy()
    const { method, headers } = incoming
    const outgoing = request(
      { host: '127.0.0.1', port: url.port, path: url.pathname + url.search, method, headers },
      answer => answer.pipe(response.writeHead(answer.statusCode ?? 502, answer.headers))
    )
    incoming.pipe(outgoing.on('error', () => response.destroy()))
  }

  #tunnel(url: URL, socket: Socket): void {
    if (!isHere(url)) return void socket.destroy()
    const far = connect({ port: Number(url.port), host: '127.0.0.1', noDelay: true }, () => {
      this.#tunnels.set(socket, Number(url.port))
      socket.write('HTTP/1.1 200 OK\r\n\r\n')
      socket.pipe(far).pipe(socket)
    })
    far.on('error', () => socket.destroy())
    socket.on('close', () => {
      this.#tunnels.delete(socket)
      far.destroy()
    })
  }
}

function isHere({ hostname }: URL): boolean {
  return hostname === 'localhost' || hostname === '127.0.0.1'
}

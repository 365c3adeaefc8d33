/** The way from a browser to its servers, as proxies on loopback. It counts round trips. */
import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net'

export class LongWay {
  /** Without a delay, answers to different requests cannot be told from a chain of them. */
  oneWayMs = 0
  /** The longest chain of round trips whose last answer the browser has. */
  trips = 0
  /** The ports that cannot be reached. */
  readonly closed: Set<number> = new Set()
  readonly #proxies: Server[] = []
  readonly #sockets = new Set<Socket>()

  /** Returns a new port that leads to this one. */
  async to(port: number): Promise<number> {
    const proxy = createServer({ noDelay: true }, browser =>
      this.closed.has(port) ? browser.destroy() : this.#join(browser, port)
    )
    this.#proxies.push(proxy)
    await once(proxy.listen(0, '127.0.0.1'), 'listening')
    return (proxy.address() as AddressInfo).port
  }

  close(): void {
    for (const proxy of this.#proxies) proxy.close()
    for (const socket of this.#sockets) socket.destroy()
  }

  #join(browser: Socket, port: number): void {
    const server = connect({ host: '127.0.0.1', port, noDelay: true })
    // Loopback lacks the round trip in which TCP connects.
    const [openMs, tripsToOpen] = [performance.now() + 2 * this.oneWayMs, this.trips + 1]
    let tripsAtServer = tripsToOpen
    this.#pipe(browser, server, openMs, () => {
      const trips = Math.max(this.trips, tripsToOpen)
      return () => (tripsAtServer = Math.max(tripsAtServer, trips))
    })
    this.#pipe(server, browser, openMs, () => {
      const trips = tripsAtServer + 1
      return () => (this.trips = Math.max(this.trips, trips))
    })
  }

  /** `sent` is called when bytes leave, and its result when they arrive. */
  #pipe(from: Socket, to: Socket, openMs: number, sent: () => () => unknown): void {
    let queue: Promise<unknown> = Promise.resolve()
    const later = (arrive: () => unknown): void => {
      const dueMs = Math.max(performance.now(), openMs) + this.oneWayMs
      const waited = (): unknown =>
        this.oneWayMs > 0 &&
        new Promise(done => setTimeout(done, Math.max(dueMs - performance.now(), 0)))
      queue = queue.then(waited).then(arrive)
    }
    this.#sockets.add(from)
    from.on('data', bytes => {
      const arrived = sent()
      later(() => (arrived(), to.write(bytes)))
    })
    from.on('error', () => undefined)
    from.on('close', () => later(() => (this.#sockets.delete(from), to.end())))
  }
}

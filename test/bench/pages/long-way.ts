/** The way from a browser to its servers, as proxies on loopback. It counts round trips. */
import { once } from 'node:events'
import { connect, createServer, type AddressInfo, type Server, type Socket } from 'node:net'

export class LongWay {
  /** Without a delay, answers to different requests cannot be told from a chain of them. */
  oneWayMs = 0
  /** What all connections together carry towards the browser, while there is a delay. */
  downBytesPerMs: number = Infinity
  /** The ports that cannot be reached. */
  readonly closed: Set<number> = new Set()
  readonly #proxies: Server[] = []
  readonly #sockets = new Set<Socket>()
  /** When the browser got the last answer of a chain of one round trip, of two, and so on. */
  readonly #answeredMs: number[] = []
  #downFreeMs = 0

  /** The longest chain of round trips that had ended by this time of day. */
  tripsUntil(wallMs: number): number {
    return this.#answeredMs.filter(atMs => atMs <= wallMs).length
  }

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
    const [openMs, tripsToOpen] = [
      performance.now() + 2 * this.oneWayMs,
      this.#answeredMs.length + 1
    ]
    let tripsAtServer = tripsToOpen
    const leaves = (): number => Math.max(performance.now(), openMs)
    const leavesInTurn = (bytes: number): number =>
      (this.#downFreeMs = Math.max(leaves(), this.#downFreeMs) + bytes / this.downBytesPerMs)
    this.#pipe(browser, server, leaves, () => {
      const trips = Math.max(this.#answeredMs.length, tripsToOpen)
      return () => (tripsAtServer = Math.max(tripsAtServer, trips))
    })
    this.#pipe(server, browser, leavesInTurn, () => {
      const trips = tripsAtServer + 1
      return () => {
        while (this.#answeredMs.length < trips) this.#answeredMs.push(Date.now())
      }
    })
  }

  /** `sent` is called when bytes leave, and its result when they arrive. */
  #pipe(
    from: Socket,
    to: Socket,
    leavesMs: (bytes: number) => number,
    sent: () => () => unknown
  ): void {
    let queue: Promise<unknown> = Promise.resolve()
    const later = (arrive: () => unknown, bytes = 0): void => {
      const dueMs = leavesMs(bytes) + this.oneWayMs
      const waited = (): unknown =>
        this.oneWayMs > 0 &&
        new Promise(done => setTimeout(done, Math.max(dueMs - performance.now(), 0)))
      queue = queue.then(waited).then(arrive)
    }
    this.#sockets.add(from)
    from.on('data', bytes => {
      const arrived = sent()
      later(() => (arrived(), to.write(bytes)), bytes.length)
    })
    from.on('error', () => undefined)
    from.on('close', () => later(() => (this.#sockets.delete(from), to.end())))
  }
}

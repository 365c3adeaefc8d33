/**
 * A relay for simulations. It runs the real `MailboxStore` and `SocketSession` of `src/relay/`, on
 * a bucket in memory. Each device reaches it over a link with delays and outages (`relay-line.ts`).
 * Faults can take the relay away, crash it between two writes, roll its disk back, or break its
 * sockets.
 *
 * A `RelayLine` is that link: `travel` waits for its delay, `transmit` for its bandwidth, and
 * `stream` delivers a socket's frames in order. A *mailbox* is a group's log of encrypted
 * *segments*.
 */
import { Counts } from '../../../src/dynamo/core/containers/counts.ts'
import { StoreError } from '../../../src/dynamo/core/errors.ts'
import type {
  MailboxPort,
  MailboxSocket,
  RemoteMailbox,
  SocketListener
} from '../../../src/dynamo/ports/mailbox.ts'
import {
  MailboxStore,
  type MailboxStoreOptions
} from '../../../src/relay/mailboxes/mailbox-store.ts'
import { isSegmentName } from '../../../src/relay-formats/listing.ts'
import { nameIn, segmentIn } from '../../../src/relay/mailboxes/objects.ts'
import { SocketSession, type SocketHost } from '../../../src/relay/mailboxes/socket-session.ts'
import { WriterQueues } from '../../../src/relay/mailboxes/writer-queues.ts'
import type { Bucket } from '../../../src/store/support/bucket.ts'
import { PeerClock } from '../../../src/simulation/cluster/peer-clock.ts'
import { goodLine, RelayLine, type LineQuality } from './relay-line.ts'
import type { VirtualTime } from '../../../src/simulation/cluster/virtual-time.ts'

const longPollMs = 20_000
const chunkBytes = 4096

export type RelayDisk = ReadonlyMap<string, Uint8Array>

/**
 * With `'dead'`, no frame and no close arrives. With `'held'`, the relay's pushed events hang, as
 * if the app's check of the member (`admit`) never answered.
 */
export type SocketFault = 'dead' | 'held'

interface OpenSocket {
  readonly close: () => void
  fault?: SocketFault
}

export class SimulatedRelay {
  /** How many requests of each kind have arrived. */
  readonly requests: Counts<keyof MailboxPort> = new Counts()
  openedSockets = 0
  uploadedBytes = 0
  isAway = false
  /** False stands for a proxy that refuses WebSockets. */
  offersSocket = true
  /** The time of a request, and that of its answer. */
  delayMs = 20
  /** The limits of the mailbox store. A change counts from the next {@link restart}. */
  limits: NonNullable<MailboxStoreOptions['limits']> = {}
  /** The relay crashes after this many further writes and deletes, and starts again at once. */
  writesUntilCrash: number = Infinity
  onStored: (segment: Uint8Array) => Promise<void> = async () => undefined
  readonly #time: VirtualTime
  readonly #queues: WriterQueues
  readonly #sockets = new Set<OpenSocket>()
  #objects = new Map<string, Uint8Array>()
  #store: MailboxStore
  #runs = 0

  constructor(time: VirtualTime) {
    this.#time = time
    this.#queues = new WriterQueues({
      schedule: (delayMs, run) => {
        let isCancelled = false
        time.after(delayMs, () => isCancelled || run())
        return () => void (isCancelled = true)
      }
    })
    this.#store = this.#startStore()
  }

  get storedBytes(): number {
    return [...this.#objects.values()].reduce((sum, { length }) => sum + length, 0)
  }

  snapshot(): RelayDisk {
    return new Map(this.#objects)
  }

  /**
   * Restarts the relay on this disk. With an earlier snapshot it goes back in time, and with an
   * empty map it is replaced.
   */
  restart(disk: RelayDisk = this.#objects): void {
    this.#objects = new Map(disk)
    for (const { close } of this.#sockets) close()
    this.#store = this.#startStore()
  }

  /** A second process takes the bucket and all new requests. The open sockets stay with the first. */
  supersede(): void {
    this.#store = this.#startStore()
  }

  /** The bucket is emptied under the running process, and no socket closes. */
  emptyBucket(): void {
    this.#objects.clear()
  }

  /** Strikes the sockets that are open now. Later sockets work. */
  breakSockets(fault: SocketFault): void {
    for (const socket of this.#sockets) socket.fault = fault
  }

  mailbox(id: string, quality: LineQuality = goodLine()): RemoteMailbox {
    const line = new RelayLine(this.#time, this, quality)
    const serve = async <Answer>(
      kind: keyof MailboxPort,
      call: (mailbox: MailboxPort) => Promise<Answer>
    ): Promise<Answer> => {
      await line.travel('up')
      this.requests.add(kind, 1)
      const answer = await call(this.#store.mailbox(id))
      await line.travel('down')
      return answer
    }
    return {
      relayWallMs: () => this.#store.mailbox(id).relayWallMs(),
      openSocket: listener =>
        this.offersSocket ? this.#openSocket(id, line, listener) : this.refuseSocket(listener),
      list: knownDigest => serve('list', mailbox => mailbox.list(knownDigest)),
      wait: knownDigest =>
        serve('wait', mailbox => {
          const over = new AbortController()
          this.#time.after(longPollMs, () => over.abort())
          return mailbox.wait(knownDigest, over.signal)
        }),
      read: async (name, _signal, resume) => {
        const rest = (await serve('read', mailbox => mailbox.read(name)))?.subarray(resume?.offset)
        if (rest === undefined) return undefined
        for (let start = 0; start < rest.length; start += chunkBytes) {
          await line.transmit('down', Math.min(chunkBytes, rest.length - start))
          resume?.progressed(rest.subarray(0, start + chunkBytes))
        }
        return rest
      },
      append: async (segment, signal) => {
        this.uploadedBytes += segment.length
        await line.transmit('up', segment.length)
        signal?.throwIfAborted()
        return serve('append', mailbox => mailbox.append(segment))
      }
    }
  }

  /** A socket that closes before it has opened. */
  refuseSocket(listener: SocketListener): MailboxSocket {
    let isClosed = false
    this.#time.after(2 * this.delayMs, () => (isClosed ? undefined : listener.closed()))
    return { send: () => undefined, close: () => void (isClosed = true) }
  }

  #openSocket(id: string, line: RelayLine, listener: SocketListener): MailboxSocket {
    let session: SocketSession | undefined
    const close = (): void => {
      if (!this.#sockets.delete(socket)) return
      session?.closed()
      if (socket.fault !== 'dead') this.#time.after(this.delayMs, () => listener.closed())
    }
    const socket: OpenSocket = { close }
    const deliver = (text: string): void => {
      if (socket.fault === 'dead') return
      listener.received(text)
    }
    const [up, down] = [line.stream('up', close), line.stream('down', close)]
    const host: SocketHost = {
      store: this.#store,
      queues: this.#queues,
      clock: new PeerClock(this.#time, 0),
      guard: (call, work) => {
        if (call !== 'event' && call !== 'queue') this.requests.add(call, 1)
        return call === 'event' && socket.fault === 'held' ? new Promise(() => undefined) : work()
      },
      send: text => down(text.length, () => deliver(text)),
      refuse: close
    }
    this.#sockets.add(socket)
    this.openedSockets += 1
    up(0, () => {
      if (this.#sockets.has(socket)) session = new SocketSession(host, id, '')
      session?.greet()
    })
    return {
      send: text => up(text.length, () => socket.fault === 'dead' || session?.receive(text)),
      close: () => up(0, close)
    }
  }

  #startStore(): MailboxStore {
    return new MailboxStore({
      bucket: this.#bucket(),
      clock: new PeerClock(this.#time, 0),
      runId: `run-${++this.#runs}`,
      limits: this.limits
    })
  }

  /**
   * The bucket of one run. A process that has crashed or was restarted can no longer write to it.
   */
  #bucket(): Bucket {
    const objects = this.#objects
    const mustRun = (): void => {
      if (objects !== this.#objects)
        throw new StoreError('ERR_IO', 'The simulated relay has ended.')
    }
    const write = async (name: string, bytes: Uint8Array | undefined): Promise<void> => {
      mustRun()
      if (bytes === undefined) objects.delete(name)
      else objects.set(name, bytes)
      if (bytes !== undefined && isSegmentName(nameIn(name)))
        await this.onStored(segmentIn(name, bytes))
      if (this.writesUntilCrash-- === 0) this.restart()
      mustRun()
    }
    return {
      location: 'a simulated bucket',
      create: async (name, bytes) => !objects.has(name) && write(name, bytes).then(() => true),
      replace: write,
      read: async name => objects.get(name),
      list: async prefix =>
        [...objects.keys()]
          .filter(name => name.startsWith(prefix))
          .map(name => ({ name, storedAtMs: 0 })),
      delete: async names => {
        for (const name of names) await write(name, undefined)
      }
    }
  }
}

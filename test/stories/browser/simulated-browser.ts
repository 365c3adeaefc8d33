/**
 * A simulated browser, from its start to its exit. Its tabs share the origin's channels and locks,
 * one database, and one network identity. They elect a *leader*, which runs the peer for one
 * *term*.
 *
 * A leader that hangs still has its peer when another tab starts the next one. So, as in IndexedDB,
 * only the tab that has opened the database last can write to it. And only the peer that has
 * started last is on the network.
 */
import { StoreError } from '../../../src/dynamo/core/errors.ts'
import type { Prng } from '../../../src/dynamo/core/prng.ts'
import type { NetworkHandlers } from '../../../src/dynamo/ports/network.ts'
import type { MailboxPort } from '../../../src/dynamo/ports/mailbox.ts'
import type { Storage } from '../../../src/dynamo/ports/storage.ts'
import type { StoredRows } from '../../../src/store/sync/local/stored-view.ts'
import type { JoiningNetwork } from '../../../src/store/engine/runtime/platform.ts'
import type { PeerRun } from '../../../src/simulation/cluster/peer-run.ts'
import type { SimulatedPeer } from '../../../src/simulation/cluster/simulated-peer.ts'
import { SimulatedOrigin, type Recipient } from './simulated-origin.ts'

/**
 * The time that a tab takes to hand a write to the browser. If the tab ends sooner, the write is
 * lost. After that, the browser commits the write even without the tab.
 */
const handOverMs = 2

/** A leader's peer, as the network sees it. */
interface OnlineTerm {
  readonly tab: Recipient
  /** Closes the term's connections, because the peer of another term has connected. */
  displace(): void
  /** Puts the peer back on the network, unless it has stopped. */
  dialAgain(): void
}

export class SimulatedBrowser {
  readonly host: SimulatedPeer
  readonly run: PeerRun
  readonly origin: SimulatedOrigin
  /** A fencing token, which counts the openings of the database. */
  #epoch = 0
  #online: OnlineTerm | undefined

  constructor(host: SimulatedPeer, run: PeerRun, random: Prng) {
    this.host = host
    this.run = run
    this.origin = new SimulatedOrigin(host.parts.time, random)
  }

  /** Call when the tab is gone. Its connections go with it. */
  remove(tab: Recipient): void {
    this.origin.remove(tab)
    if (this.#online?.tab === tab) this.#goOffline({ saysGoodbye: false })
  }

  /** The database as a tab reads it without the lock. */
  rowsFor(tab: Recipient): StoredRows {
    const { storage } = this.host
    return {
      read: keys => answerIn(tab, () => storage.read(keys)),
      scan: range => ({
        [Symbol.asyncIterator]: () => {
          const rows = storage.scan(range)
          return { next: () => answerIn(tab, () => rows.next()) }
        }
      })
    }
  }

  /** The mailbox as a first visit reads it, before any tab runs the peer. */
  mailboxFor(tab: Recipient, relay: string, id: string): Pick<MailboxPort, 'list' | 'read'> {
    const port = this.run.mailbox(relay, id)
    return {
      list: knownDigest => answerIn(tab, () => port.list(knownDigest)),
      read: name => answerIn(tab, () => port.read(name))
    }
  }

  /** The database for one term of a leader. */
  storageFor(tab: Recipient, lease: AbortSignal): Storage {
    const { storage, parts } = this.host
    const rows = this.rowsFor(tab)
    let epoch = 0
    const mustHoldLease = (): void => {
      if (lease.aborted) throw takenOver()
    }
    const handOver = (): Promise<void> =>
      new Promise(resolve =>
        parts.time.after(handOverMs, () => (tab.isOver ? undefined : resolve()))
      )
    return {
      open: async () => {
        mustHoldLease()
        await answerIn(tab, async () => {
          await handOver()
          epoch = ++this.#epoch
          await storage.open()
          // An empty write waits behind the last leader's writes, so this leader reads them all.
          await storage.write([])
        })
      },
      close: () => storage.close(),
      read: async keys => {
        mustHoldLease()
        return rows.read(keys)
      },
      async *scan(range) {
        mustHoldLease()
        yield* rows.scan(range)
      },
      write: async batch => {
        mustHoldLease()
        await answerIn(tab, async () => {
          await handOver()
          if (epoch !== this.#epoch) throw takenOver()
          await storage.write(batch)
        })
      },
      mayBeCopy: () => storage.mayBeCopy(),
      status: () => storage.status()
    }
  }

  /**
   * Wraps the device's `network` for one term of a leader. The wrapper passes calls on only while
   * this term is the one that is online.
   *
   * `start` puts the term online. It goes offline when another term starts, when it is cut, and for
   * good when it stops. It comes back when its cut ends while no term is online, or when the term
   * that has displaced it goes offline.
   */
  networkFor(tab: Recipient, network: JoiningNetwork): JoiningNetwork {
    let startedWith: NetworkHandlers | undefined
    let isCut = false
    let isStopped = false
    const term: OnlineTerm = {
      tab,
      displace: () => {
        const connections = network.connections()
        this.#goOffline({ saysGoodbye: false })
        for (const { peer } of connections) startedWith?.disconnected(peer)
      },
      dialAgain: () => {
        if (isCut || isStopped || tab.isOver || startedWith === undefined) return
        this.#online = term
        void network.start(startedWith)
      }
    }
    // A leader that hung while it started may connect after its successor. The successor then loses
    // its connections, and dials again when that leader has stopped.
    let displaced: OnlineTerm | undefined
    const isOnline = (): boolean => this.#online === term
    const leave = (): void => {
      if (!isOnline()) return
      this.#goOffline({ saysGoodbye: true })
      displaced?.dialAgain()
    }
    return {
      ...network,
      start: async handlers => {
        if (tab.isOver) return
        displaced = this.#online
        displaced?.displace()
        this.#online = term
        startedWith = handledIn(tab, handlers)
        await network.start(startedWith)
      },
      stop: async () => {
        isStopped = true
        leave()
      },
      // A leader that abandons its peer cuts for good, so a cut must not outlast the term.
      cut: cuts => {
        const comesBack = isCut && !cuts && this.#online === undefined
        isCut = cuts
        if (cuts) leave()
        if (comesBack) term.dialAgain()
      },
      send: (to, lane, encode) => isOnline() && network.send(to, lane, encode),
      publish: bytes => (isOnline() ? network.publish(bytes) : undefined),
      want: peers => (isOnline() || this.#online === undefined ? network.want(peers) : undefined),
      disconnect: peer => (isOnline() ? network.disconnect(peer) : undefined),
      connections: () => (isOnline() ? network.connections() : [])
    }
  }

  #goOffline({ saysGoodbye }: { readonly saysGoodbye: boolean }): void {
    this.#online = undefined
    if (this.run.isOver) return
    this.run.handlers = undefined
    this.host.parts.network.detach(this.host.peer, saysGoodbye)
  }
}

/** Gives a tab the outcome of `ask` when that tab runs, and never if it has gone. */
function answerIn<Answer>(tab: Recipient, ask: () => Promise<Answer>): Promise<Answer> {
  return new Promise(resolve => {
    if (tab.isOver) return
    const answer = ask()
    const deliver = (): void => tab.input(() => resolve(answer))
    answer.then(deliver, deliver)
  })
}

/** Wraps the handlers, so that each event waits in the tab's task queue. */
function handledIn(tab: Recipient, handlers: NetworkHandlers): NetworkHandlers {
  return {
    ...handlers,
    frame: (peer, lane, frame) => tab.input(() => handlers.frame(peer, lane, frame)),
    partMoved: peer => tab.input(() => handlers.partMoved(peer)),
    connected: peer => tab.input(() => handlers.connected(peer)),
    disconnected: peer => tab.input(() => handlers.disconnected(peer)),
    unreachable: peer => tab.input(() => handlers.unreachable(peer)),
    gossip: (peer, bytes) => {
      tab.input(() => void handlers.gossip(peer, bytes))
      // The verdict comes too late for passing the message on.
      return 'ignore'
    }
  }
}

function takenOver(): StoreError {
  return new StoreError('ERR_STORE_LOCKED', 'Another tab has taken the simulated disk over.')
}

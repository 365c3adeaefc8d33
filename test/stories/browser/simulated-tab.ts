/**
 * One tab of a simulated browser, from loading its page to closing it. It runs the code that real
 * tabs run (`store/peer/tabs`), on a platform like that of `platforms/browser`.
 *
 * Everything reaches it through {@link SimulatedTab.input}, one task at a time. The tasks wait
 * while it is frozen or hangs, and are dropped once it has ended.
 *
 * One tab *leads*, and runs the peer for all. Its time as the leader is a *term*, and the term's
 * *lease* is a signal that aborts when the term ends.
 */
import type { Prng } from '../../../src/dynamo/core/prng.ts'
import type { Clock } from '../../../src/dynamo/ports/clock.ts'
import type { Peer } from '../../../src/store/api/peer.ts'
import { portableCipher } from '../../../src/store/mailbox/format/cipher.ts'
import { mailboxKeys } from '../../../src/store/mailbox/format/keys.ts'
import { isSignedFor } from '../../../src/relay-formats/signature.ts'
import { FirstVisit } from '../../../src/store/peer/tabs/first-visit.ts'
import { checkPeerOptions } from '../../../src/store/engine/input/options.ts'
import { pause } from '../../../src/store/support/pause.ts'
import * as outbox from '../../../src/store/sync/outbox/stored-overlay.ts'
import { loadReunion } from '../../../src/store/peer/collections/reunion.ts'
import { PublicPeer } from '../../../src/store/peer/peer.ts'
import type { PeerPlatform } from '../../../src/store/peer/service/member-code.ts'
import { libraryVersion } from '../../../src/store/peer/tabs/channel.ts'
import { lead, type Term } from '../../../src/store/peer/tabs/leader.ts'
import { TabLink } from '../../../src/store/peer/tabs/tab-link.ts'
import { Tab } from '../../../src/store/peer/tabs/tab.ts'
import type { SimulatedBrowser } from './simulated-browser.ts'
import type { Recipient } from './simulated-origin.ts'

/**
 * The browser tells a tab that it will be `frozen`. A tab that `hangs` gets no warning. A tab `in a
 * debugger` hangs, and also misses the messages of other tabs.
 */
export type Halt = 'frozen' | 'hangs' | 'in a debugger'

/** Two pages in three load the code at once. A slow page reads from the database meanwhile. */
function randomLoadMs(random: Prng): number {
  const isSlow = random.below(3) === 0
  return random.below(isSlow ? 800 : 20)
}

export class SimulatedTab implements Recipient {
  /** Resolves to the tab's peer, as `createPeer` does. */
  readonly created: Promise<Peer>
  /** Called when the tab begins to start the peer, and when it has given the peer up. */
  onTerm: (event: 'begins' | 'ends') => void = () => undefined
  readonly #browser: SimulatedBrowser
  readonly #tasks: (() => void)[] = []
  readonly #leavingListeners = new Set<() => void>()
  #lifecycle: { away(): void; back(): void } | undefined
  #lease: AbortSignal | undefined
  #halt: Halt | undefined
  #isClosed = false
  #isNextTaskDue = false

  /** `loadMs` is how long the page takes to download the peer's code. By default it is random. */
  constructor(browser: SimulatedBrowser, random: Prng, loadMs?: number) {
    this.#browser = browser
    this.created = this.#create(loadMs ?? randomLoadMs(random))
  }

  get isOver(): boolean {
    return this.#isClosed || this.#browser.run.isOver
  }

  get halt(): Halt | undefined {
    return this.#halt
  }

  get isHanging(): boolean {
    return this.#halt === 'hangs' || this.isInDebugger
  }

  get isInDebugger(): boolean {
    return this.#halt === 'in a debugger'
  }

  /** True if it runs or starts the peer, as far as it knows. */
  get isLeading(): boolean {
    return this.#lease?.aborted === false
  }

  input(act: () => void): void {
    if (this.isOver) return
    this.#tasks.push(act)
    this.#scheduleTask()
  }

  /** The user hides the page, or begins to leave it. */
  beginLeaving(): void {
    this.input(() => {
      for (const listener of [...this.#leavingListeners]) listener()
    })
  }

  /** Runs no more tasks until {@link SimulatedTab.resume}. */
  suspend(halt: Halt): void {
    if (halt === 'frozen') this.#lifecycle?.away()
    this.#halt = halt
  }

  resume(): void {
    if (this.#halt === 'frozen') this.#tasks.unshift(() => this.#lifecycle?.back())
    this.#halt = undefined
    this.#scheduleTask()
  }

  /** Closes the tab. Its code hears of that, unless it is halted or the tab crashes. */
  close(how: 'close' | 'crash'): void {
    if (how === 'close' && this.#halt === undefined) {
      this.suspend('frozen')
      // The page gets `pagehide`, and the microtasks that follow from it. Then it ends like a
      // crash.
      return this.#browser.host.parts.time.after(0, () => this.close('crash'))
    }
    this.#isClosed = true
    this.#browser.remove(this)
  }

  #scheduleTask(): void {
    if (this.#isNextTaskDue || this.#tasks.length === 0) return
    this.#isNextTaskDue = true
    const { host, run } = this.#browser
    host.parts.time.after(0, () => run.input(() => this.#runTask()))
  }

  #runTask(): void {
    this.#isNextTaskDue = false
    if (this.#halt !== undefined || this.isOver) return
    this.#tasks.shift()?.()
    this.#scheduleTask()
  }

  async #create(loadMs: number): Promise<Peer> {
    const browser = this.#browser
    const device = browser.run.platform()
    const clock = this.#clockOver(device.clock)
    const options = { ...browser.run.options(), storage: 'app' }
    const tab = new Tab(
      {
        name: options.storage,
        version: libraryVersion,
        origin: browser.origin.of(this),
        clock,
        random: device.random,
        rows: browser.rowsFor(this),
        loadOutbox: async () => outbox,
        loadFirstVisit:
          options.mailbox === true
            ? async () => ({ beginFirstVisit: this.#beginFirstVisit })
            : undefined,
        load: async () => {
          await pause(clock, loadMs)
          return term =>
            lead(this.#beginTerm({ ...device, clock }, term), options, {
              ...term,
              // The simulated network takes a hello even from a tab that hangs.
              running: nowMs => (this.#halt === undefined ? term.running(nowMs) : undefined)
            })
        },
        // A real page can only guess whether its scripts are cached, so the simulated guess is
        // independent of how slow the page is.
        hasScriptsAtHand: loadMs % 2 === 0,
        onLeaving: listener => {
          this.#leavingListeners.add(listener)
          return () => void this.#leavingListeners.delete(listener)
        },
        onLifecycle: (away, back) => {
          this.#lifecycle = { away, back }
          return () => (this.#lifecycle = undefined)
        }
      },
      checkPeerOptions(device, options)
    )
    await tab.start()
    return new PublicPeer(new TabLink(tab), loadReunion)
  }

  readonly #beginFirstVisit = ({ platform: page, options }: Tab): FirstVisit => {
    const keys = mailboxKeys(options.secrets[0] as string, options.cluster)
    return new FirstVisit(page, options, {
      peerIdOf: async () => this.#browser.host.peer,
      openMailbox: async () => ({
        port: this.#browser.mailboxFor(this, options.relays[0] as string, keys.id),
        cipher: portableCipher(keys),
        isSigned: segment => isSignedFor(keys.id, segment)
      })
    })
  }

  /** Returns the platform of the peer for this term. */
  #beginTerm(platform: PeerPlatform, { lease }: Term): PeerPlatform {
    if (!lease.aborted) {
      this.#lease = lease
      this.onTerm('begins')
      lease.addEventListener('abort', () => this.onTerm('ends'))
    }
    return {
      ...platform,
      storage: () => this.#browser.storageFor(this, lease),
      network: settings => this.#browser.networkFor(this, platform.network(settings))
    }
  }

  /** Wraps the device's clock, so that timers fire through this tab's task queue. */
  #clockOver(clock: Clock): Clock {
    return {
      ...clock,
      schedule: (delayMs, wake) => {
        let isCancelled = false
        const cancel = clock.schedule(delayMs, () =>
          this.input(() => (isCancelled ? undefined : wake()))
        )
        return () => {
          isCancelled = true
          cancel()
        }
      }
    }
  }
}

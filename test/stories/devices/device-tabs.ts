/**
 * Opens, halts and closes the tabs of a simulated device, under the option `tabs`. The tabs elect a
 * *leader*, which runs the peer for all of them. This file checks that there is exactly one leader
 * once the tabs have settled, and that a hanging one is replaced. It also tells the check of
 * monotonic reads (`screen.ts`) which changes a failover may roll back (`allowRollback`).
 *
 * A *screen* is a live query of a tab. A *halted* tab is frozen or hangs, and a *deposed* leader is
 * one that another tab has replaced meanwhile. A *tick* is the interval of the tabs' heartbeat.
 */
import { isStoreError } from '../../../src/dynamo/core/errors.ts'
import type { Prng } from '../../../src/dynamo/core/prng.ts'
import type { Peer } from '../../../src/store/api/peer.ts'
import { SimulatedBrowser } from '../browser/simulated-browser.ts'
import { SimulatedTab, type Halt } from '../browser/simulated-tab.ts'
import type { SimulatedPeer } from '../../../src/simulation/cluster/simulated-peer.ts'
import { storedWithinMs, type AppTab } from './app-tab.ts'
import type { Scene } from './scene.ts'

/** What the tabs need of their device. */
export interface TabbedDevice {
  readonly host: SimulatedPeer
  readonly tabs: readonly AppTab[]
  readonly hadLoginTrouble: boolean
  readonly isForgetting: boolean
  /** Call when a tab begins to load the app. Returns the function that opens the page. */
  loading(tab: AppTab): (peer: Peer) => void
}

/** The page is closed, also after a call of `stop()`, or it crashes. */
export type Closing = 'close' | 'stop' | 'crash'

/**
 * A change of tabs delays calls for this long at most. The slowest case is a follower that goes in
 * the middle of an update, for which the leader waits three ticks.
 */
const delaysForMs = 4000
/** A follower steals the lock after six ticks of silence. */
const takeoverWithinMs = 9000
/**
 * A tab that has stolen the lock keeps others from stealing it for two ticks. If it hangs during
 * those, they wait eleven.
 */
const stealGuardMs = 2000
const takeoverAfterStealWithinMs = 14_000
/** Within this time, a tab that runs has got what the last leader had sent. */
const inFlightMs = 20
/** A user whose page shows an error reloads it after this time. */
const reloadAfterMs = 1000

export class DeviceTabs {
  readonly #scene: Scene
  readonly #device: TabbedDevice
  readonly #random: Prng
  #browser: SimulatedBrowser | undefined
  /** The halted tabs in which messages of a former leader may be waiting. */
  readonly #withStaleMessages = new Set<SimulatedTab>()
  /** The tabs that wait for `stop()`. One that leads serves the others until its calls have ended. */
  readonly #stopping = new Set<SimulatedTab>()
  readonly #haltedAtMs = new WeakMap<SimulatedTab, number>()
  /** The times at which a leader woke up after another tab had replaced it. */
  readonly #deposedAtMs: number[] = []
  #changedAtMs = 0
  #termBeganAtMs = 0
  #latestLeader: SimulatedTab | undefined

  constructor(scene: Scene, device: TabbedDevice, random: Prng) {
    this.#scene = scene
    this.#device = device
    this.#random = random
  }

  /** True if a call may have had to wait for another tab at some time since `sinceMs`. */
  haveChangedSince(sinceMs: number): boolean {
    const hangs = this.#device.tabs.some(({ inBrowser }) => inBrowser?.isHanging === true)
    return hangs || sinceMs < this.#changedAtMs + delaysForMs
  }

  /** True while a leading tab that has hung runs again, and does not know of its successor. */
  get runsDeposedLeader(): boolean {
    return this.#device.tabs.some(
      ({ inBrowser: tab }) =>
        tab?.isLeading === true && tab.halt === undefined && tab !== this.#latestLeader
    )
  }

  /**
   * True if a replaced leader had just woken then, and reported changes that it could not store.
   */
  hadDeposedLeaderJustWoken(atMs: number): boolean {
    return this.#deposedAtMs.some(wokeMs => wokeMs <= atMs && atMs <= wokeMs + inFlightMs)
  }

  /**
   * Call when the browser has started. It opens some tabs at once, and the others a little later.
   */
  started(): void {
    const { host, tabs } = this.#device
    if (host.run === undefined) return
    const random = this.#random
    this.#browser = new SimulatedBrowser(host, host.run, random.fork(`${random.uint32()}`))
    for (const tab of tabs) this.openLater(tab, random.below(random.below(2) === 0 ? 10 : 2000))
  }

  /** Call when the whole browser has gone. */
  ended(): void {
    this.#browser = undefined
    this.#stopping.clear()
    for (const tab of this.#device.tabs) this.close(tab, 'crash')
  }

  openLater(tab: AppTab, afterMs: number): void {
    const browser = this.#browser
    this.#scene.cluster.time.after(afterMs, () => browser?.run.input(() => this.open(tab)))
  }

  open(tab: AppTab): void {
    const scene = this.#scene
    if (this.#browser === undefined || tab.inBrowser !== undefined) return
    scene.trace(tab.name, () => 'is opened')
    this.#recordTabChange()
    const openPage = this.#device.loading(tab)
    const inBrowser = new SimulatedTab(this.#browser, this.#random)
    tab.inBrowser = inBrowser
    inBrowser.onTerm = event => {
      scene.trace(tab.name, () => `${event} its term as the leader`)
      this.#recordTabChange()
      if (event === 'begins') this.#termBegan(inBrowser)
      else this.#allowFailoverRollback()
    }
    // Both callbacks ignore a page that has been closed or reloaded meanwhile.
    const failed = (error: unknown): void =>
      tab.inBrowser === inBrowser ? this.#failed(tab, error) : undefined
    const created = (peer: Peer): void => {
      if (tab.inBrowser !== inBrowser) return
      openPage(peer)
      peer.stopped().subscribe(reason => reason && failed(reason))
    }
    scene.cluster.time.watch(
      inBrowser.created.then(peer => inBrowser.input(() => created(peer)), failed)
    )
  }

  #termBegan(leader: SimulatedTab): void {
    const scene = this.#scene
    scene.count('tab leads')
    // The disk may have filled, and evicted the cached copies, while the last leader hung.
    if (this.#latestLeader?.isHanging === true && scene.hadFailingDisk(this.#device.host.peer))
      for (const screen of this.#device.tabs.flatMap(({ screens }) => screens))
        screen.allowRollback(0, scene.nowMs, 'unstored')
    this.#termBeganAtMs = scene.nowMs
    this.#latestLeader = leader
  }

  close(tab: AppTab, how: Closing): void {
    const { inBrowser, page } = tab
    if (inBrowser === undefined) return
    this.#scene.trace(tab.name, () => `ends by a ${how}`)
    tab.inBrowser = undefined
    // A page that stops lives on until its calls have ended. To the next page, they are the open
    // calls of another tab, which it need not show yet.
    const open = tab.edits.find(({ outcome }) => outcome === 'under way')
    if (how === 'stop' && open !== undefined)
      for (const screen of tab.screens) screen.forget(open.calledAtMs)
    tab.closed(this.#device.hadLoginTrouble)
    this.#stopping.add(inBrowser)
    const close = (): void => {
      this.#stopping.delete(inBrowser)
      this.#recordTabChange()
      if (inBrowser.isLeading) this.#allowFailoverRollback()
      inBrowser.close(how === 'crash' ? 'crash' : 'close')
    }
    this.#recordTabChange()
    const stopsFirst = how === 'stop' && page !== undefined && inBrowser.halt === undefined
    if (stopsFirst)
      inBrowser.input(() => this.#scene.cluster.time.watch(page.peer.stop().then(close)))
    else close()
  }

  /** The user hides or leaves the page, which then stops waiting for the owners. */
  beginLeaving({ inBrowser }: AppTab): void {
    if (inBrowser === undefined) return
    this.#recordTabChange()
    inBrowser.beginLeaving()
  }

  /** Halts a tab. Returns the function that lets it go on. */
  suspend({ inBrowser, name, edits }: AppTab, halt: Halt): () => void {
    if (inBrowser === undefined || inBrowser.halt !== undefined) return () => undefined
    this.#scene.trace(name, () => (halt === 'hangs' ? halt : `is ${halt}`))
    this.#recordTabChange()
    if (inBrowser.isLeading) this.#allowFailoverRollback()
    if (inBrowser.isLeading && halt !== 'frozen') this.#expectTakeover(name)
    this.#haltedAtMs.set(inBrowser, this.#scene.nowMs)
    for (const edit of edits) edit.wasHalted ||= edit.outcome === 'under way'
    inBrowser.suspend(halt)
    return () => this.#resume(inBrowser)
  }

  /** Lets all tabs run, and opens those that are closed. */
  heal(): void {
    for (const tab of this.#device.tabs) {
      if (tab.inBrowser === undefined) this.open(tab)
      else this.#resume(tab.inBrowser)
    }
  }

  #resume(inBrowser: SimulatedTab): void {
    const tab = this.#device.tabs.find(each => each.inBrowser === inBrowser)
    if (tab === undefined || inBrowser.halt === undefined) return
    const { nowMs } = this.#scene
    this.#scene.trace(tab.name, () => 'goes on')
    this.#recordTabChange()
    if (this.#withStaleMessages.delete(inBrowser))
      for (const screen of tab.screens) screen.allowRollback(nowMs, nowMs + inFlightMs)
    // The tab's watches restart, and a full disk may have evicted the cached copies.
    if (this.#scene.hadFailingDisk(this.#device.host.peer))
      for (const screen of tab.screens) screen.allowRollback(0, nowMs + inFlightMs, 'unstored')
    // A deposed leader shows the messages that its peer has got meanwhile, but cannot store them.
    const isDeposed = inBrowser.isLeading && inBrowser !== this.#latestLeader
    if (isDeposed) {
      const sinceMs = (this.#haltedAtMs.get(inBrowser) ?? nowMs) - storedWithinMs
      for (const screen of tab.screens) screen.wokeDeposed(sinceMs, nowMs + inFlightMs)
      this.#deposedAtMs.push(nowMs)
    }
    inBrowser.resume()
  }

  /**
   * Allows the rollback that a change of the leader may cause. The next leader knows only what this
   * one has stored. So a live query may roll back the last changes that it got from this one, as it
   * may after a reload.
   */
  #allowFailoverRollback(): void {
    const { nowMs } = this.#scene
    const isHampered = this.#scene.isHampered(this.#device.host.peer)
    for (const { screens, inBrowser } of this.#device.tabs) {
      if (inBrowser?.halt !== undefined || inBrowser?.isLeading === true)
        this.#withStaleMessages.add(inBrowser)
      for (const screen of screens) {
        screen.allowRollback(nowMs - storedWithinMs, nowMs + inFlightMs)
        if (isHampered) screen.allowRollback(0, nowMs + inFlightMs, 'unstored')
      }
    }
  }

  #recordTabChange(): void {
    this.#changedAtMs = this.#scene.nowMs
    this.#scene.cluster.time.after(delaysForMs + 1, () => this.#checkSettled())
  }

  /** Checks that a usable tab replaces a hanging leader, unless something else happens first. */
  #expectTakeover(leader: string): void {
    const scene = this.#scene
    const { tabs, host } = this.#device
    const sinceMs = scene.nowMs
    const mayHaveJustStolen = sinceMs - this.#termBeganAtMs <= stealGuardMs
    scene.cluster.time.after(
      mayHaveJustStolen ? takeoverAfterStealWithinMs : takeoverWithinMs,
      () => {
        if (this.#changedAtMs > sinceMs || scene.isHampered(host.peer)) return
        const hanging = tabs.filter(({ inBrowser }) => inBrowser?.isHanging === true)
        if (hanging.length === 1 && tabs.some(({ usablePage }) => usablePage !== undefined))
          scene.found('STUCK', `no tab takes over from ${leader}, which hangs`)
      }
    )
  }

  /** Once the tabs have settled, exactly one must lead, and no further rollback is allowed. */
  #checkSettled(): void {
    const { tabs, host } = this.#device
    if (this.haveChangedSince(this.#scene.nowMs) || this.#scene.isHampered(host.peer)) return
    const running = tabs
      .flatMap(({ inBrowser }) => inBrowser ?? [])
      .filter(({ halt }) => halt === undefined)
    const leaders = [...running, ...this.#stopping].filter(({ isLeading }) => isLeading)
    if (running.length > 0 && leaders.length !== 1)
      this.#scene.found('STUCK', `${leaders.length} tabs of ${host.peer} lead`)
    for (const { usablePage, edits, screens } of tabs) {
      // The watches of a tab wait for the writes that it repeats.
      if (usablePage === undefined || edits.some(({ outcome }) => outcome === 'under way')) continue
      for (const screen of screens) screen.forbidRollbacks()
    }
  }

  /** Called when `createPeer` has failed, or the peer has stopped by itself. */
  #failed(tab: AppTab, error: unknown): void {
    if (!isStoreError(error)) throw error
    if (this.#device.isForgetting) return
    const scene = this.#scene
    const { host, hadLoginTrouble } = this.#device
    const what = `${tab.name} loses its peer with ${error.code}: ${error.message}`
    scene.trace(tab.name, () => what)
    if (!scene.hadFailingDisk(host.peer) && !hadLoginTrouble) scene.found('REFUSED', what)
    this.close(tab, 'close')
    this.openLater(tab, reloadAfterMs)
  }
}

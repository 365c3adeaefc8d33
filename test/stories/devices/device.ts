/**
 * A simulated user's device: its peer, its network link, its login, and the tabs that show the app.
 * Without the simulation's option `tabs` there is one page, which opens whenever the peer starts,
 * and is gone when the peer stops or crashes.
 */
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import type { Prng } from '../../../src/dynamo/core/prng.ts'
import type { Peer } from '../../../src/store/api/peer.ts'
import type { SimulatedPeer } from '../../../src/simulation/cluster/simulated-peer.ts'
import { AppTab } from './app-tab.ts'
import type { AppVersion } from './app.ts'
import type { DeviceProfile } from './device-profile.ts'
import { DeviceTabs } from './device-tabs.ts'
import type { Edit } from './edits.ts'
import type { Login } from './login.ts'
import type { Scene } from './scene.ts'
import type { ValueChecks } from './value-checks.ts'

/**
 * How a device's link can fail. A silent one is not closed, and carries nothing. A deaf one carries
 * only what the device sends.
 */
export type Outage = 'offline' | 'silent' | 'deaf'

export class Device {
  readonly name: PeerId
  readonly profile: DeviceProfile
  readonly host: SimulatedPeer
  readonly tabs: readonly AppTab[]
  /** In a run with `tabs`: how they share the peer. */
  readonly sharing: DeviceTabs | undefined
  /** Called when its data is put back, with the time of the backup. */
  readonly onRestore: ((savedAtMs: number) => void)[] = []
  /** Called once, when the user has begun the next edit. */
  onNextEdit: ((tab: AppTab) => void) | undefined
  /** The version of the app. A change takes effect at the next start. */
  version: AppVersion
  login: Login = 'user'
  /** True once the login has been anything but a user's, or a ticket may have run out. */
  hadLoginTrouble = false
  loginChangedAtMs = 0
  /** True while its user calls `forget()`, which ends the peer in all tabs. */
  isForgetting = false
  /** When its user last retried or discarded refused edits. */
  decidedAtMs = -Infinity
  outage: Outage | undefined
  /** When the last outage began, or ended. */
  linkChangedAtMs = -Infinity
  /** Until then the app stays closed. */
  closedUntilMs = 0
  /**
   * A device that is to be lost is taken away as soon as it says that its writes are on the server.
   */
  life: 'in use' | 'to be lost' | 'lost' = 'in use'
  readonly #scene: Scene
  readonly #random: Prng
  #endOutage: () => void = () => undefined

  constructor(
    scene: Scene,
    checks: ValueChecks,
    name: PeerId,
    profile: DeviceProfile,
    random: Prng
  ) {
    this.#scene = scene
    this.#random = random
    this.name = name
    this.profile = profile
    this.version = profile.version
    this.host = scene.cluster.peer(name)
    this.tabs = Array.from({ length: profile.tabs ?? 1 }, (_, index) => {
      const tab = profile.tabs === undefined ? name : `${name}.${index + 1}`
      return new AppTab(
        scene,
        checks,
        { device: name, tab },
        index === 0 ? random : random.fork(tab),
        sinceMs => this.haveTabsChangedSince(sinceMs)
      )
    })
    this.sharing =
      profile.tabs === undefined ? undefined : new DeviceTabs(scene, this, random.fork('tabs'))
    this.host.onStart = () => this.#started()
    this.host.onEnd = () => this.#ended()
    this.#started()
  }

  /** True if the app is open in some tab. */
  get isOpen(): boolean {
    return this.tabs.some(({ page }) => page !== undefined)
  }

  /** True if a call may have had to wait for another tab at some time since `sinceMs`. */
  haveTabsChangedSince(sinceMs: number): boolean {
    return this.sharing?.haveChangedSince(sinceMs) === true
  }

  /** Call when a tab begins to load the app. Returns the function that opens the page. */
  loading(tab: AppTab): (peer: Peer) => void {
    const { version, login } = this
    return peer => tab.open(peer, version, login !== 'user' && this.login === 'user')
  }

  /** Ends all pages, with or without time to stop the peer, and calls `closed` then. */
  close(how: 'stop' | 'crash', closed: () => void): void {
    if (how === 'crash') {
      this.host.crash()
      return closed()
    }
    if (this.sharing === undefined) this.#ended()
    else for (const tab of this.tabs) this.sharing.close(tab, 'close')
    void this.host.stop().then(closed)
  }

  start(): void {
    if (this.life !== 'lost' && this.#scene.nowMs >= this.closedUntilMs) this.host.start()
  }

  beginOutage(outage: Outage): () => void {
    const scene = this.#scene
    const { network } = scene.cluster
    this.outage = outage
    this.linkChangedAtMs = scene.nowMs
    if (outage !== 'deaf') network.isolate(this.name, outage === 'silent')
    const endCut = outage === 'deaf' ? undefined : scene.edits.cutOff(this.name, scene.nowMs)
    const end = (): void => {
      if (this.#endOutage !== end) return
      this.#endOutage = () => undefined
      this.outage = undefined
      this.linkChangedAtMs = scene.nowMs
      endCut?.(scene.nowMs)
      if (outage !== 'deaf') network.reconnect(this.name)
      scene.trace(this.name, () => 'the link is back')
    }
    this.#endOutage = end
    return end
  }

  /** Ends all faults of the device. */
  heal(): void {
    this.#endOutage()
    this.closedUntilMs = 0
    if (this.life === 'to be lost') this.life = 'in use'
    this.setLogin('user')
    this.sharing?.heal()
  }

  setLogin(login: Login): void {
    if (login === this.login) return
    this.login = login
    this.loginChangedAtMs = this.#scene.nowMs
    this.hadLoginTrouble = true
    this.#scene.trace(this.name, () => `the login is that of a ${login}`)
    if (login === 'user' || this.#random.below(2) === 0)
      for (const tab of this.tabs) tab.renewTicket()
  }

  /** The edits of this device of which it has not been told that a server has them. */
  unconfirmed(): readonly Edit[] {
    return this.#scene.edits
      .by(this.name)
      .filter(({ confirmedAtMs, outcome }) => confirmedAtMs === Infinity && outcome !== 'void')
  }

  #started(): void {
    if (this.sharing !== undefined) return this.sharing.started()
    for (const tab of this.tabs) {
      const openPage = this.loading(tab)
      this.#scene.cluster.time.watch(this.host.call(async peer => openPage(peer)))
    }
  }

  #ended(): void {
    // The next page must not run on a clock that still sleeps.
    if (this.isOpen || this.sharing !== undefined) this.host.clock.wake()
    this.sharing?.ended()
    for (const tab of this.tabs) tab.closed(this.hadLoginTrouble)
  }
}

/** One page of a device, from loading it to closing it: its tasks, its globals and its peer. */
import { openFilesOn } from '../../../../src/app/files/open-files.ts'
import type { Openers } from '../../../../src/app/session/session.ts'
import { isStoreError, type Peer, type PeerOptions } from '../../../../src/entry/public.ts'
import type { SimulatedBrowser } from '../../../stories/browser/simulated-browser.ts'
import type { Recipient } from '../../../stories/browser/simulated-origin.ts'
import { SimulatedTab } from '../../../stories/browser/simulated-tab.ts'
import { openApp } from './app.ts'
import type { Device } from './device.ts'
import { fileDevice } from './file-device.ts'
import { browserGlobals } from './page-globals.ts'
import { inRealm, timersOf, type Realm } from './realm.ts'
import { Screen } from './screen.ts'

/** A user whose page does not work reloads it after this time. */
const reloadAfterMs = 1500

/** The peer's tasks run in the realm of its page, since they call the page's listeners. */
class PeerTab extends SimulatedTab {
  realm: Realm | undefined
  isStarting = true

  override input(act: () => void): void {
    super.input(() => inRealm(this.realm, act))
  }
}

export class Page implements Recipient {
  readonly device: Device
  readonly name: string
  readonly events = new EventTarget()
  /** Set while the page shows the app. */
  screen: Screen | undefined
  isOver = false
  frozenMs: { readonly from: number; until: number } | undefined
  readonly #tab: number
  readonly #realm: Realm
  readonly #peers = new Map<PeerTab, SimulatedBrowser>()
  /** The tasks that have come due while the page is frozen. */
  readonly #dueTasks: (() => void)[] = []

  constructor(device: Device, tab: number) {
    const { scene } = device.world
    this.device = device
    this.name = `${device.name}.${tab + 1}`
    this.#tab = tab
    this.#realm = {
      clock: device.clock,
      random: scene.random.fork(`${scene.random.uint32()}`),
      globals: { ...timersOf(this.after), ...browserGlobals(this) },
      outside: work => scene.outside(work, act => this.input(act))
    }
    this.after(20 + scene.random.below(200), () => scene.watch(this.#open()))
  }

  /** Runs a task of this page after a delay, unless the page has gone. */
  readonly after = (delayMs: number, act: () => void): (() => void) => {
    let isCancelled = false
    const task = (): void => {
      if (this.isOver || isCancelled) return
      if (this.isFrozen) this.#dueTasks.push(task)
      else inRealm(this.#realm, act)
    }
    this.device.world.scene.after(delayMs, task)
    return () => void (isCancelled = true)
  }

  get isFrozen(): boolean {
    return this.frozenMs?.until === Infinity
  }

  /** The page is told, and then runs no task. It keeps the locks that it has not given up. */
  freeze(): void {
    this.input(() => {
      this.note('is frozen')
      this.events.dispatchEvent(new Event('freeze'))
      for (const tab of this.#peers.keys()) tab.suspend('frozen')
      this.frozenMs = { from: this.device.world.scene.nowMs, until: Infinity }
    })
  }

  resume(): void {
    const { scene } = this.device.world
    if (this.frozenMs === undefined || !this.isFrozen || this.isOver) return
    this.note('runs again')
    this.frozenMs.until = scene.nowMs
    this.dispatch('resume')
    inRealm(this.#realm, () => {
      for (const tab of this.#peers.keys()) tab.resume()
    })
    for (const task of this.#dueTasks.splice(0)) scene.after(0, task)
  }

  wait(delayMs: number): Promise<void> {
    return new Promise(resolve => this.after(delayMs, resolve))
  }

  input(act: () => void): void {
    this.after(0, act)
  }

  note(what: string): void {
    this.device.world.scene.note(this.name, what)
  }

  dispatch(type: string, fields: object = {}): void {
    this.input(() => this.events.dispatchEvent(Object.assign(new Event(type), fields)))
  }

  isStarting(browser: SimulatedBrowser | undefined): boolean {
    return [...this.#peers].some(([tab, of]) => of === browser && tab.isStarting)
  }

  close(how: 'close' | 'crash'): void {
    if (this.isOver) return
    this.note(`ends by a ${how}`)
    this.isOver = true
    this.screen = undefined
    this.device.tabs[this.#tab] = undefined
    this.device.origin.remove(this)
    for (const tab of this.#peers.keys()) tab.close(how)
  }

  /** Closes the page now, and loads it again unless something else has by then. */
  reloadLater(delayMs: number = reloadAfterMs, how: 'close' | 'crash' = 'close'): void {
    const { device } = this
    this.close(how)
    device.world.scene.after(delayMs, () => device.tabs[this.#tab] ?? device.load(this.#tab))
  }

  async #open(): Promise<void> {
    const { scene } = this.device.world
    const openers: Openers = {
      createPeer: options => this.#createPeer(options),
      openFiles: options => openFilesOn(fileDevice(this), options)
    }
    const session = await openApp(openers).catch((error: unknown) => {
      if (!isStoreError(error)) throw error
      this.note(`cannot open the app: ${error.message}`)
      scene.count(`page that cannot open: ${error.code}`)
      this.reloadLater()
    })
    if (this.isOver) return
    if (session === undefined) return this.#goToLogin()
    this.note(`shows the app of ${session.user}`)
    this.screen = new Screen(this, session)
    this.screen.show()
    if (scene.oneIn(2)) this.screen?.typeSoon()
    // Some apps lead to their login page. Others let the user work on, and log in in another tab.
    const staysOpen = scene.oneIn(2)
    session.login().subscribe(login => {
      if (login !== 'ended') return
      this.note('is told that the login has ended')
      if (!staysOpen) this.input(() => this.#goToLogin())
    })
  }

  /** The login page sends a user on who has logged in meanwhile. */
  #goToLogin(): void {
    this.note('goes to the login')
    if (this.device.user === undefined) this.close('close')
    else this.reloadLater()
  }

  async #createPeer({ storage, authority, ticket }: PeerOptions): Promise<Peer> {
    const { device } = this
    const browser = device.browserFor(storage as string)
    const { parts } = browser.host
    parts.profile = { ...parts.profile, entry: { authority, ticket } }
    const tab = new PeerTab(browser, this.#realm.random)
    tab.realm = this.#realm
    this.#peers.set(tab, browser)
    return tab.created.finally(() => (tab.isStarting = false))
  }
}

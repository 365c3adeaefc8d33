/** A browser: its link, its clock, its cookie, what it stores, and the tabs that show the app. */
import { equalBytes } from '../../../../src/dynamo/core/bytes/bytes.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { tombstoneGraceMsDefault } from '../../../../src/dynamo/core/limits.ts'
import type { StorageOperation } from '../../../../src/dynamo/ports/storage.ts'
import { metaKey } from '../../../../src/dynamo/protocol/machine/storage-layout.ts'
import { SimulatedBrowser } from '../../../stories/browser/simulated-browser.ts'
import { SimulatedOrigin } from '../../../stories/browser/simulated-origin.ts'
import { PeerClock } from '../../../../src/simulation/cluster/peer-clock.ts'
import type { PeerRun } from '../../../../src/simulation/cluster/peer-run.ts'
import { idOf } from '../../authority.ts'
import type { Absence } from './absence.ts'
import type { FileRows } from './file-device.ts'
import type { Account, Ledger } from './ledger.ts'
import type { AfterWrites } from './hooks/after-writes.ts'
import type { DerivedLists } from './hooks/derived-lists.ts'
import type { Referee } from './orders/referee.ts'
import { Page } from './page.ts'
import type { Scene } from './scene.ts'
import type { Screen } from './screen.ts'
import type { Servers } from './servers.ts'
import type { Site } from './site.ts'
import type { ChangedPage } from './teams/changed-page.ts'
import type { Rights } from './teams/rights.ts'
import type { Link as InvitationLink } from './teams/steps.ts'
import type { Traffic } from './teams/traffic.ts'

/** What a device is part of. */
export interface World {
  readonly scene: Scene
  readonly ledger: Ledger
  readonly servers: Servers
  readonly site: Site
  readonly devices: Device[]
  readonly rights: Rights
  readonly traffic: Traffic
  readonly referee: Referee
  readonly links: InvitationLink[]
  changedPage?: ChangedPage
  afterWrites?: AfterWrites
  derivedLists?: DerivedLists
}

/** A silent link is not closed, and carries nothing. */
export type Link = 'up' | 'offline' | 'silent'

export class Device {
  readonly world: World
  readonly name: string
  readonly owner: string
  readonly clock: PeerClock
  /** The locks and channels of the app and its bindings. Each peer has its own. */
  readonly origin: SimulatedOrigin
  readonly localStorage = new Map<string, string>()
  /** The databases of files, by the name of their storage. */
  readonly files = new Map<string, FileRows>()
  readonly accounts = new Map<string, Account>()
  readonly tabs: (Page | undefined)[]
  cookie = ''
  /** Counts the changes of the link, so that a request can tell whether it was cut. */
  linkChanges = 0
  /** The page in which the user is signing out. */
  signingOut: Page | undefined
  /** True from the user's "Sign out anyway" on, when she does nothing else. */
  isLeaving = false
  /** Set while the device is put away, and opens no page. */
  absence: Absence | undefined
  #link: Link = 'up'
  #logins = 0
  /** The peers by the name of their storage. */
  readonly #browsers = new Map<string, SimulatedBrowser>()
  readonly #peers: PeerId[] = []

  constructor(world: World, name: string, owner: string, tabs: number) {
    const { stage, random } = world.scene
    this.world = world
    this.name = name
    this.owner = owner
    this.clock = new PeerClock(stage.cluster.time, 0)
    this.origin = new SimulatedOrigin(stage.cluster.time, random.fork(name))
    this.tabs = Array.from({ length: tabs }, () => undefined)
  }

  get link(): Link {
    return this.#link
  }

  /** Whose login the cookie has, unless it has ended. */
  get user(): string | undefined {
    return this.world.site.logins.get(this.cookie)
  }

  get pages(): readonly Page[] {
    return this.tabs.filter(page => page !== undefined)
  }

  /** The pages that are not frozen. */
  get runningPages(): readonly Page[] {
    return this.pages.filter(page => !page.isFrozen)
  }

  accountOf(user: string): Account {
    const account = this.accounts.get(user) ?? { name: `${user}@${this.name}`, user, signOuts: [] }
    this.accounts.set(user, account)
    return account
  }

  setLink(link: Link): void {
    const { network } = this.world.scene.stage.cluster
    if (link === this.#link) return
    this.world.scene.note(this.name, `the link is ${link}`)
    for (const peer of this.#peers) {
      if (this.#link !== 'up') network.reconnect(peer)
      if (link !== 'up') network.isolate(peer, link === 'silent')
    }
    if (this.#link === 'offline') for (const page of this.pages) page.dispatch('online')
    this.#link = link
    this.linkChanges += 1
  }

  setClock(wallSkewMs: number): void {
    const { scene } = this.world
    const { cluster } = scene.stage
    scene.note(this.name, `the clock is wrong by ${wallSkewMs} ms`)
    if (Math.abs(wallSkewMs - this.clock.wallSkewMs) >= tombstoneGraceMsDefault / 2)
      for (const account of this.accounts.values()) account.clockJumpedAtMs = scene.nowMs
    for (const clock of [this.clock, ...this.#peers.map(peer => cluster.peer(peer).clock)])
      clock.wallSkewMs = wallSkewMs
  }

  /** The login page leads back to the app. Other tabs that still show the app stay as they are. */
  logIn(user: string): void {
    this.world.scene.note(this.name, `${user} logs in`)
    this.cookie = `login=${this.name}${++this.#logins}`
    this.world.site.logins.set(this.cookie, user)
    const usable = [...this.tabs.keys()].filter(tab => this.tabs[tab]?.isFrozen !== true)
    const closed = usable.filter(tab => this.tabs[tab]?.screen === undefined)
    for (const tab of closed.length > 0 ? closed : usable.slice(0, 1)) this.load(tab)
  }

  /** The user logs in, unless she has. Returns a screen of hers, once a page that runs has one. */
  screenOf(user: string): Screen | undefined {
    for (const page of this.runningPages)
      if ((page.screen?.session.user ?? user) !== user) page.close('close')
    if (this.user !== user || this.runningPages.length === 0) this.logIn(user)
    return this.runningPages.find(({ screen }) => screen !== undefined)?.screen
  }

  /** Loads the app in a tab, in place of the page that it has. */
  load(tab: number, how: 'close' | 'crash' = 'close'): void {
    if (this.absence !== undefined) return
    this.tabs[tab]?.close(how)
    this.tabs[tab] = new Page(this, tab)
  }

  /** The peer that has this storage. After a sign-out it is a new one, with a new id. */
  browserFor(storage: string): SimulatedBrowser {
    const known = this.#browsers.get(storage)
    if (known !== undefined) return known
    const { stage, random } = this.world.scene
    const wallSkewMs = this.clock.wallSkewMs
    const peer = stage.cluster.add(
      { durable: false, isEntrance: false, hasTabs: true, wallSkewMs },
      undefined,
      idOf(`${stage.cluster.peers.length}`)
    )
    const host = stage.cluster.peer(peer)
    const browser = new SimulatedBrowser(host, host.run as PeerRun, random.fork(peer))
    this.#browsers.set(storage, browser)
    this.#peers.push(peer)
    this.world.traffic.users.set(peer, storage.slice(storage.lastIndexOf('-') + 1))
    if (this.#link !== 'up') stage.cluster.network.isolate(peer, this.#link === 'silent')
    host.storage.onDurable = batch => {
      if (deletesIdentity(batch) && this.#browsers.get(storage) === browser) this.#deleted(storage)
    }
    return browser
  }

  deleteFiles(storage: string): void {
    this.files.delete(storage)
    this.#noteDeletion(storage, 'files')
  }

  #noteDeletion(storage: string, what: 'files' | 'peer'): void {
    const { scene, ledger } = this.world
    const account = [...this.accounts.values()].find(({ user }) => storage.endsWith(user))
    scene.note(this.name, `has deleted the ${what} of ${storage}`)
    if (account !== undefined) ledger.deleted(account, what)
  }

  #deleted(storage: string): void {
    const browser = this.#browsers.get(storage)
    this.#browsers.delete(storage)
    this.#noteDeletion(storage, 'peer')
    // A peer that is starting would make itself a new key pair, which a simulated one cannot.
    for (const page of this.pages) if (page.isStarting(browser)) page.reloadLater()
  }
}

function deletesIdentity(batch: readonly StorageOperation[]): boolean {
  return batch.some(({ type, key }) => type === 'delete' && equalBytes(key, metaKey('cluster')))
}

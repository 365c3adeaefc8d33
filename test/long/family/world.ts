/** The devices, relays and clock of one story, and the moves from which `play.ts` builds its steps. */
import { setTimeout } from 'node:timers/promises'
import type { Browser } from 'playwright'
import type { FileReference } from '../../../src/files/reference.ts'
import type { Endpoint, PushService } from '../../setup/relay/push-service.ts'
import { Device, type Tab } from './device.ts'
import { Ledger } from './ledger.ts'
import { Relay, type RelayKind } from './relay.ts'
import type { Site } from './site.ts'
import type { DeviceName, InTab } from './story.ts'

/** What all stories of a run share. */
export interface Stage {
  readonly browser: Browser
  readonly site: Site
  readonly service: PushService
}

const realNow = Date.now

export class World {
  readonly ledger = new Ledger()
  readonly problems = new Set<string>()
  readonly devices = new Map<DeviceName, Device>()
  /** The last one is the group's relay. */
  readonly relays: Relay[] = []
  /** The group's newest link. */
  link = { url: '', cluster: '' }
  /** The cluster of each link so far. */
  readonly clusters: string[] = []
  /** The code of the last lockout that has asked for an owner. */
  lockoutCode = ''
  /** The subscriptions of locked-out devices. A thief's page need not cancel its own. */
  readonly lostEndpoints = new Map<DeviceName, Endpoint>()
  /** The app's option `relays`, which is empty if the app has none. */
  optionRelays: readonly string[] = []
  /** The photos whose space the relay must have freed by the next `lookAtPhotos`. */
  readonly deletedPhotos: FileReference[] = []
  skippedMs = 0
  /** What `until` has last found wrong. */
  #awaited: readonly string[] = []
  #typingCount = 0
  #noteCount = 0
  #isClosed = false
  readonly #stage: Stage
  readonly #relayKind: RelayKind

  constructor(stage: Stage, relayKind: RelayKind) {
    this.#stage = stage
    this.#relayKind = relayKind
  }

  get tabs(): readonly Tab[] {
    return [...this.devices.values()].flatMap(({ tabs }) => [...tabs])
  }

  async addRelay(): Promise<string> {
    const relay = new Relay(this.#relayKind, this.#stage.service)
    this.relays.push(relay)
    await relay.switchOn(this.skippedMs)
    return relay.url
  }

  /** This also sets the clock of this process, which the push service and a Node.js relay read. */
  skip(ms: number): void {
    this.skippedMs += ms
    Date.now = () => realNow() + this.skippedMs
  }

  async device(name: DeviceName): Promise<Device> {
    const known = this.devices.get(name)
    if (known !== undefined) return known
    const device = await Device.start(name, this.#stage)
    device.context.on('weberror', error => {
      const tab = [...device.tabs].find(({ page }) => page === error.page())
      if (tab?.app !== 'released') this.problems.add(`${name} has an uncaught ${error.error()}`)
    })
    this.devices.set(name, device)
    return device
  }

  async openTab(
    { device, app, oldVersion }: InTab,
    network: 'fast' | 'slow' = 'fast'
  ): Promise<Tab> {
    const choice = { app, oldVersion, network, relays: this.optionRelays }
    return (await this.device(device)).openTab(choice, this.skippedMs)
  }

  async closeTabs(tabs: Iterable<Tab>): Promise<void> {
    for (const tab of new Set(tabs)) {
      await this.readJournal(tab)
      await tab.device.closeTab(tab)
    }
  }

  /** A release cannot be mended, so of its page only the acknowledgements count. */
  async readJournal(tab: Tab): Promise<void> {
    const { acknowledged, notes, disturbances } = await tab.call('takeJournal')
    for (const edit of acknowledged) this.ledger.acknowledged(tab.device.name, edit)
    this.ledger.notes.push(...notes)
    if (tab.app === 'released') return
    for (const each of disturbances) this.problems.add(`${tab.device.name}: ${each}`)
  }

  /** The owner's tab has the newest link, which may be a new one. */
  async takeLinkFrom(tab: Tab): Promise<void> {
    this.link = await tab.call('link')
    if (this.clusters.includes(this.link.cluster)) return
    this.clusters.push(this.link.cluster)
    this.ledger.linkChanged(tab.device.name)
  }

  startTyping(tab: Tab): Promise<void> {
    return tab.call('startTyping', `typed ${++this.#typingCount}`)
  }

  /** Resolves to the text. Nothing may be arriving, or the page could replace more than it has read. */
  async writeNote(tab: Tab): Promise<string> {
    const text = `note ${++this.#noteCount}`
    await tab.call('writeNote', text)
    return text
  }

  /** Waits until a member's tab has the newest link, or a removed person's tab knows that it has not. */
  catchUp(tab: Tab): Promise<void> {
    return this.ledger.people.mayRead(tab.device.name)
      ? tab.call('untilAtLink', this.link.cluster)
      : tab.call('untilRemoved')
  }

  /** Waits until the tab has sent all that it can send, and tells the ledger. */
  async sync(tab: Tab): Promise<void> {
    const { name } = tab.device
    await this.catchUp(tab)
    await this.readJournal(tab)
    const { ledger } = this
    if (ledger.people.mayWrite(name) && !ledger.hasSetAside(name)) {
      await tab.call('untilSent')
      ledger.sent(name)
    } else if (ledger.people.mayRead(name)) await tab.call('untilSynced')
    ledger.shown(name, await tab.call('view'))
  }

  async syncAndClose(tab: Tab): Promise<void> {
    await this.sync(tab)
    await this.closeTabs([tab])
  }

  /** Waits until the tab lists the people, their roles and the invitations as the ledger does. */
  untilListed(tab: Tab): Promise<void> {
    return this.until(async () =>
      this.ledger.people
        .listProblems(await tab.call('view'))
        .map(each => `${tab.device.name} ${each}`)
    )
  }

  /** Waits until `find` finds no problem. If the step's time runs out, its last problems are reported. */
  async until(find: () => Promise<readonly string[]> | readonly string[]): Promise<void> {
    for (let pauseMs = 20; !this.#isClosed; pauseMs = Math.min(2 * pauseMs, 1000)) {
      this.#awaited = await find()
      if (this.#awaited.length === 0) return
      await setTimeout(pauseMs)
    }
    throw new Error('the story has ended')
  }

  /** Says what a step that does not end is waiting for. */
  async awaited(): Promise<readonly string[]> {
    const ofTabs = this.tabs.map(async tab => {
      const awaited = await Promise.race([tab.call('awaited').catch(String), setTimeout(5000, '?')])
      return awaited === 'nothing' ? [] : [`${tab.device.name} waits for ${awaited}`]
    })
    return [...this.#awaited, ...(await Promise.all(ofTabs)).flat()]
  }

  async close(): Promise<void> {
    this.#isClosed = true
    await Promise.all([...this.devices.values()].map(device => device.close()))
    await Promise.all(this.relays.map(relay => relay.close()))
    Date.now = realNow
  }
}

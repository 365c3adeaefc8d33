/**
 * A workload for cache eviction. Users read more than their devices can cache: a manual that must
 * be there offline, a chat that a server adds to, and photos that fill the cache. Downloads of the
 * manual are broken on purpose.
 *
 * It checks that the manual is never evicted, and that its download resumes instead of starting
 * over. `read-lists.ts` fills the lists, and checks the chat.
 */
import { toMapKey } from '../../../src/dynamo/core/bytes/bytes.ts'
import { isStoreError } from '../../../src/dynamo/core/errors.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import type { Prng } from '../../../src/dynamo/core/prng.ts'
import type { Message } from '../../../src/dynamo/protocol/wire/messages.ts'
import type { Entries } from '../../../src/store/api/collections.ts'
import type { Peer } from '../../../src/store/api/peer.ts'
import type { AppTab, Page } from './app-tab.ts'
import { lists } from './app.ts'
import type { Device } from './device.ts'
import { oneOf } from './habits.ts'
import type { Scene } from './scene.ts'
import {
  listsOf,
  manualEntries,
  manualEntriesPerPage,
  ReadLists,
  type ChatRange
} from './read-lists.ts'

/** What is known of one device since its data was last put back. */
interface Reader {
  hasOfflineLists: boolean
  wasReady: boolean
  /** The last entry of the manual after which the device has asked for a page, or -1 for none. */
  furthest: number
}

const actEveryMs = 600
/** Time for a device to notice that it is offline, and to choose a leading tab. */
const settlesMs = 20_000

export class Reading {
  readonly #scene: Scene
  readonly #random: Prng
  readonly #devices: readonly Device[]
  readonly #lists: ReadLists
  readonly #readers = new Map<Device, Reader>()
  /** How each tab closes the list that it shows. */
  readonly #closeShownList = new Map<AppTab, () => void>()
  #isOver = false

  constructor(scene: Scene, random: Prng, devices: readonly Device[]) {
    this.#scene = scene
    this.#random = random
    this.#devices = devices
    this.#lists = new ReadLists(scene, random.fork('lists'))
  }

  /** To be called before there are devices. */
  fill(): Promise<void> {
    return this.#lists.fill()
  }

  start(): void {
    for (const device of this.#devices) {
      device.onRestore.push(() => this.#readers.delete(device))
      for (const tab of device.tabs) {
        tab.onOpen.push(page => this.#listen(device, page))
        if (tab.page !== undefined) this.#listen(device, tab.page)
      }
    }
    this.#scheduleAction()
  }

  stop(): void {
    this.#isOver = true
  }

  /** Watches the readers' messages, for the checks of the chat and of the manual's download. */
  sent(from: PeerId, to: PeerId, message: Message): void {
    if (message.type === 'fetch-range' && toMapKey(message.list).includes('chat'))
      this.#lists.recordRangeAsked(from, message.id)
    if (message.type === 'fetched-range' && message.status === 'ok')
      this.#lists.recordRangeServed(to, message.id, from)
    if (message.type !== 'follow-list') return
    if (toMapKey(message.list).includes('chat')) this.#lists.recordSource(from, to)
    if (message.task !== 'read') return
    const device = this.#devices.find(({ name }) => name === from)
    if (device === undefined || !toMapKey(message.list).includes('manual')) return
    // A leading tab that hung and was replaced goes on with the page at which it hung. Nothing that
    // it gets is stored.
    if (device.sharing?.runsDeposedLeader === true) return
    const after = message.after === undefined ? -1 : Number(toMapKey(message.after))
    this.#manualPageAsked(device, after)
  }

  /**
   * Checks a request for the manual's page `after` an entry, and may break the download there. A
   * download must not begin again, because a device asks for a page only when the page before it is
   * on its disk.
   */
  #manualPageAsked(device: Device, after: number): void {
    const { name } = device
    const reader = this.#readerOf(device)
    // One page may be repeated, because a leading tab that has lost its lock finds out a page late.
    if (after < reader.furthest - manualEntriesPerPage && !this.#scene.hadFailingDisk(name))
      this.#scene.found(
        'RESTARTED',
        `${name} had the manual up to entry ${reader.furthest}, and asks for ${after + 1} again`
      )
    if (after === reader.furthest && after >= 0) this.#scene.count('download resumed')
    if (after > reader.furthest && this.#random.below(2) === 0) this.#interrupt(device)
    reader.furthest = Math.max(reader.furthest, after)
  }

  /** When all is at rest, each device is cut off and reloaded. It must still have the manual. */
  async checkFinalState(): Promise<void> {
    const { cluster, problems } = this.#scene
    if (problems.length > 0) return
    for (const device of this.#devices.filter(({ isOpen }) => isOpen)) {
      const { hasOfflineLists, wasReady } = this.#readerOf(device)
      if (hasOfflineLists && !wasReady && !this.#scene.hadFailingDisk(device.name))
        this.#scene.found('STUCK', `${device.name} never says that it is ready for offline`)
      device.beginOutage('offline')
      device.close('crash', () => device.start())
    }
    await cluster.run(settlesMs)
    for (const device of this.#devices)
      for (const tab of device.tabs) {
        this.#callInPage(tab, peer => this.#readManual(device, peer))
        this.#callInPage(tab, peer => this.#readChat(tab, peer, {}))
        this.#callInPage(tab, peer => this.#readMessage(tab, peer, this.#lists.anyFirstId()))
      }
    await cluster.run(settlesMs)
  }

  #scheduleAction(): void {
    this.#scene.cluster.time.after(this.#random.below(actEveryMs), () => {
      if (this.#isOver) return
      const device = oneOf(this.#random, this.#devices)
      this.#act(device, oneOf(this.#random, device.tabs))
      if (this.#random.below(3) === 0) this.#lists.addMessage()
      this.#scheduleAction()
    })
  }

  #act(device: Device, tab: AppTab): void {
    const page = tab.usablePage
    if (page === undefined) return
    const reader = this.#readerOf(device)
    const { manual, chat, photos } = listsOf(page.peer)
    this.#closeShownList.get(tab)?.()
    this.#closeShownList.delete(tab)
    // The app's own lists are among them, so the checks of its screens see any loss.
    if (!reader.hasOfflineLists)
      return this.#callInPage(tab, async peer => {
        await peer.keepOffline([...lists, manual])
        reader.hasOfflineLists = true
      })
    const range = this.#lists.anyRange()
    const show = (close: () => void): void =>
      void this.#closeShownList.set(tab, () => (page.isAlive ? close() : undefined))
    const checkRange = (shown: Entries<string>): void =>
      page.isAlive ? this.#lists.checkRange(tab.author, 'window', range, shown) : undefined
    // An action that is listed twice is drawn twice as often.
    const acts = [
      () => show(chat.live(range).subscribe(checkRange)),
      () => show(chat.live(range).subscribe(checkRange)),
      () => this.#callInPage(tab, peer => this.#readChat(tab, peer, range)),
      () => this.#callInPage(tab, peer => this.#readChat(tab, peer, range)),
      () => this.#callInPage(tab, peer => this.#readMessage(tab, peer, this.#lists.newestId)),
      () => this.#callInPage(tab, peer => this.#readMessage(tab, peer, this.#lists.anyFirstId())),
      () =>
        device.outage === 'offline' &&
        this.#callInPage(tab, peer => this.#readManual(device, peer)),
      () =>
        this.#random.below(2) === 0
          ? show(photos.live().subscribe(() => undefined))
          : this.#callInPage(tab, () => photos.entries({ limit: 1 + this.#random.below(8) }))
    ]
    oneOf(this.#random, acts)()
  }

  #listen(device: Device, page: Page): void {
    const { manual } = listsOf(page.peer)
    page.peer.offline().subscribe(({ isReady }) => {
      if (isReady && page.isAlive) this.#readerOf(device).wasReady = true
    })
    page.peer.addEventListener('list:dropped', ({ detail: { list } }) => {
      this.#scene.count('list dropped')
      if (list === manual.list && page.isAlive)
        this.#scene.found('EVICTED', `${device.name} has dropped the manual`)
    })
  }

  async #readManual(device: Device, peer: Peer): Promise<void> {
    if (!this.#readerOf(device).wasReady) return
    const { entries, isWhole } = await listsOf(peer)
      .manual.entries()
      .catch((error: unknown) => {
        if (!isStoreError(error) || error.code !== 'ERR_NOT_KNOWN_YET') throw error
        return { entries: [], isWhole: false }
      })
    if (this.#scene.hadFailingDisk(device.name)) return
    this.#scene.count('offline list judged')
    if (entries.length < manualEntries || !isWhole)
      this.#scene.found(
        'EVICTED',
        `${device.name} was ready for offline, and has ${entries.length} of the manual's ` +
          `${manualEntries} entries${isWhole ? '' : ', as a part'}`
      )
  }

  async #readChat(tab: AppTab, peer: Peer, range: ChatRange): Promise<void> {
    const { nowMs } = this.#scene
    const read = await listsOf(peer).chat.entries(range)
    this.#lists.checkRange(tab.author, 'range', range, read, nowMs)
  }

  async #readMessage(tab: AppTab, peer: Peer, id: string): Promise<void> {
    this.#lists.checkMessage(tab.name, id, await listsOf(peer).chat.get(id))
  }

  /**
   * Makes a call in the tab's page. It may fail for want of a network, a grant or a leading tab.
   */
  #callInPage({ usablePage }: AppTab, call: (peer: Peer) => Promise<unknown>): void {
    if (usablePage === undefined) return
    this.#scene.cluster.time.watch(
      call(usablePage.peer).catch((error: unknown) => {
        if (!isStoreError(error) || error.code === 'ERR_INTERNAL') throw error
      })
    )
  }

  #interrupt(device: Device): void {
    const { time } = this.#scene.cluster
    const forMs = this.#random.below(3000)
    const isReload = this.#random.below(2) === 0
    time.after(this.#random.below(100), () => {
      if (this.#isOver || !device.isOpen || device.outage !== undefined) return
      this.#scene.trace(device.name, () => `its download breaks by a ${isReload ? 'crash' : 'cut'}`)
      if (isReload) device.close('crash', () => time.after(forMs, () => device.start()))
      else time.after(forMs, device.beginOutage('offline'))
    })
  }

  #readerOf(device: Device): Reader {
    const reader = this.#readers.get(device) ?? {
      hasOfflineLists: false,
      wasReady: false,
      furthest: -1
    }
    this.#readers.set(device, reader)
    return reader
  }
}

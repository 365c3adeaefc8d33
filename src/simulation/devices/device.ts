/**
 * A user's device: a peer, and the page of the app that uses it through the public calls alone. The
 * page opens its screens whenever the peer starts, and is gone when the peer stops or crashes.
 */
import type { PeerId } from '../../core/identifiers.ts'
import type { Prng } from '../../core/prng.ts'
import type { DataTypeCollection } from '../../store/api/collections.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { SimulatedPeer } from '../cluster/simulated-peer.ts'
import { lists, openList, type AppVersion, type List, type Value } from './app.ts'
import type { DeviceProfile } from './device-profile.ts'
import type { Edit, Place } from './edits.ts'
import { oneOf } from './habits.ts'
import type { Login } from './login.ts'
import type { Scene } from './scene.ts'
import { Screen, type Subject } from './screen.ts'
import type { ValueChecks } from './value-checks.ts'

/** The app from one start of its peer to the end. */
export interface Page {
  readonly peer: Peer
  readonly version: AppVersion
  readonly openedAtMs: number
  readonly lists: Readonly<Record<List, DataTypeCollection<Value>>>
  isAlive: boolean
}

/**
 * How a device's link can fail. A silent one is not closed, and carries nothing. A deaf one carries
 * only what the device sends.
 */
export type Outage = 'offline' | 'silent' | 'deaf'

/** What a screen showed less than this before the page ended may not have been stored. */
const storedWithinMs = 1000

export class Device {
  readonly name: PeerId
  readonly profile: DeviceProfile
  readonly host: SimulatedPeer
  readonly screens: readonly Screen[]
  /** Called with each page, before it opens its screens. */
  readonly onOpen: ((page: Page) => void)[] = []
  /** Called when its data is put back, with the time of the backup. */
  onRestore: ((savedAtMs: number) => void) | undefined
  /** Called once, when the user has begun the next edit. */
  onNextEdit: (() => void) | undefined
  /** Takes effect at the next start. */
  version: AppVersion
  login: Login = 'user'
  /** True once the login has been anything but a user's, or a ticket may have run out. */
  hadLoginTrouble = false
  page: Page | undefined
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
    this.screens = drawSubjects(random, scene).map(
      subject => new Screen(scene, checks, name, subject)
    )
    this.host.onStart = () => this.#open()
    this.host.onEnd = () => this.#closed()
    this.#open()
  }

  /** The page, if its user can do something in it now. */
  get usablePage(): Page | undefined {
    return this.host.isPaused ? undefined : this.page
  }

  /** The open screens that say what an entry is. */
  screensOf(place: Place): readonly Screen[] {
    return this.screens.filter(screen => screen.covers(place))
  }

  /** The user goes to another part of the app. */
  navigate(): void {
    const screen = oneOf(this.#random, this.screens)
    if (screen.isOpen) screen.close()
    else this.show(screen)
  }

  show(screen: Screen): void {
    const { page } = this
    if (page !== undefined && !screen.isOpen)
      screen.open(page.lists[screen.subject.list], () => page.isAlive)
  }

  /** Ends the page, with or without time to stop its peer, and calls `closed` then. */
  close(how: 'stop' | 'crash', closed: () => void): void {
    if (how === 'crash') {
      this.host.crash()
      return closed()
    }
    this.#closed()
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
      scene.note(this.name, () => 'the link is back')
    }
    this.#endOutage = end
    return end
  }

  /** Ends all faults of the device. */
  mend(): void {
    this.#endOutage()
    this.closedUntilMs = 0
    if (this.life === 'to be lost') this.life = 'in use'
    this.setLogin('user')
  }

  setLogin(login: Login): void {
    if (login === this.login) return
    this.login = login
    this.hadLoginTrouble = true
    this.#scene.note(this.name, () => `the login is that of a ${login}`)
    // A failure is the route's, and the peer asks again by itself.
    if (login === 'user' || this.#random.below(2) === 0)
      this.page?.peer.renewTicket().catch(() => undefined)
  }

  /** The edits of this device of which it has not been told that a server has them. */
  unconfirmed(): readonly Edit[] {
    return this.#scene.edits
      .by(this.name)
      .filter(({ confirmedAtMs, fate }) => confirmedAtMs === Infinity && fate !== 'void')
  }

  #open(): void {
    const { version, login } = this
    const opened = this.host.call(async peer => {
      const opens = Object.fromEntries(
        lists.map(list => [list, openList(peer, list, version)])
      ) as Page['lists']
      const page: Page = {
        peer,
        version,
        openedAtMs: this.#scene.nowMs,
        lists: opens,
        isAlive: true
      }
      this.page = page
      this.#scene.note(this.name, () => `version ${version} is open`)
      // The user has logged in while the peer was starting, so its ticket may be from before that.
      if (login !== 'user' && this.login === 'user') peer.renewTicket().catch(() => undefined)
      for (const listener of this.onOpen) listener(page)
      for (const screen of this.screens) if (this.#random.below(4) > 0) this.show(screen)
    })
    this.#scene.cluster.time.watch(opened)
  }

  #closed(): void {
    const { page, name } = this
    if (page === undefined) return
    const scene = this.#scene
    // The next page must not run on a clock that still sleeps.
    this.host.clock.wake()
    page.isAlive = false
    this.page = undefined
    for (const screen of this.screens) {
      screen.close()
      screen.forget(scene.isHampered(name) ? page.openedAtMs : scene.nowMs - storedWithinMs)
    }
    for (const edit of scene.edits.by(name)) {
      if (edit.fate !== 'under way') continue
      edit.fate =
        edit.storedAtMs < Infinity && !scene.hadFailingDisk(name) && !this.hadLoginTrouble
          ? 'accepted'
          : 'in doubt'
      scene.count(`${edit.kind} interrupted`)
    }
  }
}

function drawSubjects(random: Prng, { profile }: Scene): readonly Subject[] {
  const used = [...new Set(profile.habits.lists)]
  return [
    ...used.filter(() => random.below(4) > 0).map(list => ({ list })),
    { list: oneOf(random, used), limit: 1 + random.below(3) },
    { list: oneOf(random, used), id: sharedId(random.below(profile.habits.sharedIds)) }
  ]
}

/** Ids that users make up sort before, between and after these. */
export function sharedId(index: number): string {
  return ['f', 'm', 's'][index] ?? `s${index}`
}

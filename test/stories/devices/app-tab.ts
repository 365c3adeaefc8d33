/**
 * A browser tab of the simulated app. Each load or reload is a new `Page`. A page opens the tab's
 * live queries, called *screens* (`screen.ts`), and uses its peer through the public API alone.
 * Without the simulation's option `tabs`, a device has only one tab.
 *
 * The simulator records each edit with its `outcome`, which the checks later compare with the data.
 * A tab with a `halt` is not running its scripts.
 */
import type { Prng } from '../../../src/dynamo/core/prng.ts'
import type { DataTypeCollection } from '../../../src/store/api/collections.ts'
import type { Peer } from '../../../src/store/api/peer.ts'
import type { SimulatedTab } from '../browser/simulated-tab.ts'
import { lists, openList, type AppVersion, type List, type Value } from './app.ts'
import type { Author, Edit, EntryAddress } from './edits.ts'
import { oneOf } from './habits.ts'
import type { Scene } from './scene.ts'
import { Screen, type Subject } from './screen.ts'
import type { ValueChecks } from './value-checks.ts'

/** The app from one `createPeer` to the end. */
export interface Page {
  readonly peer: Peer
  readonly version: AppVersion
  readonly openedAtMs: number
  readonly lists: Readonly<Record<List, DataTypeCollection<Value>>>
  isAlive: boolean
}

/** What a screen showed less than this before its peer ended may not have been stored. */
export const storedWithinMs = 1000

export class AppTab {
  readonly author: Author
  readonly screens: readonly Screen[]
  /** Called with each page, before it opens its screens. */
  readonly onOpen: ((page: Page) => void)[] = []
  page: Page | undefined
  /** In a run with `tabs`, the simulated browser tab that runs the page, or is loading it. */
  inBrowser: SimulatedTab | undefined
  readonly #scene: Scene
  readonly #random: Prng

  constructor(
    scene: Scene,
    checks: ValueChecks,
    author: Author,
    random: Prng,
    haveTabsChangedSince: (sinceMs: number) => boolean
  ) {
    this.#scene = scene
    this.#random = random
    this.author = author
    this.screens = drawSubjects(random, scene).map(
      subject =>
        new Screen(
          scene,
          checks,
          author,
          subject,
          () => this.inBrowser?.halt !== undefined,
          haveTabsChangedSince
        )
    )
  }

  get name(): string {
    return this.author.tab
  }

  /** The page, if its user can do something in it now. */
  get usablePage(): Page | undefined {
    const { isPaused } = this.#scene.cluster.peer(this.author.device)
    return isPaused || this.inBrowser?.halt !== undefined ? undefined : this.page
  }

  /** The edits that were made in this tab. */
  get edits(): readonly Edit[] {
    return this.#scene.edits.all.filter(({ tab }) => tab === this.name)
  }

  /** The open screens that say what an entry is. */
  screensOf(place: EntryAddress): readonly Screen[] {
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

  /**
   * Asks for a new ticket. A failure is that of the login route, and the peer asks again by itself.
   */
  renewTicket(): void {
    const { page, inBrowser } = this
    const renew = (): void => void page?.peer.renewTicket().catch(() => undefined)
    if (inBrowser === undefined) renew()
    else inBrowser.input(renew)
  }

  /**
   * Opens a page on this peer. `hasLoggedIn` is true if the user has logged in while the peer was
   * starting.
   */
  open(peer: Peer, version: AppVersion, hasLoggedIn: boolean): void {
    const opens = Object.fromEntries(
      lists.map(list => [list, openList(peer, list, version)])
    ) as Page['lists']
    const page: Page = { peer, version, openedAtMs: this.#scene.nowMs, lists: opens, isAlive: true }
    this.page = page
    this.#scene.trace(this.name, () => `version ${version} is open`)
    if (hasLoggedIn) this.renewTicket()
    for (const listener of this.onOpen) listener(page)
    for (const screen of this.screens) if (this.#random.below(4) > 0) this.show(screen)
  }

  /** Call when the page is gone. Its calls will get no answer. */
  closed(hadLoginTrouble: boolean): void {
    const { page } = this
    if (page === undefined) return
    const scene = this.#scene
    const { device } = this.author
    page.isAlive = false
    this.page = undefined
    for (const screen of this.screens) {
      screen.close()
      screen.forget(scene.isHampered(device) ? page.openedAtMs : scene.nowMs - storedWithinMs)
    }
    for (const edit of this.edits) {
      if (edit.outcome !== 'under way') continue
      // The call may have been rejected, and the page has ended before it could hear of that.
      const mayHaveFailed = hadLoginTrouble || scene.mayHaveFailed(edit)
      edit.outcome = edit.storedAtMs < Infinity && !mayHaveFailed ? 'accepted' : 'in doubt'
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

/**
 * The id of an entry that all users edit. Ids that users make up sort before, between and after
 * these.
 */
export function sharedId(index: number): string {
  return ['f', 'm', 's'][index] ?? `s${index}`
}

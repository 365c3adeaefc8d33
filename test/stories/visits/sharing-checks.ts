/**
 * Checks what a full replica says about who has its edits: `isShared`, `sync()` and `sent()`. Each
 * claim is compared with what the other disks have stored (`disks.ts`).
 *
 * A *full replica* is a member that stores all of its group's data. The *server* here is the
 * group's optional always-on copy.
 */
import { isStoreError } from '../../../src/dynamo/core/errors.ts'
import type { AppTab, Page } from '../devices/app-tab.ts'
import type { Device } from '../devices/device.ts'
import { namesOf, type Edit } from '../devices/edits.ts'
import type { VisitScene } from './visit-scene.ts'

/** By then all tabs that run have heard what one of them has done. */
const allTabsKnowMs = 1000

export class SharingChecks {
  readonly #scene: VisitScene
  readonly #device: Device
  readonly #awaitingSent = new Set<Page>()

  constructor(scene: VisitScene, device: Device) {
    this.#scene = scene
    this.#device = device
    for (const tab of device.tabs)
      tab.onOpen.push(page => page.peer.group().subscribe(() => this.#checkIsShared(tab, page)))
  }

  get isAwaitingSent(): boolean {
    return [...this.#awaitingSent].some(({ isAlive }) => isAlive)
  }

  /**
   * Checks what each page claims now. A claim that wrongly stays as it was calls no subscriber, so
   * subscribing alone would miss it.
   */
  checkClaims(): void {
    for (const tab of this.#device.tabs) {
      const page = tab.usablePage
      if (page === undefined) continue
      this.#checkIsShared(tab, page)
      if (page.peer.sync().snapshot() === 'on the server')
        this.#expectOnServer(this.#editsKnownTo(tab, page), `${tab.name} says "on the server"`)
    }
  }

  /**
   * Calls `sent()`. It waits for the always-on copy if the device has heard of one, and otherwise
   * for another member or a mailbox.
   */
  awaitSent(tab: AppTab): void {
    const page = tab.usablePage
    if (page === undefined || this.#awaitingSent.has(page)) return
    const edits = this.#editsKnownTo(tab, page)
    const knowsServer = page.peer
      .members()
      .some(({ durable, status }) => durable && status === 'up')
    const knowsOthers = page.peer.members().length > 1
    const resolved = (): void => {
      if (!page.isAlive) return
      const claim = `${tab.name}'s sent() resolves`
      if (knowsServer) this.#expectOnServer(edits, claim)
      else if (knowsOthers) this.#expectShared(edits, claim)
    }
    const rejected = (error: unknown): void => {
      if (!isStoreError(error)) throw error
    }
    this.#awaitingSent.add(page)
    const sent = page.peer.sent().then(resolved, rejected)
    this.#scene.cluster.time.watch(sent.then(() => this.#awaitingSent.delete(page)))
  }

  #checkIsShared(tab: AppTab, page: Page): void {
    const { isKnown, isShared, isInMailbox } = page.peer.group().snapshot()
    if (!page.isAlive || !isKnown || !isShared) return
    const edits = this.#editsKnownTo(tab, page)
    if (isInMailbox === true)
      this.#report(this.#unposted(edits), `${tab.name} says isInMailbox, and no relay`)
    this.#expectShared(edits, `${tab.name} says isShared`)
  }

  /** An edit counts as shared if a relay has it (it is *posted*), or if a second disk has. */
  #expectShared(edits: readonly Edit[], claim: string): void {
    const scene = this.#scene
    scene.count('checked: shared')
    const unshared = this.#unposted(edits).filter(edit => scene.disks.arrivalsOf(edit).size < 2)
    this.#report(unshared, `${claim}, and no other member`)
  }

  #unposted(edits: readonly Edit[]): readonly Edit[] {
    return edits.filter(edit => !this.#scene.relays.posted.has(edit))
  }

  #expectOnServer(edits: readonly Edit[], claim: string): void {
    this.#scene.count('checked: on the server')
    // An edit's `holders` are the servers that have ever stored it. Devices are not among them.
    const unsent = edits.filter(({ holders }) => holders.size === 0)
    this.#report(unsent, `${claim}, and no server`)
  }

  #report(missing: readonly Edit[], what: string): void {
    const scene = this.#scene
    // A value that may have been overwritten, deleted or expired need not arrive anywhere, and
    // `mustCount` excuses it. `mustCount` is false for all deletes too, but a delete must arrive.
    const due = missing.filter(edit => edit.kind === 'delete' || scene.values.mustCount(edit))
    if (due.length > 0) scene.found('UNSENT', `${what} has had ${namesOf(due)}`, due[0], due)
  }

  /**
   * The accepted edits of this device that a page's claims must include: those of its own tab, and
   * those of other tabs that it must have heard of by now.
   */
  #editsKnownTo(tab: AppTab, page: Page): readonly Edit[] {
    const { nowMs, disks } = this.#scene
    const device = this.#device
    // While a tab hangs, or the tabs have changed lately, messages between tabs may be delayed.
    // A page is then only sure to know the edits that were stored before it opened.
    const heardUntilMs = device.haveTabsChangedSince(nowMs) ? page.openedAtMs : nowMs
    return [...disks.of(device.name).own].filter(
      edit =>
        edit.outcome === 'accepted' &&
        (edit.tab === tab.name || edit.storedAtMs < heardUntilMs - allTabsKnowMs)
    )
  }
}

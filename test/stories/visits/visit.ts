/**
 * One *visit* of a simulated group (`visit-run.ts`): some members, the *friends*, open the app,
 * edit for a few seconds, and close it. `play` has the steps. A fault (`visit-faults.ts`) changes
 * the visit before it begins, by setting the public fields and hooks below.
 */
import type { Prng } from '../../../src/dynamo/core/prng.ts'
import { namesOf } from '../devices/edits.ts'
import { oneOf } from '../devices/habits.ts'
import { awaitAgreement } from './agreement.ts'
import type { Friend } from './friend.ts'
import type { VisitScene } from './visit-scene.ts'

/** Longer than a frozen tab sleeps. Nothing else may delay a call of a full replica for long. */
const endsWithinMs = 90_000
const pollEveryMs = 50
/** A little more than the shortest grace period of tombstones. */
const reapsWithinMs = 80_000
/**
 * Some checks run a moment after a page has closed, and look for a fault that explains what they
 * see. So the devices are healed only after this time.
 */
const lateChecksMs = 200
const editsAtOnceMax = 3

export class Visit {
  readonly number: number
  friends: readonly Friend[]
  /** If it is set, the pages crash as soon as it returns true, whatever they are doing. */
  isCutShort: (() => boolean) | undefined
  /** How long the friends stay at least, once their pages are open. */
  staysMs = 0
  onOpen: (() => void) | undefined
  beforeClosing: (() => Promise<void>) | undefined
  onClosed: (() => void) | undefined
  /** Runs after the pages have closed. */
  afterwards: (() => Promise<void>) | undefined
  /** True once the visit's fault has ended. A fault that was scheduled for later then does nothing. */
  isFaultOver = false
  readonly #scene: VisitScene
  readonly #random: Prng

  constructor(scene: VisitScene, random: Prng, number: number, friends: readonly Friend[]) {
    this.#scene = scene
    this.#random = random
    this.number = number
    this.friends = friends
  }

  async play(): Promise<void> {
    await this.open()
    this.onOpen?.()
    const staysUntilMs = this.#scene.nowMs + this.staysMs
    await this.#editInTurns()
    await this.#awaitCalls()
    if (!this.#wasCutShort) this.#checkSharing()
    await this.#linger(staysUntilMs)
    await this.beforeClosing?.()
    await this.close()
    await this.afterwards?.()
  }

  /** The friends edit one after the other, with random pauses. A longer visit has more edits. */
  async #editInTurns(): Promise<void> {
    const random = this.#random
    const turns = this.friends.length + random.below(2) + (this.staysMs > 0 ? 2 : 0)
    for (let turn = 0; turn < turns && !this.#wasCutShort; turn++) {
      const pauseMsMax = oneOf(random, [50, 1000, 1000 + Math.ceil(this.staysMs / 2)])
      await this.#letTimePass(random.below(pauseMsMax))
      if (!this.#wasCutShort) this.#edit(oneOf(random, this.friends))
    }
  }

  /** The pages stay open for a while. Half of the meetings, and a sixth of the lone visits, last until the replicas agree. */
  async #linger(atLeastUntilMs: number): Promise<void> {
    const random = this.#random
    const leftMs = atLeastUntilMs - this.#scene.nowMs
    await this.#letTimePass(Math.max(leftMs, oneOf(random, [0, 200, 1000, 5000])))
    if (!this.#wasCutShort && random.below(this.friends.length > 1 ? 2 : 6) === 0)
      await this.#stayUntilAgreed()
  }

  async open(): Promise<void> {
    if (this.#scene.profile.areApart) this.friends = this.friends.slice(0, 1)
    const devices = this.friends.map(({ name }) => name)
    const names = devices.join()
    this.#scene.openedWithStaleLead = new Set(
      devices.filter(name => this.#scene.hasStaleLead(name))
    )
    this.#scene.trace('', () => `visit ${this.number} of ${names}`)
    this.#scene.count(this.friends.length > 1 ? 'visit together' : 'visit alone')
    for (const { device } of this.friends) {
      device.closedUntilMs = 0
      device.start()
    }
    if (!(await this.#until(() => this.friends.every(({ device }) => device.isOpen))))
      this.#scene.found('STUCK', `the pages of ${names} do not all open`)
  }

  /** Closes the pages, mostly without time to stop their peers. */
  async close(): Promise<void> {
    const scene = this.#scene
    this.isFaultOver = true
    for (const { device } of this.friends) {
      device.closedUntilMs = Infinity
      device.onNextEdit = undefined
      device.close(
        this.#wasCutShort || this.#random.below(4) > 0 ? 'crash' : 'stop',
        () => undefined
      )
    }
    const areClosed = (): boolean => this.friends.every(({ device }) => !device.host.isRunning)
    if (!(await scene.cluster.runUntil(areClosed, endsWithinMs)))
      scene.found('STUCK', `a call of stop() never ends in visit ${this.number}`)
    await scene.cluster.run(lateChecksMs)
    for (const friend of this.friends) {
      friend.device.heal()
      friend.device.closedUntilMs = Infinity
      friend.checkDisk(`after visit ${this.number}`)
    }
    this.onClosed?.()
  }

  get #wasCutShort(): boolean {
    return this.isCutShort?.() === true
  }

  #edit({ users, device, editChecks }: Friend): void {
    const ready = users.filter(({ tab }) => tab.usablePage !== undefined)
    const user = ready.length === 0 ? undefined : oneOf(this.#random, ready)
    const page = user?.tab.usablePage
    if (user === undefined || page === undefined) return
    editChecks.noneOverdue(device, user.tab)
    if (this.#random.below(8) === 0) user.tab.navigate()
    user.act(page, this.#random.below(3) === 0 ? editsAtOnceMax : 1)
    device.onNextEdit?.(user.tab)
    device.onNextEdit = undefined
  }

  /** Checks what each page says about its unsent edits. Half of the friends then call `sent()`. */
  #checkSharing(): void {
    const random = this.#random
    for (const { sharingChecks, device } of this.friends) {
      sharingChecks.checkClaims()
      if (random.below(2) === 0) sharingChecks.awaitSent(oneOf(random, device.tabs))
    }
  }

  async #awaitCalls(): Promise<void> {
    if (await this.#until(() => this.friends.every(({ openEdits }) => openEdits.length === 0)))
      return
    const open = this.friends.flatMap(({ openEdits }) => openEdits)
    this.#scene.found('STUCK', `the calls of ${namesOf(open)} never end`, open[0], open)
  }

  /** The fault ends, and the friends stay until they agree. Some stay until tombstones are reaped. */
  async #stayUntilAgreed(): Promise<void> {
    const scene = this.#scene
    this.isFaultOver = true
    for (const { device } of this.friends) {
      device.host.storage.isFull = false
      device.heal()
    }
    await awaitAgreement(scene, this.friends)
    if (this.#random.below(6) === 0) await scene.cluster.run(reapsWithinMs)
    for (const { sharingChecks } of this.friends) sharingChecks.checkClaims()
  }

  async #letTimePass(forMs: number): Promise<void> {
    await this.#scene.cluster.runUntil(() => this.#wasCutShort, forMs)
  }

  /** False if the condition does not come to hold, although the friends wait for it. */
  async #until(condition: () => boolean): Promise<boolean> {
    const untilMs = this.#scene.nowMs + endsWithinMs
    while (!this.#wasCutShort && !condition()) {
      if (this.#scene.nowMs >= untilMs) return false
      await this.#letTimePass(pollEveryMs)
    }
    return true
  }
}

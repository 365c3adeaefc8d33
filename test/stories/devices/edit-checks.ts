/**
 * Checks each edit of a simulated user, from its call to its acknowledgement. The edit must be
 * applied to a fresh value, be shown and stored without waiting for the network (latency
 * compensation), and be reported as "on the server" only when a server has it.
 *
 * An edit is *made* when its new value is computed. A *screen* is a live query (`screen.ts`), and
 * an *overdue* value is an expired one.
 *
 * In a *calm* run, only devices have faults, and no message is lost or late. A device is *hampered*
 * while a fault may delay even its local work. `scene.found` reports a violation.
 */
import type { StoreError } from '../../../src/dynamo/core/errors.ts'
import { leaderWaitMs } from '../../../src/store/peer/tabs/open-calls.ts'
import { tickMs } from '../../../src/store/peer/tabs/route.ts'
import type { AppTab, Page } from './app-tab.ts'
import type { Value } from './app.ts'
import type { Device } from './device.ts'
import { namesOf, receivedAtMs, seconds, type Edit } from './edits.ts'
import type { Scene } from './scene.ts'
import { isOverdue, type ValueChecks } from './value-checks.ts'

/** Time for a few operations of the disk, and less than the round trip of most devices. */
const atOnceMs = 100
/** After this time without a network, a device knows that it is offline. */
const knowsOfflineMs = 12_000
/**
 * In a calm run, an edit has reached every connected device this long after it reached a server.
 */
const spreadMs = 3000
/** After this time a link that was down has no more effects. */
const recoveredMs = 30_000
/** A screen may show a value this much longer than it lasts. */
const expiryLagMs = 1000

export class EditChecks {
  readonly #scene: Scene
  readonly #values: ValueChecks
  /**
   * The updates that were applied to a possibly stale value on the screen, without waiting for the
   * owners. They need not contain what the servers have.
   */
  readonly #appliedToCachedCopy = new WeakSet<Edit>()
  /** The errors of the calls that a halted tab has given up. */
  readonly #givenUp = new WeakSet<Error>()

  constructor(scene: Scene, values: ValueChecks) {
    this.#scene = scene
    this.#values = values
  }

  /**
   * Call when an edit's call begins. If the device has no reason to wait for the owners, the edit
   * must be made at once.
   */
  called(device: Device, tab: AppTab, page: Page, edit: Edit): void {
    const scene = this.#scene
    const screens = tab.screensOf(edit)
    const isOffline = this.#knowsItIsOffline(device, page)
    const isCurrent = screens.some(screen => screen.isCurrent)
    const isOnScreen =
      edit.kind === 'update' &&
      screens.some(screen => screen.valueAt(edit) !== undefined || screen.subject.id !== undefined)
    if (isOnScreen && !isCurrent) this.#appliedToCachedCopy.add(edit)
    // A page that has just woken up leaves an expired value to the running peer.
    const hasUnexpiredValueOnScreen =
      isOnScreen && !screens.some(each => isOverdue(each.editsAt(edit), scene.nowMs + 1))
    const needsNoOwner = hasUnexpiredValueOnScreen || isCurrent || (isOffline && screens.length > 0)
    // An edit queues behind the earlier ones of its entry.
    const isQueued = scene.edits
      .at(edit)
      .some(other => other !== edit && other.device === edit.device && isWaiting(other))
    const isPlainCreate = edit.kind === 'create' && !device.hadLoginTrouble
    // An edit that has a reason to wait is not checked here.
    if (isQueued || !(needsNoOwner || isPlainCreate)) return
    this.#checkSoon(device, page, edit, () => {
      if (edit.kind === 'update' && edit.madeAtMs === Infinity)
        scene.found(
          'UNSHOWN',
          `${tab.name} has not made #${edit.number} after ${atOnceMs} ms, though it shows the ` +
            'entry',
          edit,
          [edit]
        )
      else if (edit.kind !== 'update') this.#expectShownAndStored(tab, edit)
    })
  }

  /**
   * After the leading tab wakes up, the other tabs make it dial again within one tick. Edits wait
   * for that dial, so the device does not count as offline so soon after a change of its tabs.
   */
  #knowsItIsOffline(device: Device, page: Page): boolean {
    const { nowMs } = this.#scene
    return (
      device.outage === 'offline' &&
      nowMs - Math.max(device.linkChangedAtMs, page.openedAtMs) > knowsOfflineMs &&
      !device.haveTabsChangedSince(nowMs - tickMs)
    )
  }

  /**
   * Call when the function of an update has made its edit. From here on nothing needs the network.
   */
  made(device: Device, tab: AppTab, page: Page, edit: Edit): void {
    this.#checkSoon(device, page, edit, () => this.#expectShownAndStored(tab, edit))
  }

  /** Checks the `value` that the function of an update is called with. Returns the edits in it. */
  madeTo(device: Device, page: Page, edit: Edit, value: Value | undefined): readonly Edit[] {
    const scene = this.#scene
    const saw = this.#values.editsIn(edit, value, `in ${edit.tab}'s update #${edit.number}`)
    if (!page.isAlive) return saw
    if (isOverdue(saw, edit.calledAtMs - 1))
      scene.found('OVERDUE', `#${edit.number} is made to ${namesOf(saw)}`, edit, saw)
    const missed = this.#missedEdits(device, edit, saw)
    if (missed.length > 0 && !scene.hadFailingDisk(device.name))
      scene.found(
        'OLD-BASE',
        `${edit.tab} makes #${edit.number} to ${namesOf(saw)}, without ${namesOf(missed)}`,
        edit,
        missed
      )
    return saw
  }

  /** The edits that an update should have been applied to, and that are not among those it `saw`. */
  #missedEdits(device: Device, edit: Edit, saw: readonly Edit[]): readonly Edit[] {
    const scene = this.#scene
    const isLinkHealthy =
      device.outage === undefined &&
      scene.nowMs - device.linkChangedAtMs > recoveredMs &&
      !device.hadLoginTrouble
    // An update that was called while an earlier one waited for a slow owner is applied to what
    // that one has read.
    const wasMadeDuringCall = (own: Edit): boolean =>
      own.device === device.name && own.madeAtMs > edit.calledAtMs && own.madeAtMs <= scene.nowMs
    const askedAtMs = Math.min(
      ...[edit, ...scene.edits.at(edit).filter(wasMadeDuringCall)].map(
        ({ calledAtMs }) => calledAtMs
      )
    )
    // The value must contain the earlier edits of this tab, what another tab has stored in time, and
    // in a calm run what a server has had for a while.
    const mustBeSeen = (other: Edit): boolean => {
      if (other.tab === edit.tab) return other.number < edit.number && !other.wasWithdrawn
      if (device.haveTabsChangedSince(askedAtMs)) return false
      if (other.device === device.name)
        return (
          other.storedAtMs < askedAtMs - atOnceMs &&
          !other.wasWithdrawn &&
          !scene.isHampered(device.name)
        )
      if (scene.hadInReplica(device.name, other, askedAtMs - spreadMs)) return true
      if (this.#appliedToCachedCopy.has(edit)) return false
      return scene.profile.isCalm && isLinkHealthy && receivedAtMs(other) < askedAtMs - spreadMs
    }
    return scene.edits
      .at(edit)
      .filter(other => mustBeSeen(other) && !saw.includes(other) && this.#values.mustCount(other))
  }

  /** Call when a device says that a server has these edits. One must have had them. */
  confirmed(edits: readonly Edit[], how: string): void {
    const scene = this.#scene
    for (const edit of edits) {
      edit.confirmedAtMs = Math.min(edit.confirmedAtMs, scene.nowMs)
      scene.count('checked: on the server')
      if (edit.holders.size === 0 && this.#values.mustCount(edit))
        scene.found(
          'UNSENT',
          `no server has had ${edit.device}'s #${edit.number}, and ${how}`,
          edit,
          [edit]
        )
    }
  }

  /** A device with a working disk and a valid login must accept every write that it can compute. */
  failed(device: Device, edit: Edit, error: StoreError): void {
    const scene = this.#scene
    // An update or a delete needs the entry's state, which the device may not know yet.
    const needsState = edit.kind === 'update' || edit.kind === 'delete'
    const isExpected = error.code === 'ERR_NOT_KNOWN_YET' ? needsState : device.hadLoginTrouble
    if (isExpected) return
    // A tab that was halted for long gives its calls up.
    const isGivenUp = error.code === 'ERR_NO_TAB' || error.code === 'ERR_ABORTED'
    if (isGivenUp && device.sharing !== undefined && scene.nowMs - edit.calledAtMs >= leaderWaitMs)
      return void this.#givenUp.add(error)
    // A new edit that was made to the result of such a call contains it, and so must fail with it.
    if (error.cause instanceof Error && this.#givenUp.has(error.cause)) return
    // To a leader that hung in the middle of a write, its disk seems to hang.
    const isWriteInDoubt = error.code === 'ERR_IO' && error.outcome !== 'none'
    if (isWriteInDoubt && device.haveTabsChangedSince(scene.nowMs)) return
    const isNeverAllowed = error.code === 'ERR_NOT_KNOWN_YET' || error.code === 'ERR_INTERNAL'
    if (!scene.mayReject(device.name, error) || isNeverAllowed)
      scene.found('REFUSED', `#${edit.number} fails with ${error.code}: ${error.message}`, edit, [
        edit
      ])
  }

  /** Checks that no open screen shows an expired value. */
  noneOverdue(device: Device, tab: AppTab): void {
    const scene = this.#scene
    if (scene.isHampered(device.name) || device.haveTabsChangedSince(scene.nowMs)) return
    // The watches of a tab wait for the writes that it repeats.
    const isRepeated = ({ outcome, calledAtMs }: Edit): boolean =>
      outcome === 'under way' && device.haveTabsChangedSince(calledAtMs)
    if (tab.edits.some(isRepeated) || scene.misjudgesExpiry(device.name, 'offers')) return
    for (const place of scene.edits.placesIn('offers')) {
      for (const screen of tab.screensOf(place)) {
        const edits = screen.editsAt(place)
        if (isOverdue(edits, scene.nowMs - expiryLagMs))
          scene.found('OVERDUE', `${screen.name} shows ${namesOf(edits)}`, place, edits)
      }
    }
  }

  /** Runs `check` after `atOnceMs`, unless the edit has failed or a fault may have delayed it. */
  #checkSoon(device: Device, page: Page, edit: Edit, check: () => void): void {
    const scene = this.#scene
    scene.cluster.time.after(atOnceMs, () => {
      // An edit whose call has failed leaves the view, even if it may yet count.
      const hasFailed = edit.outcome === 'void' || edit.outcome === 'in doubt'
      const isDelayed =
        scene.isHampered(device.name) || device.haveTabsChangedSince(edit.calledAtMs)
      if (page.isAlive && !edit.wasWithdrawn && !hasFailed && !isDelayed) check()
    })
  }

  #expectShownAndStored(tab: AppTab, edit: Edit): void {
    const scene = this.#scene
    if (edit.kind !== 'delete' && this.#values.mayBeGone(edit)) return
    scene.count('checked: at once')
    const after = `${seconds(scene.nowMs - edit.calledAtMs)} after the call`
    if (edit.kind !== 'delete' && edit.storedAtMs === Infinity)
      scene.found('UNSAVED', `${tab.name} has not stored #${edit.number} ${after}`, edit, [edit])
    for (const screen of tab.screensOf(edit)) {
      const shown = screen.editsAt(edit)
      const isShown =
        edit.kind === 'delete'
          ? shown.length === 0 || shown.some(other => !edit.saw.has(other))
          : shown.includes(edit)
      if (!isShown)
        scene.found('UNSHOWN', `${screen.name} does not show #${edit.number} ${after}`, edit, [
          edit
        ])
    }
  }
}

/** True for an edit that may still be waiting for the owners' state of its entry. */
function isWaiting({ outcome, storedAtMs, isBeingRepeated }: Edit): boolean {
  return isBeingRepeated || (outcome === 'under way' && storedAtMs === Infinity)
}

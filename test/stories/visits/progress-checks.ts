/**
 * Checks `firstSync` and `syncedAt` of `group({ progress: true })`. They must not tell of a sync that
 * cannot have happened, and a reload must not forget one.
 */
import type { GroupState } from '../../../src/store/api/group.ts'
import type { Device } from '../devices/device.ts'
import { seconds } from '../devices/edits.ts'
import { wallMsAt } from '../devices/login.ts'
import type { VisitScene } from './visit-scene.ts'

/**
 * How far `syncedAt` may be off. A device stores it only once a minute, and a halted tab hears of a
 * sync late.
 */
const toleranceMs = 90_000
/**
 * A page that has shown a `syncedAt` for this long has stored it, so a reload must not forget it.
 */
const storedWithinMs = 1000

export class ProgressChecks {
  readonly #scene: VisitScene
  readonly #device: Device
  /** When another member last sent something to this device. */
  #contactAtMs = -Infinity
  /** The latest `syncedAt` that a page has shown for long enough to store it. */
  #shownWallMs: number | undefined

  constructor(scene: VisitScene, device: Device) {
    this.#scene = scene
    this.#device = device
    for (const tab of device.tabs)
      tab.onOpen.push(page =>
        page.peer.group().subscribe(state => {
          if (!page.isAlive || state.firstSync === undefined) return
          this.#check(state)
          scene.cluster.time.after(storedWithinMs, () => page.isAlive && this.#remember(state))
        })
      )
  }

  /** Called whenever another member or a relay has sent this device something. */
  contacted(): void {
    this.#contactAtMs = this.#scene.nowMs
  }

  /** An older profile knows nothing of the later syncs, so `syncedAt` may go back. */
  profileReplaced(): void {
    this.#shownWallMs = undefined
  }

  #remember({ syncedAt }: GroupState): void {
    const scene = this.#scene
    const device = this.#device
    if (!scene.hadFailingDisk(device.name) && !device.haveTabsChangedSince(scene.nowMs))
      this.#shownWallMs = syncedAt ?? this.#shownWallMs
  }

  #check({ firstSync, syncedAt }: GroupState): void {
    const scene = this.#scene
    const says = `${this.#device.name} says ${JSON.stringify({ firstSync, syncedAt })}`
    scene.count(`checked: first sync ${firstSync}`)
    if (this.#contactAtMs === -Infinity && (firstSync !== 'none' || syncedAt !== undefined))
      scene.found('INVENTED', `${says}, and has met nobody`)
    if (this.#shownWallMs !== undefined && (firstSync === 'none' || syncedAt === undefined))
      scene.found('BACKWARDS', `${says}, and had synced before`)
    if (syncedAt === undefined || !scene.profile.areClocksRight) return
    if (syncedAt > wallMsAt(this.#contactAtMs + toleranceMs, scene.cluster))
      scene.found('INVENTED', `${says}, and is alone since ${seconds(this.#contactAtMs)}`)
    if (syncedAt < (this.#shownWallMs ?? 0) - toleranceMs)
      scene.found('BACKWARDS', `${says}, and had shown ${this.#shownWallMs}`)
  }
}

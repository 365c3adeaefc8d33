/**
 * The sync indicator of the simulated app. It subscribes to `peer.sync()` and `peer.refused()`, and
 * checks that "on the server" is true. Its user retries or discards the refused writes. The outcome
 * of each edit goes into the reference model (`edits.ts`). The edits in a write are
 * recognised by their unique tags, or *marks*.
 *
 * An edit whose `outcome` is `accepted` must take effect, and a `void` one must not. With any other
 * outcome, both are allowed. A *withdrawn* edit may leave the device's screens. An edit's `holders`
 * are the servers that have ever stored it.
 */
import type { Prng } from '../../../src/dynamo/core/prng.ts'
import type { RefusedWrite, SyncState } from '../../../src/store/api/sync.ts'
import type { AppTab, Page } from './app-tab.ts'
import { marksIn } from './app.ts'
import type { Device } from './device.ts'
import type { EditChecks } from './edit-checks.ts'
import { namesOf, type Edit } from './edits.ts'
import type { Scene } from './scene.ts'

/** By then all tabs that run have heard what one of them has done. */
const allTabsKnowMs = 1000

/** The time in which the tabs of a device bring the leader a new login. */
const renewalMs = 100

export class SyncStatus {
  readonly #scene: Scene
  readonly #checks: EditChecks
  readonly #device: Device
  readonly #tab: AppTab
  readonly #random: Prng
  #state: SyncState = 'saving'
  #refused: readonly RefusedWrite[] = []

  constructor(scene: Scene, checks: EditChecks, device: Device, tab: AppTab, random: Prng) {
    this.#scene = scene
    this.#checks = checks
    this.#device = device
    this.#tab = tab
    this.#random = random
    tab.onOpen.push(page => {
      this.#refused = []
      page.peer
        .refused()
        .subscribe(writes => (page.isAlive ? this.#onRefusedWrites(writes) : undefined))
      page.peer.sync().subscribe(state => (page.isAlive ? this.#onSyncState(state) : undefined))
    })
  }

  get state(): SyncState {
    return this.#tab.page === undefined ? 'saving' : this.#state
  }

  get hasRefused(): boolean {
    return this.#refused.length > 0
  }

  /** Retries all refused edits, or discards them all. */
  decide(page: Page): void {
    const writes = this.#refused
    if (writes.length === 0 || !this.#knowsOfOtherTabs(this.#device.decidedAtMs)) return
    this.#device.decidedAtMs = this.#scene.nowMs
    const how = this.#random.below(2) === 0 ? 'discard' : 'retry'
    const listed = writes.flatMap(write => this.#refusedEditsIn(write))
    this.#scene.trace(this.#tab.name, () => `will ${how} ${namesOf(listed)}`)
    this.#scene.count(`refusal ${how}`)
    if (how === 'discard') {
      // The edits are in doubt until the discard has ended. Only a certain discard makes them void.
      for (const edit of listed) edit.outcome = 'in doubt'
      // A confirmed write is refused if the owners have lost it and the grant has gone. Discarding
      // it gives up the device's copy too.
      for (const edit of writes.flatMap(write => this.#allEditsIn(write))) edit.wasWithdrawn = true
    }
    // A new ticket sends refused writes again, and may reach the leading tab before the discard.
    const mayBeOvertaken =
      this.#tab.inBrowser?.isLeading === false &&
      this.#scene.nowMs - this.#device.loginChangedAtMs < renewalMs
    const isDiscardCertain =
      how === 'discard' && !mayBeOvertaken && writes.every(({ error }) => error.outcome === 'none')
    const decided = (): void => {
      if (isDiscardCertain && page.isAlive && !this.#scene.hadFailingDisk(this.#device.name))
        for (const edit of listed) edit.outcome = 'void'
    }
    this.#scene.cluster.time.watch(
      Promise.allSettled(writes.map(write => write[how]())).then(decided)
    )
  }

  #onSyncState(state: SyncState): void {
    const scene = this.#scene
    const device = this.#device
    this.#state = state
    scene.trace(this.#tab.name, () => `says "${state}"`)
    if (state !== 'on the server') return
    // An earlier page may have got an edit acknowledged that its failing disk did not take. This
    // page cannot know of it.
    const isForgotten = ({ calledAtMs, storedAtMs }: Edit): boolean =>
      storedAtMs === Infinity &&
      calledAtMs < (this.#tab.page?.openedAtMs ?? 0) &&
      scene.hadFailingDisk(device.name)
    const isKnown = (edit: Edit): boolean =>
      edit.tab === this.#tab.name || this.#knowsOfOtherTabs(edit.storedAtMs)
    const accepted = device
      .unconfirmed()
      .filter(edit => edit.outcome === 'accepted' && isKnown(edit) && !isForgotten(edit))
      .filter(edit => !scene.isDisowned(edit))
    this.#checks.confirmed(accepted, 'its device says "on the server"')
    if (device.life === 'to be lost') scene.cluster.time.after(0, () => this.#loseDevice())
  }

  /** True if this tab must have heard of what another tab did at `atMs`. */
  #knowsOfOtherTabs(atMs: number): boolean {
    const { nowMs } = this.#scene
    const device = this.#device
    if (device.sharing === undefined) return true
    const isDelayed = device.haveTabsChangedSince(nowMs) || this.#scene.isHampered(device.name)
    return atMs < nowMs - allTabsKnowMs && !isDelayed
  }

  /** The fault that destroys a device, as soon as it claims that the server has all its writes. */
  #loseDevice(): void {
    const device = this.#device
    if (device.life !== 'to be lost' || this.state !== 'on the server') return
    if (device.unconfirmed().some(({ tab }) => tab !== this.#tab.name)) return
    device.life = 'lost'
    this.#scene.trace(device.name, () => 'is lost for good')
    this.#scene.cluster.departed.add(device.name)
    device.host.crash()
  }

  #onRefusedWrites(writes: readonly RefusedWrite[]): void {
    const scene = this.#scene
    const device = this.#device
    const added = writes.filter(write => !this.#refused.includes(write))
    this.#refused = writes
    // What has left the list, and was not discarded, is on its way again.
    const listed = writes.flatMap(write => this.#refusedEditsIn(write))
    for (const edit of scene.edits.by(device.name))
      if (edit.outcome === 'refused' && !listed.includes(edit)) edit.outcome = 'accepted'
    for (const write of added) {
      scene.trace(
        this.#tab.name,
        () =>
          `lists ${write.list}/${write.item} as refused, with ${namesOf(this.#refusedEditsIn(write))}`
      )
      if (!device.hadLoginTrouble)
        scene.found('REFUSED', `${device.name} lists a write as refused with ${write.error.code}`)
      if (write.error.outcome !== 'none') this.#withdrawConfirmed(write)
      this.#withdrawUnconfirmed(write, listed)
    }
  }

  /**
   * Records a refusal for the unconfirmed edits of the write's entry. The `listed` edits have their
   * marks in a refused write. But that write also stands for the earlier writes that it has
   * replaced, which have left no mark in it. Their edits are in doubt, unless a server has them.
   */
  #withdrawUnconfirmed(write: RefusedWrite, listed: readonly Edit[]): void {
    for (const edit of this.#device.unconfirmed()) {
      const isOfEntry = edit.list === write.list && edit.id === write.item
      if (!isOfEntry || edit.outcome === 'refused') continue
      const isListed = listed.includes(edit)
      if (!isListed && edit.holders.size > 0) continue
      edit.wasWithdrawn = true
      edit.outcome = isListed && edit.outcome !== 'in doubt' ? 'refused' : 'in doubt'
    }
  }

  /**
   * The edits of this device that a refused write has, and that may have reached no server in
   * another write.
   */
  #refusedEditsIn({ values, error }: RefusedWrite): readonly Edit[] {
    const marks = values.flatMap(value => (value === undefined ? [] : marksIn(value)))
    const isOnlyHere = (edit: Edit): boolean => edit.holders.size === 0 || error.outcome !== 'none'
    return this.#device.unconfirmed().filter(edit => marks.includes(edit.mark) && isOnlyHere(edit))
  }

  /** The edits of this device that a refused write has, confirmed or not. */
  #allEditsIn({ values }: RefusedWrite): readonly Edit[] {
    const marks = values.flatMap(value => (value === undefined ? [] : marksIn(value)))
    return this.#scene.edits.by(this.#device.name).filter(({ mark }) => marks.includes(mark))
  }

  /**
   * A failing disk, or a leading tab that was being replaced, may not have stored an
   * acknowledgement. The write is then sent again, and that attempt may be refused. Its edits may
   * leave the device's screens with it. The owners must still have those that they have confirmed.
   */
  #withdrawConfirmed(write: RefusedWrite): void {
    const scene = this.#scene
    const device = this.#device
    for (const edit of this.#allEditsIn(write)) {
      if (edit.wasWithdrawn) continue
      if (scene.hadFailingDisk(device.name)) edit.wasWithdrawn = true
      else if (device.sharing?.hadDeposedLeaderJustWoken(edit.confirmedAtMs) === true) {
        edit.wasWithdrawn = true
        scene.excuse('failedRepeat')
      }
    }
  }
}

/**
 * A *friend* is a member of the simulated group in a run of short visits (`visit-run.ts`). This
 * class bundles her device, a simulated user for each tab, and the checks of what her pages say. It
 * also has the faults of her browser *profile*, which is her disk: it is restored, copied or lost.
 */
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import type { Prng } from '../../../src/dynamo/core/prng.ts'
import { goodLine, type LineQuality } from '../relay/relay-line.ts'
import type { Page } from '../devices/app-tab.ts'
import type { DeviceProfile } from '../devices/device-profile.ts'
import { Device } from '../devices/device.ts'
import { EditChecks } from '../devices/edit-checks.ts'
import { namesOf, type Edit } from '../devices/edits.ts'
import { User } from '../devices/user.ts'
import type { DiskImage } from './disks.ts'
import { checkFirstDownload } from './first-download.ts'
import { ProgressChecks } from './progress-checks.ts'
import { SharingChecks } from './sharing-checks.ts'
import type { VisitScene } from './visit-scene.ts'

export class Friend {
  readonly name: PeerId
  readonly device: Device
  /** Her simulated users, one for each tab. */
  readonly users: readonly User[]
  readonly editChecks: EditChecks
  readonly sharingChecks: SharingChecks
  readonly progressChecks: ProgressChecks
  /** Her link to the relays. */
  readonly line: LineQuality = {
    ...goodLine(),
    outage: () => this.device.outage,
    answered: () => this.progressChecks.contacted()
  }
  /** She stays away until the visit with this number. */
  returnsAtVisit = 0
  /** A saved copy of her profile, which a later fault puts back. */
  backup: DiskImage | undefined
  readonly #scene: VisitScene

  /** Adds a friend who opens the group's link for the first time. */
  constructor(scene: VisitScene, random: Prng) {
    const { cluster } = scene
    const hasTabs = random.below(100) < scene.profile.devicesWithTabsPerCent
    const distanceMs = random.below(4) === 0 ? 0 : 10 + random.below(60)
    const profile: DeviceProfile = {
      role: 'member',
      settleMs: 0,
      ticketMs: Infinity,
      distanceMs,
      version: 1,
      ...(hasTabs && { tabs: 2 })
    }
    this.#scene = scene
    const mailboxes = scene.relays.profileOf(true, this.line)
    this.name = cluster.add({ durable: false, isEntrance: false, hasTabs, ...mailboxes })
    cluster.network.introduce(cluster.peers)
    cluster.network.lines.set(this.name, { bytesPerMs: Infinity, distanceMs })
    this.device = new Device(scene, scene.values, this.name, profile, random.fork('pages'))
    this.editChecks = new EditChecks(scene, scene.values)
    this.sharingChecks = new SharingChecks(scene, this.device)
    this.progressChecks = new ProgressChecks(scene, this.device)
    this.users = this.device.tabs.map(
      tab => new User(scene, this.editChecks, this.device, tab, random.fork(tab.name))
    )
    for (const tab of this.device.tabs)
      tab.onOpen.push(page => checkFirstDownload(scene, tab, page))
  }

  /** The pages in which she can do something now. */
  get pages(): readonly Page[] {
    return this.device.tabs.flatMap(({ usablePage }) => usablePage ?? [])
  }

  get openEdits(): readonly Edit[] {
    return this.#scene.edits.by(this.name).filter(({ outcome }) => outcome === 'under way')
  }

  /** A full replica keeps each edit that it has stored, until that is replaced or has expired. */
  checkDisk(when: string): void {
    const scene = this.#scene
    const kept = scene.disks.editsOn(this.name)
    const stored = [...scene.disks.of(this.name).storedAtMs.keys()]
    const lost = stored.filter(edit => !kept.has(edit) && scene.values.mustCount(edit))
    if (lost.length > 0)
      scene.found('VANISHED', `${when}, ${this.name} has lost ${namesOf(lost)}`, lost[0], lost)
  }

  /**
   * Replaces her profile by `image`, or by an empty one.
   *
   * Ada edits alone, and then puts an old backup in place. Her edit was on no other disk, so it is
   * lost through no fault of the store. The model marks such an edit as `in doubt`, and stops
   * demanding it. Returns the lost edits that it would otherwise have demanded, because a
   * `forget()` must lose none.
   */
  replaceProfile(image?: DiskImage): readonly Edit[] {
    const { disks, edits, values } = this.#scene
    // If Ada's second edit has replaced her first in the outbox, no disk ever had the first. It is
    // lost together with the second.
    const unstored = edits.by(this.name).filter(edit => disks.arrivalsOf(edit).size === 0)
    const lost = disks.replace(this.name, image).filter(({ outcome }) => outcome === 'accepted')
    const demanded = lost.filter(edit => edit.kind === 'delete' || values.mustCount(edit))
    for (const edit of [...lost, ...unstored])
      if (edit.outcome === 'accepted') edit.outcome = 'in doubt'
    for (const edit of edits.by(this.name)) edit.wasWithdrawn ||= !disks.of(this.name).own.has(edit)
    for (const screen of this.device.tabs.flatMap(({ screens }) => screens)) screen.forget(0)
    this.progressChecks.profileReplaced()
    return demanded
  }

  /** She goes on with her other machine. The first time, she copies her profile to it. */
  switchMachine(): void {
    const { disks } = this.#scene
    const other = disks.twins.get(this.name)
    disks.twins.set(this.name, disks.imageOf(this.name))
    if (other !== undefined) this.replaceProfile(other)
  }

  /** She never comes back. Returns the edits that are lost with her profile. */
  leave(): readonly Edit[] {
    this.device.life = 'lost'
    this.device.host.crash()
    this.#scene.cluster.departed.add(this.name)
    return this.replaceProfile()
  }
}

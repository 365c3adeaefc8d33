/**
 * The rules by which the checks of devices (`../devices/`) judge full replicas. A full replica reads
 * and writes only its own disk. So what it may know, and must know, follows from what that disk has
 * stored (`disks.ts`), and no fault of another peer explains a failure.
 *
 * A *visit* is a period in which a device has the app open. A *clock lead* is how far a device
 * believes its own clock to be ahead.
 */
import type { StoreError } from '../../../src/dynamo/core/errors.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { clockLeadKey, storedLeadMs } from '../../../src/dynamo/protocol/membership/clock-lead.ts'
import type { Cluster } from '../../../src/simulation/cluster/cluster.ts'
import type { List } from '../devices/app.ts'
import { Edits, type Edit } from '../devices/edits.ts'
import { Scene } from '../devices/scene.ts'
import { ValueChecks } from '../devices/value-checks.ts'
import { Disks } from './disks.ts'
import { Relays } from './relays.ts'
import { dayMs, type VisitProfile } from './visit-profile.ts'

export class VisitScene extends Scene {
  declare readonly profile: VisitProfile
  readonly disks: Disks = new Disks(this)
  readonly relays: Relays
  readonly values: ValueChecks = new ValueChecks(this)
  /** The devices whose disks are full in the current visit, or were. */
  readonly fullDisks: Set<PeerId> = new Set()
  /** The members who were there when the archive was written (`first-download.ts`). */
  readonly founders: Set<PeerId> = new Set()
  /** The devices that began the current visit with a stale clock lead (`hasStaleLead`). */
  openedWithStaleLead: ReadonlySet<PeerId> = new Set()

  constructor(cluster: Cluster, profile: VisitProfile) {
    super(cluster, profile, new ReplicatedEdits(() => this.disks))
    this.relays = new Relays(this, this.disks, profile.relays)
  }

  override hadFailingDisk(peer: PeerId): boolean {
    return this.fullDisks.has(peer)
  }

  override mayReject(device: PeerId, { code }: StoreError): boolean {
    // An edit that builds on a rejected one is rejected too, as a conflict.
    return (code === 'ERR_QUOTA' || code === 'ERR_CONFLICT') && this.fullDisks.has(device)
  }

  /**
   * Only the list `offers` has values that expire. A device with a wrong time may hide or show any
   * of them.
   */
  override misjudgesExpiry(device: PeerId, list: List): boolean {
    return list === 'offers' && (this.#hasWrongDate(device) || this.openedWithStaleLead.has(device))
  }

  /**
   * True if a device still takes its clock to be ahead, although its date was corrected.
   *
   * Ada's date is 30 days ahead. Her device compares it with the always-on copy's, stores that
   * lead, and subtracts it from then on. Ada corrects her date. Her device now reckons with a time
   * that is 30 days too early, until the always-on copy tells it the time again.
   */
  hasStaleLead(device: PeerId): boolean {
    const leadMs = storedLeadMs(this.cluster.peer(device).storage.get(clockLeadKey))
    return leadMs > dayMs / 2 && !this.#hasWrongDate(device)
  }

  #hasWrongDate(device: PeerId): boolean {
    return this.cluster.peer(device).clock.wallSkewMs !== 0
  }

  /** True for an edit that was withdrawn, and that its own device has never stored. */
  override isDisowned(edit: Edit): boolean {
    return edit.wasWithdrawn && !this.disks.of(edit.device).own.has(edit)
  }

  override hadInReplica(device: PeerId, edit: Edit, atMs: number): boolean {
    return (this.disks.of(device).storedAtMs.get(edit) ?? Infinity) <= atMs
  }
}

/** A put or a delete can replace only those edits of others that have reached its device. */
class ReplicatedEdits extends Edits {
  readonly #disks: () => Disks

  constructor(disks: () => Disks) {
    super()
    this.#disks = disks
  }

  protected override mayHaveSeen(later: Edit, edit: Edit): boolean {
    if (later.device === edit.device) return super.mayHaveSeen(later, edit)
    const arrivedAtMs = this.#disks().arrivalsOf(edit).get(later.device)
    return later.saw.has(edit) || (arrivedAtMs !== undefined && arrivedAtMs <= later.madeAtMs)
  }
}

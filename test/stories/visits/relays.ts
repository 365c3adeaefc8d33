/**
 * The relays of a run with mailboxes, and the reference model of what they hold. The model has the
 * group's secret, and reads each segment that becomes durable.
 */
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import type { RemoteMailbox } from '../../../src/dynamo/ports/mailbox.ts'
import { openBody } from '../../../src/store/mailbox/format/body.ts'
import { portableCipher } from '../../../src/store/mailbox/format/cipher.ts'
import { decodeEntry } from '../../../src/store/mailbox/format/entry.ts'
import { readEnvelope } from '../../../src/relay-formats/envelope.ts'
import { mailboxKeys, readOnlySecretOf } from '../../../src/store/mailbox/format/keys.ts'
import type { PeerProfile } from '../../../src/simulation/cluster/peer-dependencies.ts'
import type { LineQuality } from '../relay/relay-line.ts'
import { SimulatedRelay, type RelayDisk } from '../relay/simulated-relay.ts'
import type { Edit } from '../devices/edits.ts'
import type { Scene } from '../devices/scene.ts'
import type { Disks } from './disks.ts'

/** The option `relays` demands a generated secret. This one guards nothing. */
const secret = '8k8xf-b878w-en2nq-njvuw-hzpqi'

export class Relays {
  /** Empty in a run without mailboxes. */
  readonly all: readonly SimulatedRelay[]
  /** The edits that a mailbox has ever stored. */
  readonly posted: Set<Edit> = new Set()
  /**
   * The edits that a mailbox has stored since a relay last lost data. Whoever syncs must get them.
   */
  readonly deliverable: Set<Edit> = new Set()
  readonly backups: Map<SimulatedRelay, RelayDisk> = new Map()
  readonly #clusterName: string

  constructor({ cluster }: Scene, disks: Disks, count: number) {
    this.all = Array.from({ length: count }, () => new SimulatedRelay(cluster.time))
    this.#clusterName = cluster.configuration.cluster
    if (count === 0) return
    const cipher = portableCipher(mailboxKeys(secret, cluster.configuration.cluster))
    for (const relay of this.all)
      relay.onStored = async segment => {
        const envelope = readEnvelope(segment)
        const entries = (envelope && (await openBody(cipher, envelope)))?.entries ?? []
        const records = entries.flatMap(entry => decodeEntry(entry)?.record ?? [])
        for (const edit of records.flatMap(record => disks.editsIn(record))) {
          this.posted.add(edit)
          this.deliverable.add(edit)
        }
      }
  }

  get appends(): number {
    return this.all.reduce((sum, { requests }) => sum + (requests.get('append') ?? 0), 0)
  }

  /** What a member's profile needs. With `mailbox` false, the member syncs only with other members. */
  profileOf(
    mailbox: boolean,
    line?: LineQuality,
    ownSecret = secret
  ): Pick<PeerProfile, 'mailboxes'> {
    if (this.all.length === 0) return {}
    const relays = this.all.map((_, index) => `https://relay-${index}.example`)
    const connect = (_peer: PeerId, url: string, id: string): RemoteMailbox =>
      (this.all[relays.indexOf(url)] as SimulatedRelay).mailbox(id, line)
    return { mailboxes: { options: { secret: ownSecret, relays, mailbox }, connect } }
  }

  viewerProfile(line: LineQuality): Pick<PeerProfile, 'mailboxes'> {
    return this.profileOf(true, line, readOnlySecretOf(mailboxKeys(secret, this.#clusterName)))
  }

  /** Ends the outages. A quota stays until its visit ends. */
  heal(): void {
    for (const relay of this.all) {
      relay.isAway = false
      relay.writesUntilCrash = Infinity
    }
  }
}

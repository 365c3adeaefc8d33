/**
 * The relays of a run with mailboxes, and the reference model of what they hold. The model has the
 * group's secret, and reads each segment that becomes durable.
 */
import { StoreError } from '../../dynamo/core/errors.ts'
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import type { MailboxPort } from '../../dynamo/ports/mailbox.ts'
import { openBody } from '../../store/mailbox/format/body.ts'
import { portableCipher } from '../../store/mailbox/format/cipher.ts'
import { decodeEntry } from '../../store/mailbox/format/entry.ts'
import { readEnvelope } from '../../store/mailbox/format/envelope.ts'
import { mailboxKeys } from '../../store/mailbox/format/keys.ts'
import type { PeerProfile } from '../cluster/peer-dependencies.ts'
import { SimulatedRelay, type RelayDisk } from '../cluster/simulated-relay.ts'
import type { Edit } from '../devices/edits.ts'
import type { Scene } from '../devices/scene.ts'
import type { Disks } from './disks.ts'

/** The option `relays` demands a generated secret. This one guards nothing. */
const secret = '8k8xf-b878w-en2nq-njvuw-hzpqi'

/** A device's link to the relays. */
export interface RelayLink {
  /** With `'deaf'`, requests arrive and their answers are lost. */
  outage(): string | undefined
  answered(): void
}

const goodLink: RelayLink = { outage: () => undefined, answered: () => undefined }

export class Relays {
  /** Empty in a run without mailboxes. */
  readonly all: readonly SimulatedRelay[]
  /** The edits that a mailbox has ever stored. */
  readonly posted: Set<Edit> = new Set()
  /** Those since the last fault that took data from a relay. Whoever syncs must get them. */
  readonly waiting: Set<Edit> = new Set()
  readonly backups: Map<SimulatedRelay, RelayDisk> = new Map()

  constructor({ cluster }: Scene, disks: Disks, count: number) {
    this.all = Array.from({ length: count }, () => new SimulatedRelay(cluster.time))
    if (count === 0) return
    const cipher = portableCipher(mailboxKeys(secret, cluster.configuration.cluster))
    for (const relay of this.all)
      relay.onStored = async segment => {
        const envelope = readEnvelope(segment)
        const entries = (envelope && (await openBody(cipher, envelope)))?.entries ?? []
        const records = entries.flatMap(entry => decodeEntry(entry)?.record ?? [])
        for (const edit of records.flatMap(record => disks.editsIn(record))) {
          this.posted.add(edit)
          this.waiting.add(edit)
        }
      }
  }

  get appends(): number {
    return this.all.reduce((sum, { requests }) => sum + (requests.get('append') ?? 0), 0)
  }

  /** What a member's profile needs. One without `mailbox` stands for a member of 0.7.0. */
  profileOf(mailbox: boolean, link: RelayLink = goodLink): Pick<PeerProfile, 'mailboxes'> {
    if (this.all.length === 0) return {}
    const relays = this.all.map((_, index) => `https://relay-${index}.example`)
    const connect = (_peer: PeerId, url: string, id: string): MailboxPort =>
      behind(link, (this.all[relays.indexOf(url)] as SimulatedRelay).mailbox(id))
    return { mailboxes: { options: { secret, relays, mailbox }, connect } }
  }

  /** Ends the outages. A quota stays, because a page remembers it for minutes. */
  heal(): void {
    for (const relay of this.all) {
      relay.isAway = false
      relay.writesUntilCrash = Infinity
    }
  }
}

function behind(link: RelayLink, port: MailboxPort): MailboxPort {
  async function asked<Answer>(ask: () => Promise<Answer>): Promise<Answer> {
    const failure = (): StoreError => new StoreError('ERR_MAILBOX', 'The simulated link is down.')
    if (link.outage() !== undefined && link.outage() !== 'deaf') throw failure()
    const answer = await ask()
    if (link.outage() !== undefined) throw failure()
    link.answered()
    return answer
  }
  return {
    ...port,
    list: knownDigest => asked(() => port.list(knownDigest)),
    read: name => asked(() => port.read(name)),
    append: segment => asked(() => port.append(segment))
  }
}

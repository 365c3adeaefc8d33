/**
 * Shows a group's rows on a device that has no database yet, before the peer's code has loaded.
 * They come from the *mailbox*, the encrypted copy of the group's data at a relay, whose *listing*
 * names its *segments* (`store/mailbox/README.md`). On a later visit, a tab answers its first reads
 * straight from the database (`early-reads.ts`). Here the same code reads from the downloaded
 * segments instead. An edit that the user makes meanwhile waits until the peer runs, as on any
 * other visit.
 *
 * No row on the screen disappears or gets an older value when the peer takes over, because the peer
 * stores the shown segments before it answers a call or meets a member
 * (`service/mailbox-start.ts`).
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import type { PeerId, ReplicaId } from '../../../dynamo/core/identifiers.ts'
import type { MailboxPort } from '../../../dynamo/ports/mailbox.ts'
import type { Random } from '../../../dynamo/ports/random.ts'
import type { NewIdentity } from '../../engine/disk/storage-state.ts'
import type { CheckedPeerOptions } from '../../engine/input/options.ts'
import { listingDigest } from '../../../relay-formats/listing.ts'
import type { Handover } from '../../mailbox/member/handover.ts'
import type { SegmentSource } from '../../mailbox/member/segment-reader.ts'
import { readSnapshot } from '../../mailbox/member/snapshot.ts'
import { EarlyReads, type EarlyDependencies } from './early-reads.ts'
import { firstRun } from './first-run.ts'
import { noRows, SnapshotView } from './snapshot-view.ts'

interface VisitedPage extends EarlyDependencies {
  /** The name of the database. */
  readonly name: string
  readonly random: Random
}

export interface FirstVisitDependencies {
  /** Connects to the mailbox at the first relay. */
  openMailbox(): Promise<
    Pick<SegmentSource, 'cipher' | 'isSigned'> & { port: Pick<MailboxPort, 'list' | 'read'> }
  >
  peerIdOf(seed: Uint8Array): Promise<PeerId>
}

export class FirstVisit {
  /** `undefined` if there is nothing to show before the peer runs. It never rejects. */
  readonly reads: Promise<EarlyReads | undefined>
  /** The seed of the key pair and the replica id that the peer will start with. */
  readonly #identity: NewIdentity
  readonly #cluster: string
  readonly #segments: Handover['segments'] = new Map()
  readonly #handedOver = new AbortController()
  #shownNames: readonly string[] | undefined

  constructor(page: VisitedPage, options: CheckedPeerOptions, tools: FirstVisitDependencies) {
    const { random } = page
    this.#cluster = options.cluster
    this.#identity = { seed: random.bytes(32), replica: toHex(random.bytes(8)) as ReplicaId }
    // A failure is ignored here. The peer downloads the mailbox too, and reports what fails then.
    this.reads = this.#read(page, options, tools).catch(() => undefined)
  }

  /**
   * Returns what this visit has made and downloaded, for the peer that is starting. It also ends a
   * download that is still running. The peer goes on with that download, and stores each segment as
   * it arrives. So if Ada's network is slow and she leaves early, her next visit needs only the
   * rest.
   */
  handOver(cluster: string = this.#cluster): Handover {
    this.#handedOver.abort()
    // The group's invite link has been replaced meanwhile, so the peer starts in another cluster.
    // That cluster has another mailbox, and the peer cannot read these segments.
    if (cluster !== this.#cluster)
      return { identity: this.#identity, segments: new Map(), shownNames: undefined }
    // The peer gets a copy of the map, because a start that fails is repeated, and the next attempt
    // needs all segments again.
    const segments = new Map(this.#segments)
    return { identity: this.#identity, segments, shownNames: this.#shownNames }
  }

  async #read(
    page: VisitedPage,
    options: CheckedPeerOptions,
    tools: FirstVisitDependencies
  ): Promise<EarlyReads | undefined> {
    const { signal } = this.#handedOver
    const { port, cipher, isSigned } = await tools.openMailbox()
    const [names = [], run] = await Promise.all([
      // This device knows only the empty listing. `list` gives `undefined` if the mailbox still has
      // that.
      port.list(listingDigest([]), signal),
      tools
        .peerIdOf(this.#identity.seed)
        .then(peerId => firstRun(page.name, options, peerId, this.#identity.replica))
    ])
    const fetch: SegmentSource['fetch'] = async name => {
      signal.throwIfAborted()
      // The request is made without the signal, so that it goes on after the handover. The peer
      // then awaits it, and does not download the segment a second time.
      const request = port.read(name)
      this.#segments.set(name, request)
      return request
    }
    const snapshot = await readSnapshot({ clock: page.clock, cipher, isSigned, fetch }, names)
    // `gate.pass` confirms that the invite link is still current. A removed person can still write
    // to the mailbox of a replaced link. Without this check her rows would be shown here, and the
    // peer would then store them.
    await options.gate?.pass()
    if (snapshot === undefined || signal.aborted) return undefined
    this.#shownNames = names
    return new EarlyReads(
      { ...page, rows: noRows },
      run,
      layers => new SnapshotView(layers, snapshot)
    )
  }
}

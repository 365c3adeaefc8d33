/**
 * A simulated device in a group whose invite link gets replaced.
 *
 * Each link is a cluster of its own, so the device can have several storages, each named after one
 * cluster. In the simulator a disk belongs to a peer of the `Cluster`. So each storage gets such a
 * simulated peer, its *host*, on which this class starts the real peer.
 */
import { assert, isStoreError } from '../../../src/dynamo/core/errors.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import type { Invite } from '../../../src/store/api/invite.ts'
import type { PeerOptions } from '../../../src/store/api/options.ts'
import type { Peer } from '../../../src/store/api/peer.ts'
import { moveGroupWith } from '../../../src/store/peer/move-group.ts'
import { loadReunion } from '../../../src/store/peer/collections/reunion.ts'
import { PublicPeer } from '../../../src/store/peer/peer.ts'
import { startPeer } from '../../../src/store/peer/service/start.ts'
import type { Cluster } from '../../../src/simulation/cluster/cluster.ts'
import type { MailboxAccess } from '../../../src/simulation/cluster/peer-dependencies.ts'
import type { PeerRun } from '../../../src/simulation/cluster/peer-run.ts'

export class LinkDevice {
  readonly #cluster: Cluster
  readonly #mailboxes: MailboxAccess
  readonly #isDurable: boolean
  /** By the name of a storage: its host. */
  readonly #hosts = new Map<string, PeerId>()
  /** By the name of a storage: the peer that runs on it now. */
  readonly #peers = new Map<string, Promise<Peer>>()

  constructor(cluster: Cluster, connect: MailboxAccess['connect'], isDurable = false) {
    this.#cluster = cluster
    this.#mailboxes = { options: { mailbox: true }, connect }
    this.#isDurable = isDurable
  }

  /**
   * Returns the host of a link's storage. The first call for a link adds one, with an empty disk.
   */
  hostOf({ cluster }: Pick<Invite, 'cluster'>): PeerId {
    const profile = { durable: this.#isDurable, isEntrance: false, hasTabs: true }
    const host =
      this.#hosts.get(cluster) ?? this.#cluster.add({ ...profile, mailboxes: this.#mailboxes })
    this.#hosts.set(cluster, host)
    return host
  }

  open(invite: Invite): Promise<Peer> {
    return settled(this.#cluster, this.#createPeer(this.#optionsOf(invite)))
  }

  /**
   * Begins to move the data of the link `from` into the peer `to`. The caller must let virtual time
   * pass. After a crash, the promise never settles.
   */
  startMove(from: Invite, to: Peer): Promise<void> {
    return moveGroupWith(this.#createPeer, this.#optionsOf(from), to)
  }

  /**
   * Starts a new peer on the storage that the options name. The storage's last peer must have
   * stopped.
   */
  restart({ storage, ...options }: PeerOptions): Promise<Peer> {
    assert(typeof storage === 'string', 'a simulated storage has no name')
    const named = { cluster: storage }
    if (this.#peers.delete(storage)) this.#cluster.crash(this.hostOf(named))
    return this.#createPeer({ ...this.#runOf(named).options(), ...options }, storage)
  }

  /** Ends all its peers at once, as when a browser is closed. */
  crash(): void {
    for (const host of this.#hosts.values()) this.#cluster.crash(host)
    this.#peers.clear()
  }

  /**
   * Starts a peer on a storage. If one runs there already, the caller shares it, as a second tab
   * does.
   */
  readonly #createPeer = (options: PeerOptions, storage = options.cluster): Promise<Peer> => {
    const peer =
      this.#peers.get(storage) ??
      startPeer(this.#runOf({ cluster: storage }).platform(), options).then(
        link => new PublicPeer(link, loadReunion)
      )
    this.#peers.set(storage, peer)
    return peer
  }

  #optionsOf(invite: Invite): PeerOptions {
    // These stories edit before a first sync, for which a newcomer's update would wait.
    return { ...this.#runOf(invite).options(), ...invite, fromLink: false }
  }

  #runOf(invite: Pick<Invite, 'cluster'>): PeerRun {
    const host = this.#cluster.peer(this.hostOf(invite))
    host.start()
    assert(host.run !== undefined, 'a simulated host did not start')
    return host.run
  }
}

/** Lets virtual time pass until `work` has settled. */
export async function settled<Result>(cluster: Cluster, work: Promise<Result>): Promise<Result> {
  let isSettled = false
  void Promise.allSettled([work]).then(() => (isSettled = true))
  assert(await cluster.runUntil(() => isSettled), 'a call does not end')
  return work
}

/** True for the errors of a write to a storage that is frozen, being deleted, or deleted. */
export function isRefusedByMove(error: unknown): boolean {
  const codes = ['ERR_READ_ONLY', 'ERR_STORE_EVICTED', 'ERR_CLOSED']
  return isStoreError(error) && codes.includes(error.code) && error.outcome !== 'indeterminate'
}

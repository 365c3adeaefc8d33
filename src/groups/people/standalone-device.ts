/**
 * Runs one peer for each group of a device that has no tabs: an always-on copy, which is a server
 * that keeps a group's data, or a device in the simulator. In a browser, `groups/browser/device`
 * does this job.
 *
 * A group's owner removes somebody by replacing the group's invite *link*. The next `open` then
 * restarts the peer under the new link, with the old data.
 */
import type { Invite } from '../../store/api/invite.ts'
import type { PeerOptions } from '../../store/api/options.ts'
import type { Peer } from '../../store/api/peer.ts'
import {
  relabelOptions,
  storageLinkOf,
  storagesToMerge,
  withoutStorage,
  type LeftStorage
} from '../../store/peer/left-links.ts'
import { mergeStorage } from '../../store/peer/move-group.ts'
import { KeyedMutex } from '../../store/support/mutex.ts'
import { DevicePerson } from './device-person.ts'
import type { KnownGroup, PeopleHost } from './records/host.ts'
import { groupWithId } from './records/membership.ts'
import { setStorageAside } from './edits/unsent-edits.ts'

export interface StandalonePlatform extends Omit<PeopleHost, 'during'> {
  /** Returns the options of the peer for a link, with a storage that is named after that link. */
  optionsOf(invite: Invite): PeerOptions
  createPeer(options: PeerOptions): Promise<Peer>
}

export class StandaloneDevice {
  readonly host: PeopleHost
  readonly person: DevicePerson
  readonly #platform: StandalonePlatform
  /** The keys of `#peers` and `#starts` are the ids of groups. */
  readonly #peers = new Map<string, Peer>()
  readonly #starts = new KeyedMutex<string>()

  constructor(platform: StandalonePlatform) {
    this.#platform = platform
    // `during` gives a task the running peer of a group. Here that peer also runs on afterwards.
    this.host = { ...platform, during: async (id, use) => use(await this.open(id)) }
    this.person = new DevicePerson(this.host)
  }

  /**
   * Returns the peer of the group's newest link, and starts that peer if necessary. All callers
   * share the peer, which stops when the group moves to another link.
   */
  open(id: string): Promise<Peer> {
    return this.#starts.run(id, async () => {
      const group = await groupWithId(this.host, id)
      const running = this.#peers.get(id)
      const isAtNewestLink = running?.cluster === group.invite.cluster
      if (isAtNewestLink && running.stopped().snapshot() === undefined) return running
      await running?.stop()
      const peer = await this.#start(group)
      this.#peers.set(id, peer)
      return peer
    })
  }

  /**
   * Stops the group's peer. If `open` is just starting a peer, as under a new link, it waits for
   * that and stops the new peer.
   */
  stop(id: string): Promise<void> {
    return this.#starts.run(id, async () => this.#peers.get(id)?.stop())
  }

  /** Starts a peer on the group's storage, and merges any other storage of the group into it. */
  async #start(group: KnownGroup): Promise<Peer> {
    const platform = this.#platform
    // `start.options` keeps the peer from syncing until it has checked that its link is current.
    const start = this.person.prepareStart(group)
    const peer = await platform.createPeer({
      ...platform.optionsOf(group.invite),
      // The storage keeps the name of the link under which it was made. `relabelOptions` lets the
      // peer open it under the newest link.
      storage: platform.optionsOf(storageLinkOf(group)).storage,
      ...relabelOptions(group),
      ...start.options
    })
    try {
      for (const old of storagesToMerge(group)) await this.#retireStorage(group, old, peer)
    } catch (error) {
      await peer.stop()
      throw error
    }
    await this.person.announce(group.id, peer)
    start.started(peer)
    return peer
  }

  /**
   * A device can have storages from earlier links of the group, beside the one that `peer` runs on.
   * This merges one of them into `peer`, and deletes it. But if Ben was removed and is invited
   * again, the unsent edits in his storage from before must not reach the group by themselves. Such
   * a storage has `setAsideLinks`, and its edits are *set aside*: the device keeps them apart, and
   * does not send them.
   */
  async #retireStorage(group: KnownGroup, old: LeftStorage, peer: Peer): Promise<void> {
    const platform = this.#platform
    if (old.setAsideLinks)
      await setStorageAside(this.host, group.id, peer, old, (link, storageLink, more) => {
        const { storage } = platform.optionsOf(storageLink)
        return platform.createPeer({ ...platform.optionsOf(link), storage, ...more })
      })
    else {
      const from = { ...platform.optionsOf(old), ...relabelOptions(group) }
      await mergeStorage(options => platform.createPeer(options), from, peer)
    }
    await platform.groups.update(groups =>
      groups.map(each => (each.id === group.id ? withoutStorage(each, old) : each))
    )
  }
}

/**
 * Random histories of one busy key, which are far longer than the list of writes that a key
 * remembers. Devices edit it online and offline, vanish before an acknowledgement, and have their
 * folders copied. In the end the key is deleted, and they all come back.
 */
import { expect, test } from 'vitest'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { seriesMax } from '../../../../src/dynamo/core/limits.ts'
import { prng, type Prng } from '../../../../src/dynamo/core/prng.ts'
import { ada, cutOff } from '../../../setup/dynamo/cast.ts'
import { sample } from '../../../setup/sample.ts'
import { guardedCluster, own, type GuardedCluster } from '../../authority.ts'
import { deliver } from '../device-scenes.ts'

const key = 'u:note'
const steps = 14

interface Folder {
  readonly device: PeerId
  readonly putBack: () => void
}

class History {
  /** Devices that are in use. */
  readonly devices: PeerId[]
  /** The folders of devices that have vanished. */
  readonly vanished: Folder[] = []
  /** Copies that were made after offline edits, at least one for each series. */
  readonly copies: Folder[] = []
  /** The values that only a vanished device has. */
  readonly onlyCopies: string[] = []
  readonly #cluster: GuardedCluster
  readonly #servers: readonly PeerId[]
  readonly #random: Prng
  #edits = 0

  constructor(cluster: GuardedCluster, devices: PeerId[], random: Prng) {
    this.#cluster = cluster
    this.#servers = cluster.peers.filter(peer => !devices.includes(peer))
    this.devices = devices
    this.#random = random
  }

  async step(): Promise<void> {
    const device = this.#oneOf(this.devices)
    const kind = this.#random.below(this.devices.length > 2 ? 6 : 4)
    if (kind === 0) await this.restart(this.#oneOf(this.#servers))
    else if (kind === 1) await this.#edit(this.#oneOf([device, ada]))
    else if (kind < 4) await this.#workOffline(device)
    else await this.#vanish(device, kind === 4)
  }

  async restart(peer: PeerId): Promise<void> {
    await this.#cluster.stop(peer)
    await this.#cluster.restart(peer)
    await this.#cluster.run(5000)
  }

  async #workOffline(device: PeerId): Promise<void> {
    const cluster = this.#cluster
    await cluster.ask(device, peer => peer.get(key))
    await cutOff(cluster, device)
    for (let runs = 1 + this.#random.below(3); runs > 0; runs--) {
      await this.#edit(device)
      this.copies.push(this.#folderOf(device))
      if (this.#random.below(2) === 0) await this.restart(device)
    }
    await deliver({ cluster, device })
  }

  async #vanish(device: PeerId, isHeard: boolean): Promise<void> {
    const cluster = this.#cluster
    const { context } = await cluster.ask(device, peer => peer.get(key))
    const value = `edit ${++this.#edits}`
    if (isHeard) for (const server of this.#servers) cluster.network.clog(server, device, 20_000)
    else await cutOff(cluster, device)
    await cluster.ask(device, peer => peer.put(key, context, value))
    cluster.crash(device)
    cluster.heal()
    await cluster.run(30_000)
    if (!isHeard) this.onlyCopies.push(value)
    this.vanished.push(this.#folderOf(device))
    this.devices.splice(this.devices.indexOf(device), 1)
  }

  async #edit(peer: PeerId): Promise<void> {
    for (let left = 1 + this.#random.below(40); left > 0; left--)
      await this.#cluster.ask(peer, it => it.update(key, () => `edit ${++this.#edits}`))
  }

  #folderOf(device: PeerId): Folder {
    const { storage } = this.#cluster.peer(device)
    const copy = storage.snapshot()
    return { device, putBack: () => storage.restore(copy) }
  }

  #oneOf(peers: readonly PeerId[]): PeerId {
    return peers[this.#random.below(peers.length)] as PeerId
  }
}

test.each(Array.from({ length: sample(16) }, (_, index) => index + 1))(
  'of a deleted key, only the writes come back that no owner ever had (seed %i)',
  async seed => {
    const random = prng(seed)
    const cluster = await guardedCluster(1 + 2 * random.below(2), { seed })
    const servers = [...cluster.peers]
    const devices = []
    for (let count = 0; count < 5; count++) devices.push(await cluster.client(own('u')))
    const history = new History(cluster, devices, random)
    await cluster.ask(ada, peer => peer.put(key, null, 'first'))
    for (let step = 0; step < steps; step++) await history.step()
    for (const device of history.devices) await cluster.stop(device)
    await cluster.ask(ada, peer => peer.delete(key, null, { force: true }))
    for (const server of servers) await history.restart(server)
    // A key remembers only so many series.
    for (const { device, putBack } of [...history.copies.slice(-seriesMax), ...history.vanished]) {
      putBack()
      await cluster.restart(device)
      await deliver({ cluster, device })
      await cluster.stop(device)
    }
    expect(await cluster.texts(ada, key)).toEqual(history.onlyCopies.toSorted())
  }
)

/**
 * Friends share a list with full replication, and meet by a relay that is no member.
 *
 * In each visit some of them open the page, look, edit, look again, and close their tabs without
 * notice. The model: friends who are online together end up knowing all that any of them knew.
 */
import { prng, type Prng } from '../../../../src/dynamo/core/prng.ts'
import { Cluster } from '../../../../src/simulation/cluster/cluster.ts'
import { Friend } from './friend.ts'

const minuteMs = 60_000
const weekMs = 7 * 24 * 60 * minuteMs

export async function runFriends(seed: number, visits = 25) {
  const run = new FriendsRun(seed)
  for (let visit = 0; visit < visits && run.problems.length === 0; visit++) await run.visit()
  if (run.problems.length === 0) await run.reunion()
  return { problems: run.problems, counts: run.counts }
}

class FriendsRun {
  readonly problems: string[] = []
  readonly counts = {
    looks: 0,
    edits: 0,
    'reaped tombstones': 0,
    'cleared browsers': 0,
    'relay outages': 0
  }
  readonly #random: Prng
  readonly #cluster: Cluster
  readonly #friends: Friend[]
  /** How long friends must be together. Lost messages leave more to anti-entropy. */
  readonly #meetingMs: number

  constructor(seed: number) {
    this.#random = prng(`friends ${seed}`)
    const lossPerMille = this.#pick([0, 0, 5])
    this.#meetingMs = lossPerMille === 0 ? 5000 : minuteMs
    this.#cluster = new Cluster({
      seed,
      peers: 0,
      replicas: 'all',
      trace: false,
      network: { lossPerMille, duplicatePerMille: lossPerMille, delayMaxMs: this.#pick([5, 80]) },
      // With the short times, tombstones are reaped while some friends are away.
      ...this.#pick([{}, { evictAfterMs: minuteMs, tombstoneGraceMs: minuteMs }])
    })
    this.#cluster.observer.reported = (_peer, { type }) => {
      if (type === 'tombstone-reaped') this.counts['reaped tombstones'] += 1
    }
    const length = this.#pick([2, 3, 4, 6, 6, 6, 6, 10, 16, 24])
    this.#friends = Array.from({ length }, () => new Friend(this.#cluster))
    // Node.js copies, which are not always on.
    for (let copy = this.#pick([0, 0, 1, 2]); copy > 0; copy--)
      this.#friends[copy - 1] = new Friend(this.#cluster, { isEntrance: false, weight: 4 })
  }

  async visit(): Promise<void> {
    const length = 1 + this.#random.below(3)
    const online = [...new Set(Array.from({ length }, () => this.#pick(this.#friends)))]
    if (this.#random.below(5) === 0) await this.#openWithoutRelay(online)
    else for (const friend of online) await friend.open()
    await this.#meet(online, 0)
    for (const friend of online) await this.#edit(friend)
    // A friend who is alone may close her tab as soon as her edit has resolved.
    if (online.length > 1 || this.#random.below(2) === 0)
      await this.#meet(online, this.#pick([0, 0, 0, 4 * minuteMs, 4 * minuteMs, 12 * minuteMs]))
    for (const friend of online) friend.close()
    if (this.#random.below(10) === 0) this.#clearBrowser()
    await this.#cluster.run(this.#pick([minuteMs, 20 * minuteMs, 3 * weekMs]))
  }

  async reunion(): Promise<void> {
    for (const friend of this.#friends) await friend.open()
    await this.#meet(this.#friends, 10_000)
  }

  async #openWithoutRelay(online: readonly Friend[]): Promise<void> {
    this.counts['relay outages'] += 1
    // Browsers need the relay even to dial a member that they know.
    for (const friend of online) {
      this.#cluster.partition(...this.#cluster.peers.map(peer => [peer]))
      await friend.open()
      await this.#edit(friend)
    }
    await this.#cluster.run(this.#pick([1000, minuteMs]))
    this.#cluster.heal()
  }

  async #meet(online: readonly Friend[], furtherMs: number): Promise<void> {
    this.#cluster.network.introduce(this.#cluster.peers)
    await this.#cluster.run(this.#meetingMs + furtherMs)
    const known = online.flatMap(friend => [...friend.known])
    for (const friend of online) {
      friend.known = new Set(known)
      friend.hasUnshared &&= online.length === 1
      this.counts.looks += 1
      this.problems.push(...(await friend.problems(online)))
    }
  }

  async #edit(friend: Friend): Promise<void> {
    const ids = friend.expectedIds
    const kind = this.#pick(['add', 'add', 'vote', ids.length > 0 ? 'delete' : 'add'] as const)
    this.counts.edits += 1
    await friend.edit(kind, kind === 'delete' ? this.#pick(ids) : `item-${this.counts.edits}`)
  }

  /** The friend comes back as a new member, and her former self never does. */
  #clearBrowser(): void {
    this.counts['cleared browsers'] += 1
    this.#friends[this.#random.below(this.#friends.length)] = new Friend(this.#cluster)
  }

  #pick<Item>(items: readonly Item[]): Item {
    return items[this.#random.below(items.length)] as Item
  }
}

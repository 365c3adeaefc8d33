/**
 * A simulation in which a group's *link*, its invite, is replaced again and again. Each link is a
 * cluster of its own, and a member *moves* her data to a new link when she accepts it. Members
 * edit, often offline, and move at any time. At the end, the last link's group must have each edit
 * exactly once (`link-model.ts`).
 *
 * Two more people watch for leaks. A *viewer* has a read-only link, and must never send anything. A
 * removed member waits at the old links, and a storage that is being moved must send her nothing.
 */
import { tombstoneGraceMsMin } from '../../../src/dynamo/core/limits.ts'
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import { prng, type Prng } from '../../../src/dynamo/core/prng.ts'
import type { RemoteMailbox } from '../../../src/dynamo/ports/mailbox.ts'
import type { Invite } from '../../../src/store/api/invite.ts'
import type { Peer } from '../../../src/store/api/peer.ts'
import { newSecret } from '../../../src/store/engine/input/secret.ts'
import { inviteOf } from '../../../src/store/engine/invite/invite.ts'
import { readOnlyInvite } from '../../../src/store/peer/read-only-invite.ts'
import { parseMemberFrame } from '../../../src/relay-formats/frames.ts'
import { isReadOnly, successorOf } from '../../../src/store/peer/derived-invites.ts'
import { reasonOf } from '../../../src/store/support/text.ts'
import { Cluster } from '../../../src/simulation/cluster/cluster.ts'
import { SimulatedRelay } from '../relay/simulated-relay.ts'
import { oneOf } from '../devices/habits.ts'
import type { SimulationResult } from '../../../src/simulation/run/simulation-api.ts'
import { replayOf, type StoryOptions } from '../story-options.ts'
import { dayMs } from '../visits/visit-profile.ts'
import { isRefusedByMove, LinkDevice, settled } from './link-device.ts'
import { contentsOf, LinkModel } from './link-model.ts'

/**
 * This is long enough for one sync with the mailbox, and far shorter than the interval of its
 * polls.
 */
const syncMs = 3000
const operationsPerVisit = 6

interface Person {
  readonly name: string
  readonly device: LinkDevice
  /** The links under which she has data, oldest first. */
  links: readonly Invite[]
}

export function simulateLinks(options: StoryOptions): Promise<SimulationResult> {
  return new LinkRun(options).run()
}

class LinkRun {
  readonly #options: StoryOptions
  readonly #random: Prng
  readonly #cluster: Cluster
  readonly #relay: SimulatedRelay
  readonly #model = new LinkModel()
  readonly #members: readonly Person[]
  readonly #viewer: Person
  /** A removed member. She knows every old link, and is online there while a member moves away. */
  readonly #removed: Person
  /** The hosts that must send nothing now, to a peer or to a mailbox. */
  readonly #mustBeSilent = new Set<PeerId>()
  readonly #problems: string[] = []
  readonly #outcomes: Record<string, number> = {}
  #latest: Invite

  constructor(options: StoryOptions) {
    const { seed, trace = false, peers = 3 } = options
    this.#options = options
    this.#random = prng(`links ${seed}`)
    this.#cluster = new Cluster({
      seed: `links ${seed}`,
      peers: 0,
      replicas: 'all',
      trace,
      tombstoneGraceMs: oneOf(this.#random, [tombstoneGraceMsMin, dayMs])
    })
    this.#cluster.observer = {
      sent: (from, to) => (from === to ? undefined : this.#checkMaySend(from)),
      reported: (name, { type }) =>
        type === 'tombstone-reaped' ? this.#recordOutcome({ name }, 'link: reaped') : undefined
    }
    this.#relay = new SimulatedRelay(this.#cluster.time)
    this.#latest = inviteOf(this.#newSecret(), { relays: 'https://relay.example' })
    this.#members = Array.from({ length: peers }, (_, index) =>
      this.#newPerson(`member ${index}`, this.#latest, this.#random.below(6) === 0)
    )
    this.#viewer = this.#newPerson('the viewer', readOnlyInvite(this.#latest))
    this.#removed = this.#newPerson('the removed member', this.#latest)
  }

  async run(): Promise<SimulationResult> {
    const { operations = 200 } = this.#options
    const { trace, time, network } = this.#cluster
    try {
      for (let done = 0; done < operations; done += operationsPerVisit) await this.#visit()
      await this.#checkFinalState()
    } catch (error) {
      this.#problems.push(`the run broke: ${reasonOf(error)}`)
    }
    return {
      ok: this.#problems.length === 0,
      problems: [...new Set(this.#problems)],
      peers: this.#members.length,
      operations,
      schedule: [],
      selection: [],
      trace: trace.lines,
      fingerprint: trace.fingerprint,
      statistics: {
        faults: {},
        outcomes: this.#outcomes,
        events: time.happened,
        virtualMs: time.nowMs,
        messages: network.statistics.sent,
        repeatedShown: 0
      },
      replay: replayOf(this.#options)
    }
  }

  /** One member opens the app. The link may have been replaced, and she either moves or edits. */
  async #visit(): Promise<void> {
    const random = this.#random
    const member = oneOf(random, this.#members)
    if (random.below(7) === 0) this.#latest = successorOf(this.#latest, this.#newSecret())
    this.#relay.isAway = random.below(2) === 0
    const [old] = member.links
    if (old !== undefined && old !== this.#latest && random.below(2) === 0)
      await this.#moveWithFaults(member, old)
    else await this.#editUnder(member, this.#drawLinkToEdit(member))
    await this.#closeAll(oneOf(random, [10_000, dayMs, 60 * dayMs]))
  }

  /** Mostly a link that the member has data under. Sometimes she opens the latest before she has moved. */
  #drawLinkToEdit({ links }: Person): Invite {
    return this.#random.below(6) === 0 ? this.#latest : oneOf(this.#random, links)
  }

  /** A member edits in the group of this link. If she is online, a friend or the viewer may join. */
  async #editUnder(member: Person, link: Invite): Promise<void> {
    const random = this.#random
    const friend = oneOf(random, this.#members)
    const isOnline = !this.#relay.isAway
    if (isOnline && friend.links.includes(link)) await this.#meet(member, friend, link)
    const peer = await this.#open(member, link)
    const viewer =
      isOnline && member.links[0] === this.#latest ? await this.#openViewer() : undefined
    for (let left = 1 + random.below(operationsPerVisit); left > 0; left--)
      await this.#edit(member, peer)
    // If the draw has made the member her own friend, nobody else writes. Only then must the viewer
    // show exactly what the member has.
    const isAlone = friend === member
    if (viewer !== undefined && isAlone) await this.#checkViewerFollows(viewer, peer)
    else await this.#cluster.run(oneOf(random, [0, 0, 50, syncMs, 2 * tombstoneGraceMsMin]))
  }

  /**
   * Moves Ada's data from an old link to the latest. Ben, who was removed, is online under the old
   * link, and Ada's old storage must send him nothing. In a third of the moves, a second tab of
   * Ada's goes on editing under the old link, and so may send. Independently, a third are cut short
   * within 150 ms.
   */
  async #moveWithFaults(member: Person, old: Invite): Promise<void> {
    const random = this.#random
    const cluster = this.#cluster
    const peer = await this.#open(member, this.#latest)
    if (!this.#relay.isAway) await this.#meet(member, this.#removed, old)
    const otherTab = random.below(3) === 0 ? await member.device.open(old) : undefined
    if (otherTab === undefined) this.#mustBeSilent.add(member.device.hostOf(old))
    const crashAtMs = cluster.time.nowMs + (random.below(3) === 0 ? random.below(150) : 60_000)
    let hasMoved = false
    cluster.time.watch(member.device.startMove(old, peer).then(() => (hasMoved = true)))
    const isOver = (): boolean => hasMoved || cluster.time.nowMs >= crashAtMs
    while (!isOver()) {
      if (otherTab !== undefined) await this.#edit(member, otherTab)
      await cluster.run(1 + random.below(5))
    }
    if (hasMoved) member.links = member.links.slice(1)
    this.#recordOutcome(member, hasMoved ? 'link: moved' : 'link: crashed in a move')
  }

  /**
   * Every member moves to the latest link and syncs. Then each of them, and the viewer, must match
   * the model.
   */
  async #checkFinalState(): Promise<void> {
    this.#relay.isAway = false
    for (const member of this.#members) {
      await this.#moveAllTo(member, this.#latest)
      await this.#cluster.run(syncMs)
      await this.#closeAll(dayMs)
    }
    for (const person of [...this.#members, this.#viewer]) {
      const peer = await (person === this.#viewer
        ? this.#openViewer()
        : this.#open(person, this.#latest))
      await this.#cluster.run(syncMs)
      const contents = await settled(this.#cluster, contentsOf(peer))
      this.#problems.push(...this.#model.problemsOf(person.name, contents))
      this.#recordOutcome(person, 'checked: values')
      await this.#closeAll(dayMs)
    }
  }

  /** The viewer must show a member's edits within `syncMs`, and must be unable to write. */
  async #checkViewerFollows(viewer: Peer, member: Peer): Promise<void> {
    await this.#cluster.run(syncMs)
    const both = await settled(this.#cluster, Promise.all([viewer, member].map(contentsOf)))
    const [shown, written] = both.map(contents => JSON.stringify(contents))
    if (shown !== written) this.#problems.push(`OUTDATED: the viewer has ${shown}, not ${written}`)
    if (await this.#edit(this.#viewer, viewer)) this.#problems.push('UNWANTED: the viewer writes')
    this.#recordOutcome(this.#viewer, 'checked: a live viewer')
  }

  /**
   * Resolves to false if the edit is refused. That is allowed only for the viewer, and under an old
   * link.
   */
  async #edit(person: Person, peer: Peer): Promise<boolean> {
    try {
      const what = await settled(this.#cluster, this.#model.edit(peer, this.#random))
      this.#recordOutcome(person, 'link: edited', what)
      return true
    } catch (error) {
      if (peer.cluster === this.#latest.cluster || !isRefusedByMove(error)) throw error
      this.#recordOutcome(person, 'link: edit refused')
      return false
    }
  }

  #openViewer(): Promise<Peer> {
    const link = readOnlyInvite(this.#latest)
    this.#mustBeSilent.add(this.#viewer.device.hostOf(link))
    return this.#moveAllTo(this.#viewer, link)
  }

  /** Moves the data of all the person's other links to this one, without faults. */
  async #moveAllTo(person: Person, link: Invite): Promise<Peer> {
    const peer = await person.device.open(link)
    for (const old of person.links)
      if (old.cluster !== link.cluster)
        await settled(this.#cluster, person.device.startMove(old, peer))
    person.links = [link]
    return peer
  }

  #open(person: Person, link: Invite): Promise<Peer> {
    if (!person.links.includes(link)) person.links = [...person.links, link]
    return person.device.open(link)
  }

  /**
   * Lets two people find each other as peers under a link, and opens it on the device of `other`.
   */
  async #meet(member: Person, other: Person, link: Invite): Promise<void> {
    this.#cluster.network.introduce([member, other].map(({ device }) => device.hostOf(link)))
    await other.device.open(link)
  }

  async #closeAll(gapMs: number): Promise<void> {
    for (const { device } of [...this.#members, this.#viewer, this.#removed]) device.crash()
    this.#cluster.network.introduce([])
    this.#mustBeSilent.clear()
    await this.#cluster.run(gapMs)
  }

  /**
   * The person's device reaches the relay through a wrapper, which reports each attempt to send
   * while its host is in `#mustBeSilent`.
   */
  #newPerson(name: string, link: Invite, isDurable = false): Person {
    const connect = (host: PeerId, _relay: string, mailboxId: string): RemoteMailbox => {
      const port = this.#relay.mailbox(mailboxId)
      const append: RemoteMailbox['append'] = segment => {
        this.#checkMaySend(host)
        return port.append(segment)
      }
      const list: RemoteMailbox['list'] = knownDigest => {
        // A member lists a mailbox before she appends. A quick move may end between the two, so
        // listing already counts as sending. A viewer may list, because that is how she reads.
        if (!isReadOnly(link)) this.#checkMaySend(host)
        return port.list(knownDigest)
      }
      const openSocket: RemoteMailbox['openSocket'] = listener => {
        const socket = port.openSocket(listener)
        const send = (frame: string): void => {
          const type = parseMemberFrame(frame)?.type
          if (type === 'append' || (type === 'list' && !isReadOnly(link))) this.#checkMaySend(host)
          socket.send(frame)
        }
        return { ...socket, send }
      }
      return { ...port, append, list, openSocket }
    }
    return { name, device: new LinkDevice(this.#cluster, connect, isDurable), links: [link] }
  }

  #checkMaySend(host: PeerId): void {
    if (this.#mustBeSilent.has(host))
      this.#problems.push(`UNWANTED: ${host} sends something as a viewer, or during a move`)
  }

  #newSecret(): string {
    return newSecret({
      bytes: length => Uint8Array.from({ length }, () => this.#random.below(256))
    })
  }

  #recordOutcome({ name }: Pick<Person, 'name'>, outcome: string, what = outcome): void {
    this.#outcomes[outcome] = (this.#outcomes[outcome] ?? 0) + 1
    this.#cluster.trace.add(this.#cluster.time.nowMs, '', `APP ${name} ${what}`)
  }
}

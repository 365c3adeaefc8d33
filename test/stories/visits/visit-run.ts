/**
 * A simulation of a small group with full replication. Its members, the *friends*, run the app of
 * `../devices/`, and meet through a relay that is no member. A *visit* is a session of a few
 * seconds. Most visits are made alone, with hours or weeks between them.
 *
 * At the end all friends meet, and the group must converge and become quiet. In a run whose friends
 * stay *apart*, they must converge through the relays' mailboxes instead.
 *
 * Some groups also have an *always-on copy*, a member that stays online. A friend with a *twin* has
 * copied her profile to a second machine, and uses the two in turn.
 */
import { prng, type Prng } from '../../../src/dynamo/core/prng.ts'
import { quietProblems } from '../../../src/simulation/checks/quiet-checks.ts'
import { Cluster } from '../../../src/simulation/cluster/cluster.ts'
import { lists } from '../devices/app.ts'
import { keyOf } from '../devices/edits.ts'
import { oneOf } from '../devices/habits.ts'
import { messageFaults } from '../../../src/simulation/faults/fault-kinds.ts'
import { isOfVisits, type StoryFaultKind } from '../fault-kinds.ts'
import type { FiredFault } from '../../../src/simulation/faults/fault-schedule.ts'
import type { SimulationResult } from '../../../src/simulation/run/simulation-api.ts'
import { replayOf, type StoryOptions } from '../story-options.ts'
import { awaitAgreement, type Entries } from './agreement.ts'
import { writeArchive } from './first-download.ts'
import type { Friend } from './friend.ts'
import { Group } from './group.ts'
import { planFault } from './visit-faults.ts'
import { dayMs, drawVisitRun } from './visit-profile.ts'
import { VisitScene } from './visit-scene.ts'
import { Visit } from './visit.ts'

/** Time for the always-on copy to notice that the pages have gone. */
const afterVisitMs = 10_000
/** One round collects the edits, and one spreads them. Expiries and compactions may add some. */
const lastRoundsMax = 6
const gapsMsMax = [1000, 3_600_000, dayMs / 2, dayMs / 2, 2 * dayMs]

export function simulateVisits(options: StoryOptions): Promise<SimulationResult> {
  return new VisitRun(options).run()
}

class VisitRun {
  readonly #options: StoryOptions
  readonly #random: Prng
  readonly #scene: VisitScene
  readonly #group: Group
  readonly #faults: FiredFault<StoryFaultKind>[] = []
  #reaped = 0

  constructor(options: StoryOptions) {
    const { seed, trace = false } = options
    this.#options = options
    this.#random = prng(`visits ${seed}`)
    const profile = drawVisitRun(this.#random.fork('profile'), options)
    const cluster = new Cluster({
      seed: `visits ${seed}`,
      peers: 0,
      replicas: 'all',
      trace,
      network: profile.network,
      evictAfterMs: profile.evictAfterMs,
      tombstoneGraceMs: profile.graceMs
    })
    this.#scene = new VisitScene(cluster, profile)
    this.#scene.faults = { events: this.#faults, victim: undefined }
    this.#scene.trace('', () => `runs with ${JSON.stringify(profile)}`)
    this.#group = new Group(this.#scene, this.#random.fork('group'))
    this.#observe()
  }

  async run(): Promise<SimulationResult> {
    const { problems, profile } = this.#scene
    try {
      await this.#createGroup()
      for (let number = 1; number <= profile.visits && problems.length === 0; number++)
        await this.#visit(number)
      if (problems.length === 0)
        await (profile.areApart ? this.#endApart() : this.#endWithMeeting())
    } catch (error) {
      problems.push(
        `the run broke: ${error instanceof Error ? (error.stack ?? error.message) : 'unknown'}`
      )
    }
    return this.#result()
  }

  #observe(): void {
    const { cluster, disks, problems } = this.#scene
    cluster.withholds = ({ to }, from) =>
      to !== from && this.#group.named(to)?.device.outage === 'deaf'
    cluster.observer = {
      sent: (from, to) => {
        if (from !== to) this.#group.named(to)?.progressChecks.contacted()
      },
      reported: (_peer, { type }) => {
        if (type === 'tombstone-reaped') this.#reaped += 1
      },
      becameDurable: (peer, batch) => disks.stored(peer, batch),
      threw: (peer, error) =>
        problems.push(`${peer} broke: ${error instanceof Error ? error.message : 'unknown'}`)
    }
  }

  /**
   * The founders meet, and write the list that newcomers will download (`first-download.ts`). In a
   * run whose friends stay apart, one founder writes it, and the others get it from a mailbox.
   */
  async #createGroup(): Promise<void> {
    const { cluster } = this.#scene
    const meeting = await this.#openMeetingOfAll(0)
    this.#options.prepare?.(cluster)
    await awaitAgreement(this.#scene, meeting.friends)
    const page = meeting.friends[0]?.pages[0]
    if (page !== undefined) cluster.time.watch(writeArchive(page.peer))
    await cluster.run(2000)
    for (const peer of cluster.peers) this.#scene.founders.add(peer)
    await awaitAgreement(this.#scene, meeting.friends)
    await meeting.close()
    while (this.#group.friends.length < this.#scene.profile.founders)
      await this.#syncAlone(this.#group.invite())
  }

  async #visit(number: number): Promise<void> {
    const group = this.#group
    const random = this.#random.fork(`visit ${number}`)
    await this.#passGap(random.fork('gap'), number)
    const visit = new Visit(this.#scene, random, number, group.drawVisitors(random, number))
    this.#drawFault(visit)
    if (number < group.copyReturnsAtVisit) group.alwaysOnCopy?.crash()
    else group.alwaysOnCopy?.start()
    await visit.play()
  }

  /**
   * Lets the time between two visits pass. Months of an idle peer's timers would take too long, so
   * the always-on copy is paused.
   */
  async #passGap(random: Prng, nextVisit: number): Promise<void> {
    const { cluster } = this.#scene
    const { friends, alwaysOnCopy } = this.#group
    const endsAbsence = friends.some(({ returnsAtVisit }) => returnsAtVisit === nextVisit)
    const gapMs = endsAbsence
      ? (30 + random.below(90)) * dayMs
      : random.below(oneOf(random, gapsMsMax))
    await cluster.run(afterVisitMs)
    if (alwaysOnCopy?.isRunning === true) alwaysOnCopy.pause(gapMs)
    await cluster.run(gapMs + 1000)
  }

  /**
   * Draws the visit's fault. It has the number of its visit, and its own generator, so `only` can
   * leave it out.
   */
  #drawFault(visit: Visit): void {
    const { kinds, faultyVisitsPerCent, earlyFaults } = this.#scene.profile
    const { number } = visit
    const random = this.#random.fork(`fault ${number}`)
    const isFaulty = kinds.length > 0 && random.below(100) < faultyVisitsPerCent
    const kind = earlyFaults.get(number) ?? (isFaulty ? oneOf(random, kinds) : undefined)
    if (kind === undefined || this.#options.only?.includes(number) === false) return
    this.#plan(visit, kind, random)
    // A fault of the visit may come with a second one, of a page, a link or a relay.
    const second = oneOf(random, kinds)
    if (isOfVisits(kind) && kind !== 'forget' && !isOfVisits(second))
      this.#plan(visit, second, random)
  }

  #plan(visit: Visit, kind: StoryFaultKind, random: Prng): void {
    const scene = this.#scene
    const { number } = visit
    planFault({ scene, group: this.#group, visit, random }, kind, what => {
      this.#faults.push({ number, kind, atMs: scene.nowMs, what })
      scene.cluster.trace.add(scene.nowMs, '', `FAULT ${number} ${kind} ${what}`)
    })
  }

  async #openMeetingOfAll(number: number): Promise<Visit> {
    const random = this.#random.fork(`visit ${number}`)
    const meeting = new Visit(this.#scene, random, number, this.#group.friends)
    this.#group.alwaysOnCopy?.start()
    await meeting.open()
    return meeting
  }

  /**
   * All friends meet on a network without faults. They must agree, become quiet, and then upload
   * nothing more.
   */
  async #endWithMeeting(): Promise<void> {
    const scene = this.#scene
    const { cluster, disks, profile } = scene
    const { network } = cluster
    network.quality = { ...network.quality, lossPerMille: 0, duplicatePerMille: 0, tailPerMille: 0 }
    await this.#passGap(this.#random.fork('last gap'), profile.visits + 1)
    // Ada has copied her profile to a second machine, and the two are never online together. So all
    // meet twice, once with each machine, and Ben carries the edits from one to the other.
    const withTwin = this.#group.friends.find(({ name }) => disks.twins.has(name))
    if (withTwin !== undefined) {
      const meeting = await this.#openMeetingOfAll(profile.visits + 1)
      await awaitAgreement(scene, meeting.friends)
      await meeting.close()
      await cluster.run(afterVisitMs)
      withTwin.switchMachine()
    }
    const { friends } = await this.#openMeetingOfAll(profile.visits + 2)
    if ((await awaitAgreement(scene, friends)) === undefined) return
    for (const problem of await quietProblems(cluster)) scene.found('STUCK', problem)
    const { appends } = scene.relays
    this.#checkFinal(await awaitAgreement(scene, friends))
    if (scene.relays.appends > appends) scene.found('STUCK', 'the uploads never end')
  }

  /** The friends visit in turn until a round uploads nothing. Then a newcomer must get everything. */
  async #endApart(): Promise<void> {
    const scene = this.#scene
    await this.#passGap(this.#random.fork('last gap'), scene.profile.visits + 1)
    for (let round = 0; round < lastRoundsMax; round++) {
      const { appends } = scene.relays
      for (const friend of this.#group.friends) {
        await this.#syncAlone(friend)
        if (!scene.disks.twins.has(friend.name)) continue
        friend.switchMachine()
        await this.#syncAlone(friend)
      }
      if (scene.problems.length > 0) return
      if (scene.relays.appends > appends) continue
      for (const friend of this.#group.friends) this.#checkFinal(await this.#syncAlone(friend))
      return this.#checkFinal(await this.#syncAlone(this.#group.invite()))
    }
    scene.found('STUCK', 'the uploads never end')
  }

  async #syncAlone(friend: Friend): Promise<Entries | undefined> {
    const scene = this.#scene
    const visit = new Visit(scene, this.#random.fork(`alone at ${scene.nowMs}`), 0, [friend])
    await visit.open()
    const entries = await awaitAgreement(scene, [friend])
    await visit.close()
    return entries
  }

  #checkFinal(entries: Entries | undefined): void {
    const { edits, values } = this.#scene
    if (entries === undefined) return
    for (const place of lists.flatMap(list => edits.placesIn(list)))
      values.finalState(place, entries.get(keyOf(place)))
  }

  #result(): SimulationResult {
    const { cluster, problems, outcomes, profile } = this.#scene
    const { network, trace, time } = cluster
    const { lost, repeated, late, sent } = network.statistics
    const faults: Record<string, number> = { lost, repeated, late, reaped: this.#reaped }
    for (const { kind } of this.#faults) faults[kind] = (faults[kind] ?? 0) + 1
    return {
      ok: problems.length === 0,
      problems,
      peers: profile.founders,
      operations: profile.operations,
      schedule: this.#faults,
      selection: [
        ...messageFaults.filter(fault => network.statistics[fault] > 0),
        ...new Set(this.#faults.map(({ number }) => number))
      ],
      trace: trace.lines,
      fingerprint: trace.fingerprint,
      statistics: {
        faults,
        outcomes,
        events: time.happened,
        virtualMs: time.nowMs,
        messages: sent,
        repeatedShown: 0
      },
      replay: replayOf(this.#options)
    }
  }
}

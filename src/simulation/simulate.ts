/**
 * Deterministic simulation testing: this file runs one seed, for `dynamesh simulate` and the tests.
 * The seed decides the *profile* of the run, which is its cluster, its clients and its kinds of
 * faults (`run/run-profile.ts`). The same options give the same run, event by event.
 *
 * A run has four phases:
 * 1. Three workloads call the peers while faults happen: clients of plain keys, a shared set, and
 *    readers of feeds. The checks see each message, event, disk write and answer.
 * 2. The faults stop, and all owners must become equal within a bound of virtual time. Nobody
 *    writes any more, so hints and anti-entropy must do that. Some runs switch anti-entropy off,
 *    and rely on hints alone, or on hints and read repair (`run/healing.ts`).
 * 3. The idle cluster must reap its tombstones, if their grace period is short in this run, and
 *    then be quiet.
 * 4. The owners' final records are compared with the history of all writes.
 *
 * An *excuse* is a known anomaly that a check counts and tolerates (`run/ring-excuses.ts`).
 */
import { prng } from '../dynamo/core/prng.ts'
import { emptyRecord } from '../dynamo/core/versions/record.ts'
import type { PeerId } from '../dynamo/core/identifiers.ts'
import { tombstoneGraceMsDefault, partBytesMaxDefault } from '../dynamo/core/limits.ts'
import { CausalHistory } from './checks/causal-history.ts'
import { Cluster, type ClusterObserver } from './cluster/cluster.ts'
import { ConductChecks } from './checks/conduct-checks.ts'
import { DeleteChecks } from './checks/delete-checks.ts'
import { agreedRecord, divergences } from './checks/convergence.ts'
import { wrongHashes } from './checks/stored-hashes.ts'
import { FaultSchedule } from './faults/fault-schedule.ts'
import { Faults } from './faults/faults.ts'
import { peerName } from './cluster/simulated-identity.ts'
import { FeedReaders } from './run/feed-readers.ts'
import { isWithheld } from './run/healing.ts'
import { LastWriteChecks } from './checks/last-write-checks.ts'
import { listProblems } from './checks/list-checks.ts'
import { MovedReadChecks } from './checks/moved-read-checks.ts'
import { HandoffChecks } from './checks/handoff-checks.ts'
import { oversized } from './checks/message-checks.ts'
import { quietProblems } from './checks/quiet-checks.ts'
import { replayFlags } from './run/replay.ts'
import { ringExcuses } from './run/ring-excuses.ts'
import { drawRun, type RunProfile } from './run/run-profile.ts'
import { SafetyChecks } from './checks/safety-checks.ts'
import { ShownChecks } from './run/shown-checks.ts'
import { SharedSet } from './run/shared-sets.ts'
import { excusedPrefix } from './run/totals.ts'
import { list, Workload } from './run/workload.ts'
import type { SimulationOptions, SimulationResult } from './run/simulation-api.ts'

/** Virtual time within which everything must have come to rest. */
const restWithinMs = 300_000
/**
 * Virtual time within which hints and anti-entropy alone must have made all owners equal, and how
 * often that is checked.
 */
const equalWithinMs = 300_000
const pollEveryMs = 1000
/** Grace periods within which deletes must be reaped. */
const reapingGracesMax = 4
const problemsMax = 20

/**
 * Simulates one cluster under the faults that the seed decides. Never throws: failures are listed
 * in the result.
 */
export function simulate(options: SimulationOptions): Promise<SimulationResult> {
  return new Simulation(options).run()
}

class Simulation {
  readonly #options: SimulationOptions
  readonly #profile: RunProfile
  readonly #cluster: Cluster
  readonly #history = new CausalHistory()
  readonly #checks = new SafetyChecks(
    this.#history,
    problem => this.#traceProblem(problem),
    () => this.#faults.victim
  )
  /** Checks the rules of the protocol whose violation loses no data. */
  readonly #conduct: ConductChecks
  readonly #handoff: HandoffChecks
  /** Checks that a ring change makes no read miss a write. Only in runs without other faults. */
  readonly #movedReads: MovedReadChecks | undefined
  /**
   * Checks that a peer which is cut off still answers for the keys that it has returned before.
   * Only in runs without disk faults.
   */
  readonly #shown: ShownChecks | undefined
  /** Checks the order of last-write-wins. Only in runs without disk faults. */
  readonly #lastWrites: LastWriteChecks | undefined
  /** Only in runs that reap tombstones. */
  readonly #deletes: DeleteChecks | undefined
  readonly #workload: Workload
  readonly #set: SharedSet
  readonly #feeds: FeedReaders
  readonly #faults: Faults
  readonly #evicted = new Set<string>()
  readonly #problems: string[] = []

  constructor(options: SimulationOptions) {
    this.#options = options
    const random = prng(`simulation ${options.seed}`)
    this.#profile = drawRun(random, options)
    this.#checks.isInParts = this.#profile.partBytesMax !== undefined
    const { workload, kinds, faultsEveryMs, faults } = this.#profile
    this.#cluster = this.#createCluster()
    this.#conduct = new ConductChecks(this.#cluster, this.#profile, problem => this.#found(problem))
    this.#handoff = new HandoffChecks({
      cluster: this.#cluster,
      everHeld: (peer, key) => this.#checks.everHeld(peer, key),
      damaged: () => this.#faults.victim,
      found: problem => this.#found(problem)
    })
    // A *calm* run has a perfect network. Its only faults are that peers join, leave or crash, and
    // that wall clocks jump.
    const isMovingOnly = this.#profile.isCalm && !kinds.includes('crash')
    this.#movedReads = isMovingOnly
      ? new MovedReadChecks(this.#cluster, this.#history, problem => this.#found(problem))
      : undefined
    this.#shown = ShownChecks.isFor(this.#profile)
      ? new ShownChecks(this.#cluster, problem => this.#found(problem))
      : undefined
    this.#lastWrites = ShownChecks.isFor(this.#profile)
      ? new LastWriteChecks(
          this.#cluster,
          request => this.#checks.isRepeated(request),
          problem => this.#found(problem)
        )
      : undefined
    this.#deletes = this.#createDeleteChecks()
    this.#workload = new Workload(
      this.#cluster,
      random.fork('clients'),
      workload,
      this.#history,
      this.#checks
    )
    this.#set = new SharedSet(
      this.#cluster,
      random.fork('shared set'),
      this.#profile.set,
      problem => this.#found(problem)
    )
    this.#feeds = new FeedReaders(this.#cluster, random.fork('feeds'), this.#profile)
    // `only` selects the faults of a replay. Its numbers are entries of the fault schedule, and its
    // names, which are left out here, are faults of messages.
    const numbers = options.only?.filter(entry => typeof entry === 'number')
    const only = numbers === undefined ? undefined : new Set(numbers)
    this.#faults = new Faults(
      this.#cluster,
      new FaultSchedule(random.fork('faults'), kinds, faultsEveryMs, only),
      faults
    )
  }

  async run(): Promise<SimulationResult> {
    try {
      await this.#cluster.comeUp()
      this.#options.prepare?.(this.#cluster)
      for (const [number, line] of this.#profile.lines.entries())
        this.#cluster.network.lines.set(peerName(number), line)
      this.#workload.start()
      this.#set.start()
      this.#feeds.start()
      this.#faults.start()
      await this.#runAndCheck()
    } catch (error) {
      this.#problems.push(
        `the run broke: ${error instanceof Error ? (error.stack ?? error.message) : 'unknown'}`
      )
    }
    return this.#result()
  }

  /**
   * Waits for the clients, ends the faults, and checks that the cluster converges and becomes
   * quiet.
   */
  async #runAndCheck(): Promise<void> {
    const cluster = this.#cluster
    const areCallsDone = (): boolean =>
      this.#workload.isDone && this.#set.isDone && this.#feeds.isDone
    if (!(await cluster.runUntil(areCallsDone, 3_600_000)))
      this.#problems.push('some calls were never answered')
    this.#feeds.stop()
    this.#faults.stop()
    if (!(await cluster.settle(restWithinMs)))
      this.#problems.push(`not at rest ${restWithinMs / 1000} s after the faults stopped`)
    else await this.#converge()
    for (const divergence of divergences(cluster, this.#keys)) this.#problems.push(divergence)
    for (const wrong of wrongHashes(cluster)) this.#problems.push(wrong)
    if (this.#problems.length > 0) return
    await this.#awaitReaping()
    this.#problems.push(
      ...(await quietProblems(cluster)),
      ...(await this.#feeds.problems(this.#workload.listKeys)),
      ...(await listProblems(
        cluster,
        list,
        this.#workload.listKeys,
        this.#profile.workload.timeoutMs
      ))
    )
    this.#checkFinalState()
  }

  /**
   * Waits until all owners are equal. A run that relies on read repair reads every key meanwhile.
   */
  async #converge(): Promise<void> {
    const cluster = this.#cluster
    const untilMs = cluster.time.nowMs + equalWithinMs
    while (cluster.time.nowMs < untilMs && divergences(cluster, this.#keys).length > 0) {
      if (this.#profile.healing === 'reads') this.#readAll()
      await cluster.run(pollEveryMs)
    }
  }

  /** With a short grace period, all tombstones must be reaped soon after it ends. */
  async #awaitReaping(): Promise<void> {
    const deletes = this.#deletes
    if (deletes === undefined) return
    const { time } = this.#cluster
    const untilMs = time.nowMs + this.#profile.tombstoneGraceMs * reapingGracesMax
    while (time.nowMs < untilMs && deletes.remainingTombstones().length > 0)
      await this.#cluster.run(pollEveryMs)
    this.#problems.push(...deletes.remainingTombstones())
  }

  get #keys(): readonly string[] {
    return [...this.#workload.keys, ...this.#set.keys, ...this.#feeds.keys]
  }

  /** Reads every key from all its owners. */
  #readAll(): void {
    const { replicas, workload } = this.#profile
    const [reader] = this.#cluster.running()
    for (const key of this.#keys)
      if (reader !== undefined)
        this.#cluster.startGet(
          reader.peer,
          key,
          { quorum: replicas, timeoutMs: workload.timeoutMs },
          () => undefined
        )
  }

  #checkFinalState(): void {
    for (const key of this.#workload.keys) {
      this.#checks.finalState(key, agreedRecord(this.#cluster, key) ?? emptyRecord)
    }
    this.#set.finalState()
  }

  #excuses(): Record<string, number> {
    const counts = [
      [ringExcuses.handedOver, this.#shown?.excused ?? 0],
      [ringExcuses.unacknowledged, this.#set.unacknowledged],
      [ringExcuses.misdated, this.#set.misdated],
      [ringExcuses.evicted, this.#set.evicted]
    ] as const
    return Object.fromEntries(
      counts
        .filter(([, count]) => count > 0)
        .map(([story, count]) => [excusedPrefix + story, count])
    )
  }

  #createDeleteChecks(): DeleteChecks | undefined {
    const { tombstoneGraceMs } = this.#profile
    if (tombstoneGraceMs === tombstoneGraceMsDefault) return undefined
    return new DeleteChecks({
      cluster: this.#cluster,
      graceMs: tombstoneGraceMs,
      everHeld: (peer, key) => this.#checks.everHeld(peer, key),
      forgotten: record => this.#checks.reaped(record),
      found: problem => this.#found(problem)
    })
  }

  #createCluster(): Cluster {
    const { seed, trace = false } = this.#options
    const {
      peers,
      replicas,
      evictAfterMs,
      tombstoneGraceMs,
      neighboursMax,
      network,
      disks,
      peer,
      healing,
      orderLossPerMille
    } = this.#profile
    const { partBytesMax = partBytesMaxDefault } = this.#profile
    const losses = prng(`losses ${seed}`)
    const cluster = new Cluster({
      seed: `cluster ${seed}`,
      peers,
      replicas,
      trace,
      network,
      disks,
      evictAfterMs,
      tombstoneGraceMs,
      ...(neighboursMax === undefined ? {} : { neighboursMax }),
      partBytesMax,
      profile: peer
    })
    // In a third of the runs, peers serve their own puts from memory. The other runs do without
    // that, because it would hide lost writes from the checks.
    cluster.showsOwnPuts = prng(`own puts ${seed}`).below(3) === 0
    // A third of the runs are in the middle of a rolling upgrade.
    const releases = prng(`releases ${seed}`)
    if (releases.below(3) === 0)
      for (const peer of cluster.peers) if (releases.below(2) === 0) cluster.olderPeers.add(peer)
    // Drop the messages of the repair mechanisms that this run does without, and some of the orders
    // to garbage-collect a tombstone.
    cluster.withholds = effect =>
      isWithheld(healing, effect) ||
      (effect.message.type === 'reap' &&
        effect.message.isOrder &&
        losses.below(1000) < orderLossPerMille)
    cluster.observer = this.#observerOfChecks(partBytesMax)
    return cluster
  }

  /** Tells each check of the messages, events, disk writes and answers that it follows. */
  #observerOfChecks(partBytesMax: number): ClusterObserver {
    return {
      sent: (from, to, message) => {
        this.#conduct.sent(from, to, message)
        this.#checks.sent(from, to, message)
        const problem = oversized(message, partBytesMax)
        if (from !== to && problem !== undefined) this.#found(problem)
        this.#deletes?.sent(from, to, message)
        if (message.type === 'replicate')
          for (const { key, record } of [message, ...message.more])
            this.#checks.sawRecord(key, record)
      },
      reported: (peer, event) => {
        this.#conduct.reported(peer, event)
        this.#handoff.reported(peer, event)
        this.#movedReads?.reported(peer, event)
        this.#shown?.reported(peer, event)
        this.#lastWrites?.reported(peer, event)
        this.#deletes?.reported(peer, event)
        this.#feeds.reported(event)
        if (event.type === 'key-changed') this.#checks.sawRecord(event.key, event.record)
        if (event.type === 'misconduct')
          this.#found(
            `ACCUSED: ${peer} reports ${event.report.kind} by the honest ${event.report.via}`
          )
        if (event.type === 'members-changed') this.#recordEvicted(peer, event.peers)
      },
      asked: (peer, operation) => {
        this.#handoff.asked(peer, operation)
        this.#deletes?.asked(peer, operation)
      },
      becameDurable: (peer, batch) => {
        this.#checks.becameDurable(peer, batch)
        this.#deletes?.becameDurable(peer, batch)
      },
      got: (call, answer, record) => {
        this.#conduct.got(call, answer, record)
        this.#movedReads?.got(call, answer, record)
        this.#shown?.got(call, answer)
        this.#lastWrites?.got(call, answer, record)
      },
      wrote: (call, answer) => {
        this.#conduct.wrote(call, answer)
        this.#movedReads?.wrote(call, answer)
        this.#lastWrites?.wrote(call, answer)
      },
      threw: (peer, error) =>
        this.#problems.push(`${peer} broke: ${error instanceof Error ? error.message : 'unknown'}`)
    }
  }

  #recordEvicted(observer: PeerId, peers: readonly PeerId[]): void {
    const view = this.#cluster.peer(observer).ringPeer?.view
    for (const peer of peers) {
      const record = view?.get(peer)
      if (record?.status === 'evicted') this.#evicted.add(`${peer} ${record.incarnation}`)
    }
  }

  #found(problem: string): void {
    if (this.#problems.length >= problemsMax) return
    this.#problems.push(problem)
    this.#traceProblem(problem)
  }

  #traceProblem(problem: string): void {
    this.#cluster.trace.add(this.#cluster.time.nowMs, '', `PROBLEM ${problem}`)
  }

  #result(): SimulationResult {
    const { statistics } = this.#cluster.network
    const { lines, fingerprint } = this.#cluster.trace
    const problems = [...this.#checks.problems, ...this.#problems]
    return {
      ok: problems.length === 0,
      problems,
      peers: this.#profile.peers,
      operations: this.#profile.workload.operations,
      schedule: this.#faults.events,
      selection: [
        ...this.#profile.messageFaults.filter(fault => statistics[fault] > 0),
        ...this.#faults.events.map(({ number }) => number)
      ],
      trace: lines,
      fingerprint,
      statistics: {
        faults: {
          ...this.#faults.counts,
          lost: statistics.lost,
          repeated: statistics.repeated,
          late: statistics.late,
          evicted: this.#evicted.size,
          refused: statistics.refused,
          reaped: this.#deletes?.counts.reaped ?? 0,
          discarded: this.#deletes?.counts.discarded ?? 0,
          visitors: this.#workload.visitors.seen
        },
        outcomes: {
          ...this.#workload.statistics,
          ...this.#feeds.counts,
          ...this.#excuses(),
          'update ok': this.#set.added
        },
        events: this.#cluster.time.happened,
        virtualMs: this.#cluster.time.nowMs,
        messages: statistics.sent,
        repeatedShown: this.#checks.repeatedShown
      },
      replay: `dynamesh simulate ${replayFlags(this.#options)} --trace`
    }
  }
}

/**
 * A run that looks for metastable failures. Servers with slow disks carry a usual load, then a burst
 * of several times their capacity, and then the usual load again. A device writes all along.
 */
import { prng, type Prng } from '../../../src/dynamo/core/prng.ts'
import type { TicketOptions } from '../../../src/store/api/access.ts'
import { agreedRecord, keyDivergences } from '../../../src/simulation/checks/convergence.ts'
import { Cluster } from '../../../src/simulation/cluster/cluster.ts'
import { peerName } from '../../../src/simulation/cluster/simulated-identity.ts'
import { entryBy } from '../devices/login.ts'
import type { SimulationResult } from '../../../src/simulation/run/simulation-api.ts'
import { replayOf, type StoryOptions } from '../story-options.ts'
import { OpenLoad, type LoadedPut } from '../../../src/simulation/faults/open-load.ts'

const phaseMs = { before: 5000, recovery: 10_000, recovered: 15_000, repair: 300_000 } as const
/** The share of its capacity that a ring must still acknowledge during a burst. */
const goodputMin = 0.6
/** Once a burst has lasted for `afterMs`, this share of its errors must come `withinMs`. */
const quickErrors = { afterMs: 12_000, withinMs: 1000, shareMin: 0.5 } as const

interface BurstProfile {
  readonly servers: number
  /** Back ends of weight 0. With none, the servers' own callers write. */
  readonly backEnds: number
  readonly valueBytes: number
  /** Values that one disk stores in a second. */
  readonly diskPerSecond: number
  /** Both loads are multiples of the ring's capacity. */
  readonly usualLoad: number
  readonly burstLoad: number
  readonly burstMs: number
}

function drawProfile(random: Prng, { peers }: StoryOptions): BurstProfile {
  const servers = 1 + random.below(8)
  return {
    servers: peers ?? servers,
    backEnds: random.below(4),
    valueBytes: 6000 << random.below(4),
    diskPerSecond: 4 + random.below(6),
    usualLoad: (4 + random.below(4)) / 10,
    burstLoad: 2 + random.below(4),
    burstMs: 1000 * (5 + random.below(25))
  }
}

export async function simulateBurst(options: StoryOptions): Promise<SimulationResult> {
  const { seed, trace = false } = options
  const profile = drawProfile(prng(`burst ${seed}`), options)
  const { servers, backEnds, valueBytes, diskPerSecond, usualLoad, burstMs } = profile
  // The burst is fault 1 of the run's schedule, which `only` may leave out.
  const hasBurst = options.only?.includes(1) ?? true
  const burstLoad = hasBurst ? profile.burstLoad : usualLoad
  const entryOf = (terms: Partial<TicketOptions>) =>
    entryBy(
      () => cluster,
      () => terms
    )
  const cluster: Cluster = new Cluster({
    seed: `burst ${seed}`,
    peers: servers + backEnds,
    partitions: 64,
    trace,
    profile: index => ({ weight: index < servers ? 1 : 0, entry: entryOf({ role: 'replica' }) })
  })
  const owners = cluster.peers.slice(0, servers)
  const callers = backEnds === 0 ? owners : cluster.peers.slice(servers)
  // With an even seed the callers want their errors at once. Otherwise they wait, as by default.
  const isImpatient = Number(seed) % 2 === 0
  const putOptions = isImpatient ? { retryOnOverload: false } : {}
  const load = new OpenLoad(cluster, 'scan', callers, valueBytes, putOptions)
  const phone = peerName(servers + backEnds)
  const device = new OpenLoad(cluster, 'note', [phone], 10)
  // Puts per second that the ring can store, since each put goes to up to three disks.
  const capacity = (servers * diskPerSecond) / Math.min(servers, 3)
  const runPhase = async (loadFactor: number, forMs: number): Promise<readonly LoadedPut[]> => {
    const first = load.puts.length
    load.offer(loadFactor * capacity, forMs)
    device.offer(1, forMs)
    await cluster.run(forMs)
    return load.puts.slice(first)
  }
  const burstText = `${burstLoad} times the capacity for ${burstMs} ms`
  const problems: string[] = []
  let burstAtMs = 0
  try {
    await cluster.comeUp()
    const entry = entryOf({ role: 'client', grants: [{ prefix: 'note', read: true, write: true }] })
    cluster.add({ weight: 0, durable: false, isEntrance: false, entry })
    await cluster.run(phaseMs.before)
    options.prepare?.(cluster)
    for (const owner of owners)
      cluster.peer(owner).storage.bytesPerMs = (diskPerSecond * valueBytes) / 1000
    await runPhase(usualLoad, phaseMs.before)

    burstAtMs = cluster.time.nowMs
    cluster.trace.add(burstAtMs, '', `FAULT 1 burst ${burstText}`)
    const during = await runPhase(burstLoad, burstMs)
    await runPhase(usualLoad, phaseMs.recovery)
    const after = await runPhase(usualLoad, phaseMs.recovered)

    problems.push(...(await finalProblems(cluster, [...load.puts, ...device.puts])))
    // The goodput is the acknowledged puts, as a share of what the disks could have stored.
    const goodput = (during.length - failureCount(during)) / ((capacity * burstMs) / 1000)
    if (hasBurst && goodput < goodputMin)
      problems.push(`COLLAPSED: the goodput was ${goodput.toFixed(2)} of the capacity`)
    const lateInBurst = during.filter(put => put.atMs >= burstAtMs + quickErrors.afterMs)
    if (isImpatient) problems.push(...slowErrors(lateInBurst))
    if (failureCount(after) > 0)
      problems.push(`UNRECOVERED: ${failureCount(after)} of ${after.length} later puts failed`)
    if (failureCount(device.puts) > 0)
      problems.push(`REFUSED: ${failureCount(device.puts)} puts of the device failed`)
  } catch (error) {
    problems.push(`the run broke: ${error instanceof Error ? error.stack : 'unknown'}`)
  }
  const failed = failureCount(load.puts)
  return {
    ok: problems.length === 0,
    problems,
    peers: servers,
    operations: load.puts.length,
    schedule: hasBurst ? [{ number: 1, kind: 'burst', atMs: burstAtMs, what: burstText }] : [],
    selection: hasBurst ? [1] : [],
    trace: cluster.trace.lines,
    fingerprint: cluster.trace.fingerprint,
    statistics: {
      faults: { burst: Number(hasBurst) },
      outcomes: { 'put ok': load.puts.length - failed, 'put overloaded': failed },
      events: cluster.time.happened,
      virtualMs: cluster.time.nowMs,
      messages: cluster.network.statistics.sent,
      repeatedShown: 0
    },
    replay: replayOf(options)
  }
}

function failureCount(puts: readonly LoadedPut[]): number {
  return puts.filter(({ result }) => result !== 'ok').length
}

function slowErrors(puts: readonly LoadedPut[]): readonly string[] {
  const { withinMs, shareMin } = quickErrors
  const quick = failureCount(puts.filter(({ tookMs }) => tookMs <= withinMs))
  if (quick >= shareMin * failureCount(puts)) return []
  return [`SLOW-ERRORS: only ${quick} of ${failureCount(puts)} errors came within ${withinMs} ms`]
}

/**
 * Lists what is wrong at the end. Handoff and repair must finish, on disks that stay slow, and each
 * answer must have been true.
 */
async function finalProblems(
  cluster: Cluster,
  puts: readonly LoadedPut[]
): Promise<readonly string[]> {
  const problemOf = ({ key, result }: LoadedPut): string | readonly [] => {
    const isStored = agreedRecord(cluster, key) !== undefined
    if (result === 'open') return `STUCK: the put of ${key} has no answer`
    if (result === 'ok') return isStored ? [] : `VANISHED: ${key} was acknowledged`
    return isStored && result.outcome === 'none' ? `UNWANTED: ${key} was refused` : []
  }
  const keys = puts.map(({ key }) => key)
  const untilMs = cluster.time.nowMs + phaseMs.repair
  for (;;) {
    await cluster.run(20_000)
    const problems = [
      ...puts.flatMap(problemOf),
      ...keys.flatMap(key => keyDivergences(cluster, key))
    ]
    for (const { peer } of cluster.running())
      if (cluster.hintCount(peer) > 0) problems.push(`STUCK: ${peer} still holds hints`)
    if (problems.length === 0 || cluster.time.nowMs >= untilMs) return problems.slice(0, 10)
  }
}

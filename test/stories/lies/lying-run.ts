/**
 * A simulation of Byzantine faults (*lies*): one member of the cluster is malicious. The seed
 * decides the cluster, the liar, the order of its lies and their details. Other faults may happen
 * meanwhile. At the end every key must take a write that replaces all lies, and keys that were not
 * lied about must be intact.
 */
import { prng } from '../../../src/dynamo/core/prng.ts'
import { Cluster } from '../../../src/simulation/cluster/cluster.ts'
import { shuffled } from '../../../src/simulation/faults/fault-kinds.ts'
import { isLie, type LieKind, type StoryFaultKind } from '../fault-kinds.ts'
import { FaultSchedule, type FiredFault } from '../../../src/simulation/faults/fault-schedule.ts'
import { Faults } from '../../../src/simulation/faults/faults.ts'
import type { SimulationResult } from '../../../src/simulation/run/simulation-api.ts'
import { replayOf, type StoryOptions } from '../story-options.ts'
import { hintFlood, keyFlood, siblingFlood } from './floods.ts'
import { LieScene, repairMs, smallLimits } from './lie-scene.ts'
import { forgedMember, forgedTime, replayedGossip } from './member-lies.ts'
import { equivocation, forgedContext, withheldValue } from './record-lies.ts'
import { falseSums } from './merkle-lies.ts'
import { siblingsMax } from '../../../src/dynamo/core/limits.ts'

const lies: Readonly<Record<LieKind, (scene: LieScene) => Promise<void>>> = {
  'forged-context': forgedContext,
  equivocation,
  'withheld-value': withheldValue,
  'false-sums': falseSums,
  'hint-flood': hintFlood,
  'sibling-flood': siblingFlood,
  'key-flood': keyFlood,
  'replayed-gossip': replayedGossip,
  'forged-member': forgedMember,
  'forged-time': forgedTime
}

/** Three owners and a fallback. */
const peersMin = 4
/** Writes that it may take to clear a flood of siblings. */
const roundsMax = 4

export async function simulateLies(options: StoryOptions): Promise<SimulationResult> {
  const { seed, faults: kinds = [], trace = false } = options
  const random = prng(`lies ${seed}`)
  const peers = Math.max(options.peers ?? peersMin + random.fork('peers').below(3), peersMin)
  const network = { delayMaxMs: 2 + random.below(40), duplicatePerMille: random.below(2) * 30 }
  const cluster = new Cluster({
    seed: `lies ${seed}`,
    peers,
    trace,
    network,
    partBytesMax: 65_536,
    profile: () => smallLimits
  })
  const scene = new LieScene(cluster, random.fork('scene'))
  const only = options.only && new Set(options.only.filter(entry => typeof entry === 'number'))
  const otherKinds = kinds.filter(kind => !isLie(kind))
  const profile = {
    longestMs: 5000,
    pauseMsMax: 5000,
    membersMin: peers,
    membersMax: peers,
    longAbsenceMs: 60_000
  }
  const faults = new Faults(
    cluster,
    new FaultSchedule(random.fork('faults'), otherKinds, 10_000, only),
    profile
  )
  // A flood of keys is sorted last, because after it the other lies would find no room.
  const order = shuffled(random, kinds.filter(isLie)).toSorted(
    (a, b) => Number(a === 'key-flood') - Number(b === 'key-flood')
  )
  const firedLies: FiredFault<StoryFaultKind>[] = []
  try {
    await cluster.comeUp()
    options.prepare?.(cluster)
    const untouchedKey = await scene.target()
    // With other faults any message may be lost, so the scene then checks only safety.
    scene.isCalm = otherKinds.length === 0
    faults.start()
    for (const [index, kind] of order.entries()) {
      // A replay with `only` skips the lies whose numbers it does not list.
      if (only?.has(index + 1) === false) continue
      firedLies.push({
        number: index + 1,
        kind,
        atMs: cluster.time.nowMs,
        what: `by ${scene.liar.peer}`
      })
      cluster.trace.add(cluster.time.nowMs, '', `FAULT ${index + 1} ${kind} by ${scene.liar.peer}`)
      await lies[kind](scene)
      scene.liar.alters = undefined
    }
    faults.stop()
    await cluster.run(repairMs)
    scene.isCalm = true
    scene.expectHeld(untouchedKey, 'without a lie about it', 'honest')
    await overwriteAll(scene)
  } catch (error) {
    scene.found(
      `the run broke: ${error instanceof Error ? (error.stack ?? error.message) : 'unknown'}`
    )
  }
  const schedule = [...firedLies, ...faults.events].sort((a, b) => a.atMs - b.atMs)
  return {
    ok: scene.problems.size === 0,
    problems: [...scene.problems],
    peers,
    operations: scene.targets.length,
    schedule,
    selection: [...new Set(schedule.map(({ number }) => number))],
    trace: cluster.trace.lines,
    fingerprint: cluster.trace.fingerprint,
    statistics: {
      faults: { ...faults.counts, ...Object.fromEntries(firedLies.map(({ kind }) => [kind, 1])) },
      outcomes: {},
      events: cluster.time.happened,
      virtualMs: cluster.time.nowMs,
      messages: cluster.network.statistics.sent,
      repeatedShown: 0
    },
    replay: replayOf(options)
  }
}

/**
 * Overwrites every key that was lied about, in several rounds if need be. A context forgets most
 * actors of a flood, so a repair that crosses a write brings their values back. The next write
 * replaces them.
 */
async function overwriteAll(scene: LieScene): Promise<void> {
  const values = new Map<string, string>()
  for (let round = 0; round < roundsMax; round++) {
    const left = scene.targets.filter(
      ({ key, first, second }) =>
        round === 0 ||
        [first, second].some(owner => scene.cluster.copyValues(owner, key).length > siblingsMax)
    )
    if (left.length === 0) break
    for (const { key, first } of left)
      values.set(key, await scene.overwrite(first, key, 'after all lies', 3))
    await scene.cluster.run(repairMs)
  }
  for (const target of scene.targets)
    scene.expectHeld(target, 'after the last write', values.get(target.key))
}

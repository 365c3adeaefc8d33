/**
 * Stories: outages, partitions, lost disks and changes of the ring, overlapping each other, while
 * callers read and write. At the end everything that was acknowledged must be there. `simulate` has
 * more kinds of faults and checks more, but nearly all of its faults are short. Here peers are away
 * for longer than the tombstone grace period, several at a time, while the ring changes.
 */
import { reapedRememberedMs } from '../../../src/dynamo/core/limits.ts'
import { prng, type Prng } from '../../../src/dynamo/core/prng.ts'
import { divergences } from '../../../src/simulation/checks/convergence.ts'
import { listProblems } from '../../../src/simulation/checks/list-checks.ts'
import { simulateCluster, type Cluster } from '../../../src/simulation/cluster/cluster.ts'
import { goodNetwork } from '../../../src/simulation/cluster/simulated-network.ts'
import { AcknowledgedWrites } from './acknowledged-writes.ts'
import { Callers } from './callers.ts'
import { Scene } from './scene.ts'
import { describeSetting, drawSetting } from './setting.ts'
import { steps, type Step } from './steps.ts'

export interface StoryOptions {
  readonly seed: number
  /** What happens, one after the other. @default drawn from the seed */
  readonly steps?: readonly Step[]
}

export interface StoryResult {
  /** Violations found; empty if the story passed. */
  readonly problems: readonly string[]
  /** What happened, and when. */
  readonly steps: readonly string[]
  /**
   * For a story whose peers keep no graves: whether a deleted value came back, which is then
   * allowed.
   */
  readonly withoutGraves: 'returned' | 'stayed' | undefined
}

const list = 'list'
const listKeys = ['list/1', 'list/2', 'list/3']
const keys = ['a', 'b', 'c', 'd', ...listKeys]
const answeredWithinMs = 60_000
const callMs = 5000

export async function runStory({ seed, steps: asked }: StoryOptions): Promise<StoryResult> {
  const random = prng(`story ${seed}`)
  const setting = drawSetting(random.fork('setting'))
  const cluster = await simulateCluster({ ...setting, seed: `story ${seed}` })
  const writes = new AcknowledgedWrites(setting.forgetsGraves)
  const { problems } = writes
  cluster.observer = {
    threw: (peer, error) =>
      problems.push(
        `BROKE: ${peer}: ${error instanceof Error ? (error.stack ?? error.message) : 'unknown'}`
      )
  }
  const scene = new Scene(cluster, setting, random.fork('scene'), writes)
  scene.tell(describeSetting(setting))
  const callers = new Callers(cluster, random.fork('callers'), writes, keys)
  callers.start()
  for (const step of asked ?? drawSteps(random.fork('steps'))) await step(scene, callers)
  callers.stop()
  await scene.rest()
  if (!(await cluster.runUntil(() => callers.isDone, answeredWithinMs)))
    problems.push('UNANSWERED: some calls never end')
  // Without graves, owners only ignore a value whose tombstone they have just reaped. They take it
  // when they have forgotten that.
  const written = [...keys, ...callers.quietKeys]
  if (setting.forgetsGraves && divergences(cluster, written).length > 0)
    await cluster.run(reapedRememberedMs + answeredWithinMs)
  await checkEnd(cluster, writes, written)
  const outcome = writes.hasReturned ? 'returned' : 'stayed'
  return { problems, steps: scene.told, withoutGraves: setting.forgetsGraves ? outcome : undefined }
}

function drawSteps(random: Prng): readonly Step[] {
  return Array.from(
    { length: 5 + random.below(9) },
    () => steps[random.below(steps.length)]
  ).filter(step => step !== undefined)
}

/** All copies are equal, and show what they must, one by one and as a list. */
async function checkEnd(
  cluster: Cluster,
  writes: AcknowledgedWrites,
  written: readonly string[]
): Promise<void> {
  const { problems } = writes
  // Reads of all owners may fail where messages are lost.
  cluster.network.quality = goodNetwork
  for (const divergence of divergences(cluster, written)) problems.push(`DIVERGED: ${divergence}`)
  const reader = cluster.running()[0]?.peer
  if (reader === undefined) return
  for (const key of written) {
    const { status, values } = await cluster.get(reader, key, {
      quorum: cluster.configuration.replicas
    })
    if (status === 'ok') writes.finalState(key, values)
    else problems.push(`UNREADABLE: ${reader} cannot read ${key}`)
  }
  for (const wrong of await listProblems(cluster, list, listKeys, callMs))
    problems.push(`LIST: ${wrong.replaceAll(/\.{4,}/g, '')}`)
}

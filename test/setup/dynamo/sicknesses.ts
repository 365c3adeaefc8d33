/** The ways in which one simulated server is unwell, and still a member. */
import type { PeerId } from '../../../src/dynamo/core/identifiers.ts'
import type { Cluster } from '../../../src/simulation/cluster/cluster.ts'

type Sickness = (cluster: Cluster, sick: PeerId) => void

export const sicknesses = {
  'has a disk of 500 ms': (cluster, sick) => {
    cluster.peer(sick).storage.answerDelayMs = 500
  },
  'has a disk that hangs': (cluster, sick) => {
    cluster.peer(sick).storage.answerDelayMs = 1_000_000
  },
  'is 200 ms away': (cluster, sick) => {
    cluster.network.lines.set(sick, { bytesPerMs: 1e5, distanceMs: 200 })
  },
  'loses 5 % of its messages': (cluster, sick) => {
    cluster.withholds = ({ to }, from) =>
      from !== to && [from, to].includes(sick) && cluster.random.below(20) === 0
  },
  'hears, and is not heard': (cluster, sick) => {
    cluster.withholds = ({ to }, from) => from === sick && to !== sick
  },
  'stops for 5 s': (cluster, sick) => cluster.peer(sick).pause(5000)
} satisfies Record<string, Sickness>

export function cure(cluster: Cluster, sick: PeerId): void {
  cluster.peer(sick).storage.answerDelayMs = 0
  cluster.network.lines.set(sick, undefined)
  cluster.withholds = () => false
}

/** Starts the calls on schedule, whether or not earlier ones have ended. Returns their times. */
export async function timesOf(
  cluster: Cluster,
  { count, everyMs }: { readonly count: number; readonly everyMs: number },
  call: (number: number) => Promise<unknown>
): Promise<number[]> {
  const calls: Promise<number>[] = []
  let ended = 0
  for (let number = 0; number < count; number++) {
    const sinceMs = cluster.time.nowMs
    const timed = call(number).then(
      () => cluster.time.nowMs - sinceMs,
      () => Infinity
    )
    calls.push(timed.finally(() => ended++))
    await cluster.run(everyMs)
  }
  await cluster.runUntil(() => ended === count)
  return Promise.all(calls)
}

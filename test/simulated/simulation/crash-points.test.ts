/**
 * A sample of what `npm run long -- crash --only disks` runs in full: a disk does one thing wrong
 * at one of its operations.
 */
import { describe, expect, test } from 'vitest'
import {
  faultKinds,
  nameOf,
  pointNamed,
  pointsOf,
  runPoint,
  type FaultKind
} from '../../long/crash/crash-point.ts'
import { workloads, type WorkloadName } from '../../long/crash/workloads.ts'
import { inTurn } from '../../setup/in-turn.ts'
import { isLong } from '../../setup/sample.ts'

const seed = 1
/** One point in so many is run: primes, so that every kind of fault and operation is covered. */
const strides = isLong ? [11] : [47, 37, 29, 23, 17, 11]
const pointsMin = 11

describe('one disk fault at one operation: nothing acknowledged is missing, nothing is invented, all converges', () => {
  const seen = new Set<FaultKind>()

  test.each(Object.keys(workloads) as WorkloadName[])('%s', async workload => {
    const all = await pointsOf(workload, seed)
    const samples = strides.map(stride => all.filter((_point, number) => number % stride === 0))
    const points = samples.find(({ length }) => length >= pointsMin) ?? []
    expect(points).not.toEqual([])
    const problems = await inTurn(points, point => runPoint(point))
    const failed = points.filter((_, number) => (problems[number]?.length ?? 0) > 0).map(nameOf)
    for (const { kind } of points) seen.add(kind)
    expect(failed).toEqual([])
  })

  test.each(faultKinds)('the fault %s happened', kind => {
    expect(seen).toContain(kind)
  })
})

describe('a point', async () => {
  const [first] = await pointsOf('puts, gets and deletes', seed)

  test('has a name by which it is run again', async () => {
    expect(first).toBeDefined()
    if (first !== undefined) expect(await pointNamed(nameOf(first))).toEqual(first)
    expect(await pointNamed('puts, gets and deletes/1/ada/100000/crash-lost')).toBeUndefined()
    expect(await pointNamed('no such workload/1/ada/0/crash-lost')).toBeUndefined()
  })

  test('fails if its fault is never injected, because the run then differs from the counted one', async () => {
    if (first !== undefined)
      expect(await runPoint({ ...first, operation: 100_000 })).toEqual(['the fault did not happen'])
  })
})

/**
 * A value knows thousands of requests after it has dropped their notes, whoever made them and
 * however its copies were merged.
 */
import { expect, test } from 'vitest'
import { namedAttemptsMax, requestFingerprintsMax } from '../../../../src/dynamo/core/limits.ts'
import { prng } from '../../../../src/dynamo/core/prng.ts'
import { counter } from '../../../../src/store/crdt/data-types.ts'
import { decodeStore, emptyNode, plainOf } from '../../../../src/store/crdt/dot-store.ts'
import { hasFingerprint, withFingerprints } from '../../../../src/store/crdt/fingerprints.ts'
import { dataTypeFormat } from '../../../../src/store/peer/collections/formats.ts'
import { long, sample } from '../../../setup/sample.ts'
import { seeds, shown, siblingsOf, World, type Page } from './pages.ts'

const done = dataTypeFormat({ of: counter() })
const nameOf = (job: number): string => `${job}`.padStart(24, '0')
const merge = (...values: Uint8Array[]): Uint8Array =>
  done.merge(siblingsOf(...values)) as Uint8Array

function run(page: Page, job: number, ...met: Uint8Array[]): Uint8Array {
  return page.update(done, siblingsOf(...met), count => count + 1, { request: nameOf(job) })
}

/**
 * Three workers run new jobs, each on its own copy and now and then with another, which may be old.
 * Returns all copies.
 */
function work(world: World, jobs: number, meetsOneIn: number): readonly Uint8Array[] {
  const zero = world.open('first').put(done, [], 0)
  const workers = ['a', 'b', 'c'].map(name => ({ page: world.open(name), copy: zero }))
  const copies = [zero]
  for (const job of seeds(jobs)) {
    const worker = world.pick(workers)
    const other = world.random.below(4) === 0 ? world.pick(copies) : world.pick(workers).copy
    worker.copy = run(
      worker.page,
      job,
      worker.copy,
      ...(world.random.below(meetsOneIn) === 0 ? [other] : [])
    )
    copies.push(worker.copy)
  }
  return [...copies, run(world.open('last'), jobs + 1, ...workers.map(({ copy }) => copy))]
}

test('the latest fingerprints stay, the oldest go, and no other request matches', () => {
  const jobs = seeds(requestFingerprintsMax + 500)
  let root = emptyNode
  for (let from = 0; from < jobs.length; from += 50)
    root = withFingerprints(
      root,
      new Map(jobs.slice(from, from + 50).map(job => [nameOf(job), job]))
    )
  const known = seeds(jobs.length + 500).filter(job => hasFingerprint(root, nameOf(job)))
  expect(known.slice(-requestFingerprintsMax)).toEqual(jobs.slice(-requestFingerprintsMax))
  expect(JSON.stringify(plainOf(root)).length).toBeLessThan(11 * requestFingerprintsMax)
})

test('workers that meet now and then know every job once, and their copies merge in any order and grouping', () => {
  const jobs = 5 * namedAttemptsMax
  for (const seed of seeds(sample(8))) {
    const world = new World(prng(seed))
    const copies = work(world, jobs, world.pick([1, 5, 100]))
    const last = copies.at(-1) as Uint8Array
    const siblings = siblingsOf(last)
    expect(shown(done, siblings)).toBe(jobs + 1)
    expect(seeds(2 * jobs).filter(job => done.contains(siblings, nameOf(job)))).toEqual(
      seeds(jobs + 1)
    )
    const blocks = decodeStore(last).root.children.get('~')?.values ?? []
    expect(blocks.map(block => JSON.parse(block[3]) as string).join('')).toHaveLength(
      10 * (jobs + 1 - namedAttemptsMax)
    )
    for (let round = 0; round < 5; round++) {
      const [a, b, c] = [0, 1, 2].map(() => world.pick(copies)) as [
        Uint8Array,
        Uint8Array,
        Uint8Array
      ]
      const all = [
        merge(a, b, c),
        merge(c, a, b, a),
        merge(merge(a, b), c),
        merge(a, merge(b, c)),
        merge(merge(a, b, c), b)
      ]
      expect(new Set(all.map(bytes => Buffer.from(bytes).toString())).size, `seed ${seed}`).toBe(1)
    }
  }
})

test(
  'stale copies and concurrent workers push no recent job out of a full memory',
  { ...long, timeout: 180_000 },
  () => {
    const jobs = requestFingerprintsMax + 1000
    const last = work(new World(prng(1)), jobs, 5).at(-1) as Uint8Array
    const siblings = siblingsOf(last)
    expect(
      seeds(requestFingerprintsMax).filter(
        back => !done.contains(siblings, nameOf(jobs + 1 - back))
      )
    ).toEqual([])
    expect(last.length).toBeLessThan(56_000)
  }
)

test('edits without an id leave no fingerprints, even if they are in doubt', () => {
  const page = new World(prng(1)).open('ada')
  const last = seeds(100).reduce(
    bytes => page.update(done, siblingsOf(bytes), count => count + 1, { isInDoubt: true }),
    page.put(done, [], 0)
  )
  expect(decodeStore(last).root.children.has('~')).toBe(false)
})

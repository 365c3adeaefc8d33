/**
 * The list of planted bugs fits the sources, and the simulator finds bugs;
 * `npm run long -- planted-bugs` goes through the whole list.
 */
import { describe, expect, test } from 'vitest'
import { sampleOf } from '../../setup/sample.ts'
import { checkersOf } from './checker-names.ts'
import findingSeeds from './finding-seeds.json' with { type: 'json' }
import { hunt } from './hunters.ts'
import { plantedBugs, type PlantedBug } from './planted-bugs.ts'
import { occurrences, plant } from './planting.ts'

const timeoutMs = 120_000
const known: Readonly<Record<string, number | undefined>> = findingSeeds

async function problemsAt(seed: number, bug?: PlantedBug): Promise<readonly string[]> {
  const planting = plant(bug)
  try {
    return (await hunt(planting, [seed])).problems
  } finally {
    planting.remove()
  }
}

describe('the list of planted bugs', () => {
  test.each(plantedBugs)('$name: its text is in the sources once', bug => {
    const advice =
      `${bug.name} (${bug.breaks}): its text is not exactly once in src/${bug.file}. The line was changed: find the place that has ` +
      `its job now, and break it there in test/simulated/planted-bugs/planted-bugs.ts; then npm run long -- planted-bugs --only ${bug.name}`
    expect(occurrences(bug), advice).toBe(1)
    expect(bug.replace, 'a bug changes something').not.toBe(bug.find)
  })

  test('names are distinct', () => {
    const names = plantedBugs.map(({ name }) => name)
    expect(names).toEqual([...new Set(names)])
  })

  test('each has a seed or a test that finds it: else npm run long -- planted-bugs --keep', () => {
    const bySeed = plantedBugs.filter(({ foundBy }) => foundBy === undefined)
    expect(Object.keys(known).sort()).toEqual(bySeed.map(({ name }) => name).sort())
  })
})

// The step `simulation` shows that these seeds pass without a bug.
describe('the simulator finds planted bugs', () => {
  test.each(
    sampleOf<[string, string]>([
      ['effects-before-durable', 'told before it is durable'],
      ['epoch-not-in-actor', 'dot minted twice'],
      ['put-ignores-context', 'false sibling']
    ])
  )('%s: %s', { timeout: timeoutMs }, async (name, checker) => {
    const bug = plantedBugs.find(each => each.name === name)
    const seed = known[name] ?? 0
    expect(checkersOf(await problemsAt(seed, bug))).toContain(checker)
  })
})

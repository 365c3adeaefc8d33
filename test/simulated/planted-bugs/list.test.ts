/** The list of planted bugs fits the sources. These tests plant nothing, so `npm test` runs them. */
import { expect, test } from 'vitest'
import { checkers, excuses } from '../../stories/devices/scene.ts'
import { ringExcuses } from '../../../src/simulation/run/ring-excuses.ts'
import { projectFiles, readText, sourceFiles } from '../../setup/project.ts'
import { dayChecks } from '../app/day/scene.ts'
import { excuses as ruleExcuses } from '../app/rules/rules-run.ts'
import findingSeeds from './finding-seeds.json' with { type: 'json' }
import { runKindOf } from './hunters.ts'
import type { PlantedBug } from './planted-bug.ts'
import { plantedBugs } from './planted-bugs.ts'
import { occurrences } from './planting.ts'

/** Says where the bug is defined, what became of the text that it quotes, and what to do. */
function adviceFor(bug: PlantedBug): string {
  const list = projectFiles('test/simulated/planted-bugs/*-bugs.ts').find(file =>
    readText(file).includes(`'${bug.name}'`)
  )
  const holders = sourceFiles('src').filter(file => readText(file).includes(bug.find))
  const remedy = holders.includes(`src/${bug.file}`)
    ? 'Lengthen its `find` and `replace` until they fit one place only.'
    : holders.length > 0
      ? `The text is now in ${holders.join(' and ')}. If the code has moved there, correct its \`file\`.`
      : 'Change its `find` and `replace` to fit the code that does this job now.'
  return [
    `A planted bug quotes this text, which src/${bug.file} has ${occurrences(bug)} times instead of once:`,
    bug.find,
    `The bug is '${bug.name}' in ${list ?? 'test/simulated/planted-bugs/'}. It breaks: ${bug.breaks}`,
    remedy,
    `Then check that it is still found: npm run long -- planted-bugs --only ${bug.name}`
  ].join('\n')
}

test.each(plantedBugs)('$name: its text is in the sources once', bug => {
  if (occurrences(bug) !== 1) expect.fail(adviceFor(bug))
  expect(bug.replace, 'a bug changes something').not.toBe(bug.find)
})

test('each test file that is to find a bug exists', () => {
  const files = new Set(projectFiles('test/**/*.test.ts'))
  expect(
    plantedBugs
      .filter(({ foundBy }) => foundBy !== undefined && !files.has(`test/${foundBy}`))
      .map(({ name, foundBy }) => `${name}: ${foundBy}`),
    'correct the `foundBy` of these bugs in test/simulated/planted-bugs/'
  ).toEqual([])
})

test('names are distinct', () => {
  const names = plantedBugs.map(({ name }) => name)
  expect(names).toEqual([...new Set(names)])
})

test('each has a seed or a test that finds it: else npm run long -- planted-bugs --keep', () => {
  const bySeed = plantedBugs.filter(({ foundBy }) => foundBy === undefined)
  expect(Object.keys(findingSeeds).sort()).toEqual(bySeed.map(({ name }) => name).sort())
})

test.each(Object.keys(checkers))("the devices' check %s has a bug that it must find", check => {
  const bugs = plantedBugs.filter(bug => bug.check === check && bug.day !== true)
  expect(bugs, 'add one to device-bugs.ts').not.toEqual([])
  for (const bug of bugs)
    expect([runKindOf(bug), bug.foundBy]).toEqual([
      expect.stringMatching(/devices|tabs|visits|mailboxes|links|people|roles/),
      undefined
    ])
})

test.each(Object.keys(dayChecks))("the day's check %s has a bug that it must find", check => {
  const bugs = plantedBugs.filter(bug => bug.check === check && bug.day === true)
  expect(bugs, 'add one to day-bugs.ts or team-bugs.ts').not.toEqual([])
})

test.each([ringExcuses, excuses, ruleExcuses].flatMap(table => Object.values(table)))(
  'a check must find a bug beside the excuse that %s',
  excuse => {
    const bugs = plantedBugs.filter(({ beside }) => beside === excuse)
    expect(bugs, 'add one to excuse-bugs.ts').not.toEqual([])
    for (const { check, foundBy } of bugs)
      expect([check, foundBy]).toEqual([expect.any(String), undefined])
  }
)

test("the simulator's page has a row for each excuse, and for no other", () => {
  const [, section = ''] = readText('src/simulation/README.md').split(/^## What the checks .*/m)
  const rows = section.match(/(?<=^\| )(?!the excuse|---).+?(?= \|)/gm) ?? []
  const all = [ringExcuses, excuses, ruleExcuses].flatMap(table => Object.values(table))
  expect(rows.toSorted(), 'correct the table in src/simulation/README.md').toEqual(all.toSorted())
})

/** A few days. `npm run long -- day` runs more. */
import { expect, test, vi } from 'vitest'
import { long, sample } from '../../../setup/sample.ts'
import { runDay } from './day.ts'
import {
  firstSeedWithBox,
  firstSeedWithDerived,
  firstSeedWithHooks,
  firstSeedWithRestores,
  firstSeedWithRules,
  firstSeedWithStream,
  firstSeedWithTeams
} from './scene.ts'

// A day takes seconds of CPU time, and a minute on a busy machine. This only ends one that hangs.
vi.setConfig({ testTimeout: 600_000 })

test.each(Array.from({ length: sample(16) }, (_, index) => index + 1))(
  'writes, text, actions and files have one order, one state and one sign-out: seed %i',
  async seed => {
    const { problems, counts } = await runDay(seed)
    expect(problems).toEqual([])
    expect(counts['end: arrived']).toBeGreaterThan(0)
  }
)

test.each(Array.from({ length: sample(4) }, (_, index) => index + firstSeedWithTeams + 1))(
  'in teams, nobody has more rights than the list of members shows: seed %i',
  async seed => {
    const { problems, counts } = await runDay(seed)
    expect(problems).toEqual([])
    expect(counts['team rights checked: write']).toBeGreaterThan(0)
  }
)

const seedsWithRules = Array.from({ length: sample(3) }, (_, index) => index + firstSeedWithRules)
test.each([...seedsWithRules, firstSeedWithRestores])(
  'under a model, nothing forbidden is stored and nothing allowed is refused: seed %i',
  async seed => {
    const { problems, counts } = await runDay(seed)
    expect(problems).toEqual([])
    expect(counts["answer to an order's edit: ok"]).toBeGreaterThan(0)
  }
)

test.each(Array.from({ length: sample(3) }, (_, index) => index + firstSeedWithStream))(
  'a machine that is lost with its disk loses nothing, and nothing is doubled or back: seed %i',
  async seed => {
    const { problems, counts } = await runDay(seed)
    expect(problems).toEqual([])
    expect(counts['stream: a machine is lost']).toBeGreaterThan(0)
  }
)

test.each([firstSeedWithHooks, firstSeedWithHooks + 1])(
  'each change that a server has taken has its line and its call: seed %i',
  async seed => {
    const { problems, counts } = await runDay(seed)
    expect(problems).toEqual([])
    expect(counts['hooks checked: the line of an edit']).toBeGreaterThan(0)
  }
)

test('derived lists end with the rows of the latest code, through rolling deploys', async () => {
  const { problems, counts } = await runDay(firstSeedWithDerived)
  expect(problems).toEqual([])
  expect(counts['derived lists: all rows are right']).toBe(1)
})

test('a box serves its site without the uplink, and a removed member only until it is back', async () => {
  const { problems, counts } = await runDay(firstSeedWithBox)
  expect(problems).toEqual([])
  expect(counts['box checked: the site works']).toBe(2)
  expect(counts['box: a removed member is served within the bound']).toBeGreaterThan(0)
})

test(
  'a box ends stale rights after islandMs, across a restart and a clock that is set back',
  long,
  async () => {
    const { problems, counts } = await runDay(firstSeedWithBox + 3)
    expect(problems).toEqual([])
    expect(counts['box: a removed member is served within the bound']).toBeGreaterThan(0)
  }
)

test(
  'the hooks of a box that is back keep their order, behind later ones of the cloud',
  long,
  async () => {
    expect((await runDay(40_000_005)).problems).toEqual([])
  }
)

test('hooks keep their order when a box restarts with its clock behind', long, async () => {
  expect((await runDay(40_000_016)).problems).toEqual([])
})

test('hooks keep their order while a box has reconnected to only one machine', long, async () => {
  expect((await runDay(40_000_020)).problems).toEqual([])
})

test("back ends that are full of each other's changes go on", long, async () => {
  expect((await runDay(40_000_010)).problems).toEqual([])
})

test('a file that a restore has lost is sent again, though its grant comes back only later', async () => {
  expect((await runDay(9_400_258)).problems).toEqual([])
})

test('a leading tab that is frozen in two writes says "saving" until both are taken', async () => {
  expect((await runDay(10_000_009)).problems).toEqual([])
})

test('a write that overtakes the ticket with its new role is sent again', async () => {
  expect((await runDay(10_001_024)).problems).toEqual([])
})

test('a seed gives the same day each time', async () => {
  const [first, second] = [await runDay(firstSeedWithTeams), await runDay(firstSeedWithTeams)]
  expect(first.problems).toEqual([])
  expect(first.trace.length).toBeGreaterThan(100)
  expect(second.trace).toEqual(first.trace)
})

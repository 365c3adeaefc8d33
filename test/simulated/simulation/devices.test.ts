/**
 * Apps on devices under faults. A few seeds run here, and `npm run simulate -- --devices` runs any
 * number.
 */
import { expect, test } from 'vitest'
import { simulateStory } from '../../stories/simulate.ts'
import { sample } from '../../setup/sample.ts'

const timeout = 120_000
const seeds = Array.from({ length: sample(24) }, (_, index) => index + 1)

test.each(seeds)(
  'no screen goes back, and every accepted edit counts once: seed %i',
  { timeout },
  async seed => {
    const { problems, replay, statistics } = await simulateStory({
      seed,
      devices: true,
      operations: 300
    })
    expect(problems, replay).toEqual([])
    expect(statistics.outcomes['checked: values']).toBeGreaterThan(0)
  }
)

test.each(['devices', 'tabs', 'visits', 'mailboxes', 'links', 'people'])(
  'a run with %s is decided by its seed, with or without a trace',
  { timeout },
  async kind => {
    const operations = kind === 'people' ? 200 : /visits|mailboxes/.test(kind) ? 30 : 100
    const options = { seed: 1, [kind]: true, operations }
    const once = await simulateStory({ ...options, trace: true })
    expect(once.trace.filter(line => line.includes(' APP ')).length).toBeGreaterThan(20)
    expect((await simulateStory({ ...options, trace: true })).trace).toEqual(once.trace)
    expect((await simulateStory(options)).statistics).toEqual(once.statistics)
  }
)

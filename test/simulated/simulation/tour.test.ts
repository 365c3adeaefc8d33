/** The page's simulator without a browser. A story throws if what it tells has not happened. */
import { expect, test } from 'vitest'
import { chapters, settingOf, storyPeers } from '../../../web/simulator/setting.ts'
import { startSimulation } from '../../../web/simulator/simulation.ts'
import { tell } from '../../../web/simulator/tour.ts'

async function told(story: number, seed: number) {
  const simulation = await startSimulation({ seed, peers: storyPeers })
  const texts: string[] = []
  for await (const { text } of tell(story, simulation) ?? []) texts.push(text)
  return { text: texts.join(' '), snapshot: await simulation.snapshot() }
}

const outcomes = [
  /wrote “milk”.*spread over all peers/,
  /read “eggs, milk” and “milk, tea”.*wrote “eggs, milk, tea”/,
  /read “milk”.*ERR_READ_QUORUM.*read “milk”/,
  /wrote “milk”.*has handed the cart/,
  /stores (\d+) keys.*all \1 keys again/,
  /Only [12]?\d of the 90 copies moved.*read “milk”/
]

test.each(chapters.map(({ title }, index) => ({ title, index })))(
  'the story $title happens as it is told',
  async ({ index }) => {
    for (const seed of [1, 2])
      expect((await told(index + 1, seed)).text).toMatch(outcomes[index] as RegExp)
  }
)

test('the seed decides the run', async () => {
  const run = await told(4, 7)
  expect(await told(4, 7)).toEqual(run)
  expect(await told(4, 8)).not.toEqual(run)
})

test('a cluster whose peers have all crashed is still shown, and comes back without the one that is evicted', async () => {
  const simulation = await startSimulation({ seed: 1, peers: 3 })
  const { peers } = simulation.cluster
  await simulation.snapshot()
  for (const peer of peers) await simulation.perform({ kind: 'crash', peer })
  await simulation.perform({ kind: 'get' })
  expect((await simulation.snapshot()).result).toBe('ada is down and cannot answer.')
  for (const peer of peers.toReversed()) {
    await simulation.perform({ kind: peer === 'ada' ? 'evict' : 'restart', peer })
    await simulation.snapshot()
    await simulation.perform({ kind: 'run', forMs: 10_000 })
  }
  const { view, selected } = await simulation.snapshot()
  expect([selected, view.placement.owners.toSorted()]).toEqual(['ben', ['ben', 'cyd']])
})

test('nonsense in the address gives the defaults', () => {
  expect(settingOf('?seed=x&peers=1e9&story=7')).toEqual({ seed: 1, peers: 5, story: 0 })
})

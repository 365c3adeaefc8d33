import { expect, test } from 'vitest'
import { Register } from '../../../../src/integrations/better-auth/register.ts'
import { Stage } from '../../app/rules/stage.ts'
import { runAccounts } from './accounts-run.ts'

test.for([1, 2, 3])(
  'under the faults of seed %i, an address and a token go to one caller, and nothing is left over',
  async seed => {
    const { problems, counts } = await runAccounts(seed)
    expect(problems).toEqual([])
    expect(counts['sign-ups']).toBeGreaterThan(0)
  }
)

test('no back end starves while three count on one row over slow links', async () => {
  const stage = new Stage({ seed: 'busy row', partitions: 8, network: { delayMaxMs: 200 } })
  await stage.addServers(1)
  const backEnds = [0, 1, 2].map(() => stage.addBackEnd(() => {}))
  await stage.cluster.run(10_000)
  const results: unknown[] = []
  const counts = Array.from({ length: 96 }, (_, at) => at + 1)
  for (const name of backEnds) {
    const store = { ...(stage.process(name) ?? expect.unreachable()), name: 'main' }
    const register = new Register(store, ['@accounts:main:rateLimit', 'office'])
    for (let call = 0; call < counts.length / backEnds.length; call++)
      register
        .change(old => ({
          format: 1,
          row: { id: 'office', count: Number(old?.row['count'] ?? 0) + 1 }
        }))
        .then(
          ({ after }) => results.push(after?.row['count']),
          (error: unknown) => results.push(String(error))
        )
  }
  await stage.cluster.runUntil(() => results.length === counts.length, 3_600_000)
  expect(new Set(results)).toEqual(new Set(counts))
})

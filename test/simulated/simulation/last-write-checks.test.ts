/** The check of last-write-wins is shown a write that a second coordinator has dated earlier. */
import { expect, test } from 'vitest'
import { maximalSiblings, type WholeRecord } from '../../../src/dynamo/core/versions/record.ts'
import { LastWriteChecks } from '../../../src/simulation/checks/last-write-checks.ts'
import type { AskedCall } from '../../../src/simulation/cluster/client-call.ts'
import { ada, ben, clusterOf } from '../../setup/dynamo/cast.ts'

const key = 'k'

test.each([
  { repeated: 'second', problems: 0 },
  { repeated: 'first', problems: 1 },
  { repeated: 'neither', problems: 1 }
])(
  'finds $problems problems if the first write wins, and it knows of two dots of $repeated',
  async ({ repeated, problems }) => {
    const cluster = await clusterOf(2)
    const found: string[] = []
    const values = new Map<string, string>()
    const checks = new LastWriteChecks(
      cluster,
      request => values.get(request) === repeated,
      problem => found.push(problem)
    )
    const call = (kind: AskedCall['kind']): AskedCall => ({
      kind,
      peer: ada,
      key,
      quorum: 1,
      sloppy: true,
      askedAtMs: cluster.time.nowMs
    })
    const write = async (value: string) => {
      await cluster.run(10)
      const asked = call('put')
      const answer = await cluster.put(ada, key, value, { quorum: 1 })
      values.set(answer.request, value)
      checks.wrote(asked, answer)
      return answer
    }
    cluster.partition([ada], [ben])
    await cluster.run(6000)
    cluster.peer(ben).clock.wallSkewMs -= 60_000
    await write('first')
    const { request, dot } = await write('second')
    await cluster.put(ben, key, 'second', { request, quorum: 1 })
    cluster.heal()
    await cluster.settle()

    const answer = await cluster.get(ada, key)
    const copy = cluster.copy(ada, key) as WholeRecord
    // Either dot of the second write may be shown. Only Ada's can be compared with the first write.
    const siblings = maximalSiblings(copy).map(each =>
      each.request === request && dot ? { ...each, dot } : each
    )
    checks.got(call('get'), answer, { ...copy, siblings })
    expect(found).toHaveLength(problems)
  }
)

import { expect, test } from 'vitest'
import { runAccounts } from './accounts-run.ts'

test.for([1, 2, 3])(
  'under the faults of seed %i, an address and a token go to one caller, and nothing is left over',
  async seed => {
    const { problems, counts } = await runAccounts(seed)
    expect(problems).toEqual([])
    expect(counts['sign-ups']).toBeGreaterThan(0)
  }
)

/** Random runs of a shared text. `TEXT_SEEDS=100..400` chooses other seeds. */
import { expect, test } from 'vitest'
import { isLong } from '../../setup/sample.ts'
import { runSharedText } from './yjs-run.ts'

const [first = 1, last = first] = (process.env['TEXT_SEEDS'] ?? (isLong ? '1..20' : '1'))
  .split('..')
  .map(Number)

test.each(Array.from({ length: last - first + 1 }, (_, index) => first + index))(
  'no promised edit is lost, whoever compacts, crashes, reloads or returns late: seed %i',
  async seed => {
    const { problems, generation } = await runSharedText(seed)
    expect(problems).toEqual([])
    expect(generation).toBeGreaterThan(1)
  }
)

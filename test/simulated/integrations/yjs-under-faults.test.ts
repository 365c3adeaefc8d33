/** Random runs of a shared text. `TEXT_SEEDS=100..400` chooses other seeds. */
import { expect, test } from 'vitest'
import { isLong } from '../../setup/sample.ts'
import { runNotes } from './yjs-notes-run.ts'
import { runSharedText } from './yjs-run.ts'

const [first = 1, last = first] = (process.env['TEXT_SEEDS'] ?? (isLong ? '1..20' : '1'))
  .split('..')
  .map(Number)

const seeds = Array.from({ length: last - first + 1 }, (_, index) => first + index)

test.each(seeds)(
  'no promised edit is lost, whoever compacts, crashes, reloads or returns late: seed %i',
  async seed => {
    const { problems, generation } = await runSharedText(seed)
    expect(problems).toEqual([])
    expect(generation).toBeGreaterThan(1)
  }
)

test.each(seeds)(
  'typed text is kept and deleted text stays away, whatever the link does: seed %i',
  async seed => expect(await runNotes(seed)).toEqual([])
)

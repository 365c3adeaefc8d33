/** The planted bugs of derived lists. */
import type { PlantedBug } from './planted-bug.ts'

export const deriveBugs: readonly PlantedBug[] = [
  {
    name: 'refused-row-keeps-the-old-one',
    breaks: 'a derived list goes on showing what its source no longer has',
    file: 'app/derive/row-writer.ts',
    find: 'const isGone = await this.#delete(row)',
    replace: 'const isGone = await Promise.resolve()',
    foundBy: 'unit/app/derive.test.ts'
  },
  {
    name: 'derive-trusts-its-rows',
    breaks: 'a row that somebody else has written stays wrong',
    file: 'app/derive/reconciler.ts',
    find: 'if (!isEcho) await this.#attempt(rowId, target)',
    replace: 'void isEcho',
    foundBy: 'unit/app/derive.test.ts'
  },
  {
    name: 'derive-keeps-no-index',
    breaks: 'a row stays with the user whom its source no longer names',
    file: 'app/derive/reconciler.ts',
    find: 'await indexed.replace?.(remaining)',
    replace: 'void remaining',
    foundBy: 'simulated/app/rules/derived.test.ts'
  },
  {
    name: 'derive-trusts-the-text-of-rows',
    breaks: 'a changed helper of rows leaves the old rows',
    file: 'app/derive/deriver.ts',
    find: "else if (view.version === undefined) lists.scanAll('source', 'scrub')",
    replace: '',
    foundBy: 'simulated/app/rules/derived.test.ts'
  },
  {
    name: 'checkpoint-ignores-the-members',
    breaks: 'a member who was removed during a restart keeps her rows',
    file: 'app/derive/followed-lists.ts',
    find: "if (saved?.entry !== naming?.digest) this.scan(source, 'rebuild')",
    replace: '',
    foundBy: 'simulated/app/rules/derived.test.ts'
  },
  {
    name: 'checkpoint-forgets-its-scans',
    breaks: 'a rebuild that a restart has interrupted is never finished',
    file: 'app/derive/followed-lists.ts',
    find: 'scan: this.scans.stateOf(list)',
    replace: 'scan: undefined',
    foundBy: 'simulated/app/rules/derived.test.ts'
  },
  {
    name: 'row-forgets-the-hook-depth',
    breaks: 'a hook and a derived list call each other for ever',
    file: 'app/derive/reconciler.ts',
    find: "{ via: 'server', depth }",
    replace: "{ via: 'server' }",
    foundBy: 'nodejs/app/jobs/derived.test.ts'
  },
  {
    name: 'saved-tally-misses-an-early-write',
    breaks: 'a reader never hears of a write that came just after a start',
    file: 'dynamo/protocol/feed/list-logs.ts',
    find: 'this.#savedTallies.size > 0',
    replace: 'this.#savedTallies.size < 0',
    foundBy: 'simulated/dynamo/replica/saved-tallies.test.ts'
  },
  {
    name: 'saved-tally-outlives-a-salvage',
    breaks: 'a reader keeps an item that the storage has lost',
    file: 'dynamo/protocol/feed/saved-tallies.ts',
    find: 'if (!isComplete) return []',
    replace: '',
    foundBy: 'simulated/dynamo/replica/saved-tallies.test.ts'
  }
]

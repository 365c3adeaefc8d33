/** Planted bugs for the checks of histories and hooks in the day in the life. */
import type { PlantedBug } from './planted-bug.ts'

const bugs: readonly PlantedBug[] = [
  {
    name: 'note-only-in-memory',
    breaks: 'a crash or a lost machine parts a write from its note',
    file: 'dynamo/protocol/requests/local-commit.ts',
    find: '({ batch }) => batch)',
    replace: '({ batch }) => batch.slice(0, 0))',
    check: 'NO-LINE'
  },
  {
    name: 'note-deleted-before-its-call',
    breaks: 'a hook that fails or crashes is not called again',
    file: 'app/jobs/worker.ts',
    find: 'await this.#changes.callHook(',
    replace: 'await this.#finish(item, read); await this.#changes.callHook(',
    check: 'NO-CALL'
  },
  {
    name: 'hook-takes-the-latest-change',
    breaks: 'the changes of one entry reach its hook out of order',
    file: 'app/jobs/worker.ts',
    find: 'const item = firstOf(strand.items)',
    replace: "const item = [...strand.items].at(-1) ?? ''",
    check: 'CALL-OVERTAKEN'
  }
]

const historyBugs: readonly PlantedBug[] = [
  {
    name: 'duplicate-record-is-shown',
    breaks: 'a write that two servers have taken is in the history twice',
    file: 'app/history/read.ts',
    find: 'withoutDuplicates(records)\n      .slice',
    replace: 'records.slice'
  },
  {
    name: 'burst-passes-another-edit',
    breaks: "typing after Ada's edit extends a record from before that edit",
    file: 'app/history/recorder.ts',
    find: 'burst.version === versionOf(before) ? burst : undefined',
    replace: 'burst'
  },
  {
    name: 'old-model-decodes-new-field',
    breaks: 'in a rolling deploy, the change of a new field has no call',
    file: 'app/jobs/unknown-fields.ts',
    find: 'if (written?.value === undefined) return false',
    replace: 'return false'
  }
]

export const hookBugs: readonly PlantedBug[] = [
  ...bugs.map((bug): PlantedBug => ({ ...bug, day: true, hooks: true })),
  ...historyBugs.map(bug => ({ ...bug, foundBy: 'simulated/app/rules/history.test.ts' }))
]

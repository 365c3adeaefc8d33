/** Bugs of a group's signed history. */
import type { PlantedBug } from './planted-bug.ts'

const byCrashes = 'simulated/groups/history/crashes.test.ts'
const byErasing = 'simulated/groups/history/erasing.test.ts'

export const historyBugs: readonly PlantedBug[] = [
  {
    name: 'stored-write-loses-its-tag',
    breaks: 'an edit that was saved just before a crash has no line',
    file: 'store/sync/outbox/entry-row.ts',
    find: 'row.eventTag && textOf(row.eventTag)',
    replace: 'undefined',
    foundBy: byCrashes
  },
  {
    name: 'two-tabs-record-one-event',
    breaks: 'a change has two lines',
    file: 'store/peer/service/settle-events.ts',
    find: 'if ((await storage.read(keys)).includes(undefined)) return false',
    replace: '',
    foundBy: byCrashes
  },
  {
    name: 'chain-builds-on-a-dying-record',
    breaks: 'the lines of a long text end early',
    file: 'groups/history/splices.ts',
    find: 'expiresAt >= leastMs &&',
    replace: 'leastMs > 0 &&',
    foundBy: byErasing
  }
]

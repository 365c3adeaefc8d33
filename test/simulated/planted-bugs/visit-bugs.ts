/** Bugs of full replication that the runs of short visits find, each by the check that it names. */
import { friendsBugs } from './friends-bugs.ts'
import { lineOf, type PlantedBug } from './planted-bug.ts'

const bugs: readonly PlantedBug[] = [
  {
    name: 'visits-overflow-the-context',
    breaks: 'a friend who has missed 65 visits brings a replaced or deleted value back',
    file: 'dynamo/core/versions/long-contexts.ts',
    find: '[markerDot, ...current], longContextActorsMax)',
    replace: '[markerDot, ...current], contextActorsMax)',
    check: 'UNDELETED'
  },
  {
    name: 'visit-calls-its-own-disk-sent',
    breaks: 'sent() resolves before the always-on copy has the write',
    file: 'store/sync/local/group-holders.ts',
    find: 'return areOnServer()',
    replace: 'return true',
    check: 'UNSENT'
  },
  {
    name: 'next-visit-calls-all-shared',
    breaks: 'the edits of a visit alone are called shared in the next one',
    ...lineOf(friendsBugs, 'reload-forgets-unshared-writes'),
    check: 'UNSENT'
  },
  {
    name: 'visit-forgets-the-last-copy',
    breaks: 'forget() succeeds although no member has taken the copies',
    file: 'store/sync/local/group-holders.ts',
    find: 'hinted : index.keys',
    replace: 'hinted : 0 * index.keys',
    check: 'VANISHED'
  },
  {
    name: 'next-visit-calls-a-part-whole',
    breaks: 'a reload forgets that the first download is unfinished',
    file: 'dynamo/protocol/serverless/first-sync.ts',
    find: 'awaitedRow.decode(rows?.awaited)',
    replace: 'undefined',
    check: 'HOLE'
  },
  {
    name: 'next-visit-has-never-synced',
    breaks: 'a reload forgets the time of the last sync',
    file: 'dynamo/protocol/serverless/first-sync.ts',
    find: 'synced?.atMs ?? 0',
    replace: '0',
    check: 'BACKWARDS'
  }
]

export const visitBugs: readonly PlantedBug[] = bugs.map(bug => ({ ...bug, visits: true }))

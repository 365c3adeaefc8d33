/** Bugs of rings without servers. */
import type { PlantedBug } from './planted-bug.ts'

const friends = 'simulated/dynamo/friends/friends.test.ts'
const defaults = 'simulated/dynamo/friends/defaults.test.ts'
const holders = 'simulated/dynamo/friends/holders.test.ts'
const firstSync = 'simulated/dynamo/friends/first-sync.test.ts'

export const friendsBugs: readonly PlantedBug[] = [
  {
    name: 'friends-do-not-catch-up',
    breaks: 'friends who meet for a few seconds exchange nothing',
    file: 'dynamo/protocol/roles/member-peer.ts',
    find: 'isFullReplica(this) || this.lineage.isLacking',
    replace: 'this.lineage.isLacking',
    foundBy: friends
  },
  {
    name: 'reload-forgets-unshared-writes',
    breaks: 'after a reload, an edit that nobody else has is called shared',
    file: 'dynamo/protocol/serverless/unshared-writes.ts',
    find: 'this.missed = Number(wasDirty)',
    replace: 'this.missed = 0',
    foundBy: 'simulated/dynamo/friends/full-replication.test.ts'
  },
  {
    name: 'forget-drops-before-it-decides',
    breaks: 'a refused forget() has emptied lists',
    file: 'store/sync/local/group-holders.ts',
    find: 'keepsCopies = true',
    replace: 'keepsCopies = false',
    foundBy: holders
  },
  {
    name: 'early-read-calls-a-part-whole',
    breaks: 'a reloaded page calls an unfinished first download whole until its peer runs',
    file: 'store/peer/tabs/early-reads.ts',
    find: ' && unfinishedSync === undefined',
    replace: '',
    foundBy: firstSync
  },
  {
    name: 'write-travels-without-its-history',
    breaks: 'a member that got only the last write brings an old value back',
    file: 'dynamo/protocol/replica/replica-operation.ts',
    find: 'withLongContext(delta, merged),',
    replace: 'delta,',
    foundBy: 'simulated/dynamo/friends/many-visits.test.ts'
  },
  {
    name: 'returned-tombstone-ages-again',
    breaks: 'friends who meet in pairs pass tombstones around for ever',
    file: 'dynamo/protocol/anti-entropy/tombstone-reaper.ts',
    find: 'return stored?.[0] !== undefined',
    replace: 'return false',
    foundBy: 'simulated/dynamo/friends/upkeep.test.ts'
  },
  {
    name: 'browser-trusts-its-own-date',
    breaks: 'a wrong date deletes the expiring values of a group',
    file: 'dynamo/protocol/membership/server-clocks.ts',
    find: 'if (servers.length > 0 || !this.#isBrowserOfGroup) return servers',
    replace: 'if (servers.length >= 0) return servers',
    foundBy: 'simulated/dynamo/friends/wrong-dates.test.ts'
  },
  {
    name: 'orphan-passes-for-received',
    breaks: 'an owner that never received a partition vouches for it to the next',
    file: 'dynamo/protocol/serverless/lineage.ts',
    find: 'partition => unreceived.has(partition) || ',
    replace: 'partition => ',
    foundBy: defaults
  },
  {
    name: 'last-copy-is-dropped',
    breaks: 'a reader believes the empty owners, and drops its cached copy',
    file: 'store/sync/requests/reads.ts',
    find: 'return this.#restore?.(key, cached) ?? cached',
    replace: 'return hinted',
    foundBy: defaults
  }
]

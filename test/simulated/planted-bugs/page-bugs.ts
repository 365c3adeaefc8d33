/** The planted bugs of the pages in which puts travel, and of the puts that need no read. */
import type { PlantedBug } from './planted-bug.ts'

const foundBy = 'simulated/dynamo/requests/pages.test.ts'
const byNewEntries = 'simulated/store/collections/new-entries.test.ts'

export const pageBugs: readonly PlantedBug[] = [
  {
    name: 'page-has-the-grant-of-one-key',
    breaks: "a client writes anybody's key beside one of its own",
    file: 'dynamo/protocol/requests/replica-server.ts',
    find: 'grants !== undefined && !mayPut(grants, put)',
    replace: 'grants?.length === 0 && !mayPut(grants, put)',
    foundBy
  },
  {
    name: 'page-counts-by-its-first-copy',
    breaks: 'an owner counts for a write that it has refused',
    file: 'dynamo/protocol/requests/put-coordinator.ts',
    find: "statuses.find(status => status !== 'ok')",
    replace: "statuses.slice(0, 1).find(status => status !== 'ok')",
    foundBy
  },
  {
    name: 'refused-copy-fails-its-page',
    breaks: 'one bad key costs the others their quorum',
    file: 'dynamo/protocol/requests/put-coordinator.ts',
    find: "if (statuses[index] === 'ok')",
    replace: 'if (statuses[index] === undefined)',
    foundBy
  },
  {
    name: 'page-is-acknowledged-at-its-first-copy',
    breaks: 'an owner acknowledges writes before they are durable',
    file: 'dynamo/protocol/requests/replica-server.ts',
    find: 'answer(index, status)',
    replace: 'copies.forEach((_, at) => answer(at, status))'
  },
  {
    name: 'put-overtakes-its-page',
    breaks: "a caller's second put of a key is dated before its first",
    file: 'dynamo/protocol/requests/put-request.ts',
    find: ' || earlier.#puts.length > 1',
    replace: '',
    foundBy
  },
  {
    name: 'older-server-gets-pages',
    breaks: 'a server of the release before gets only the first put of a page',
    file: 'dynamo/protocol/wire/pages.ts',
    find: 'versions.with(peer) >= 8',
    replace: 'versions.with(peer) >= 7',
    foundBy
  },
  {
    name: 'condition-is-not-checked',
    breaks: 'a put that is refused has been stored all the same',
    file: 'dynamo/protocol/replica/replica-operation.ts',
    find: '!copy.siblings.every(isSeen)',
    replace: 'copy.siblings.some(isSeen)',
    foundBy: byNewEntries
  },
  {
    name: 'stale-coordinator-stands-for-a-read',
    breaks: 'a put stays beside an acknowledged value that it should replace',
    file: 'dynamo/protocol/requests/put-coordinator.ts',
    find: ' && !put.isDoubted',
    replace: '',
    foundBy: byNewEntries
  },
  {
    name: 'guess-passes-a-check',
    breaks: 'a user who may only add entries overwrites one',
    file: 'store/peer/collections/entry-write.ts',
    find: 'round.isGuess && format.check',
    replace: 'round.isGuess && format.sealed',
    foundBy: byNewEntries
  },
  {
    name: 'refused-guess-is-not-superseded',
    breaks: 'a put counts twice after a coordinator was silent',
    file: 'store/sync/requests/update.ts',
    find: 'requests: () => [storedRequest(firstId, value)]',
    replace: 'requests: () => []',
    foundBy: byNewEntries
  }
]

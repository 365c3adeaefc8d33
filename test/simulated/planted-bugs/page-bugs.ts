/** The planted bugs of the pages in which puts travel. */
import type { PlantedBug } from './planted-bug.ts'

const foundBy = 'simulated/dynamo/requests/pages.test.ts'

export const pageBugs: readonly PlantedBug[] = [
  {
    name: 'page-has-the-grant-of-one-key',
    breaks: "a client writes anybody's key beside one of its own",
    file: 'dynamo/protocol/requests/replica-server.ts',
    find: 'grants !== undefined && !mayPut(grants, put)',
    replace: 'false',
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
    find: 'this.#store(from, page, copy, status => answer(index, status))',
    replace:
      'this.#store(from, page, copy, status => copies.forEach((_, at) => answer(at, status)))'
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
  }
]

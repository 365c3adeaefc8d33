/**
 * Errors of the command line name its own flags and commands, not the options and calls of the
 * library.
 */
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { lockedError } from '../../../src/adapters/rows/lifecycle.ts'
import { failureJson, failureText } from '../../../src/cli/shell/outcome/failure.ts'
import { isStoreError, StoreError } from '../../../src/dynamo/core/errors.ts'
import type { PeerId, RequestId } from '../../../src/dynamo/core/identifiers.ts'
import type { GetOutcome, PutOutcome } from '../../../src/dynamo/protocol/machine/effect.ts'
import type { GetResult } from '../../../src/store/api/requests.ts'
import { foreignError } from '../../../src/store/backup/refusals.ts'
import { aborted } from '../../../src/store/engine/driver/calls.ts'
import { getError, putError, rangeError } from '../../../src/store/sync/requests/results.ts'
import { createPeer, type Peer } from '../../../src/entry/nodejs.ts'
import { newFolder } from '../../setup/folders.ts'
import { runCommand } from '../../setup/processes/test-terminal.ts'

/** Matches JavaScript names and other advice that applies only to the library. */
const ofPrograms =
  /\b[a-z]+[A-Z]\w*|\bdetails\.|\boptions?\b|\b(open|force): true|\bsmaller [rw]\b|\bcreatePeer|`(secret|leave)`/

function expectCommandWords(text: string, mentioned: readonly string[]): void {
  for (const part of mentioned) expect(text).toContain(part)
  expect(text.replaceAll(/12D3Koo\w+/g, 'PEER')).not.toMatch(ofPrograms)
}

let root: string
let peer: Peer
beforeAll(async () => {
  root = newFolder('words')
  peer = await createPeer({ cluster: 'shop', storage: 'memory', listen: [] })
})
afterAll(async () => {
  await peer.stop()
  await rm(root, { recursive: true, force: true })
})

const start = ['start', '--port', '0', '--ws-port', '0']

const badStarts: [words: string[], ...mentioned: string[]][] = [
  [['--cluster', 'a'.repeat(65)], '--cluster must'],
  [['--cluster', 'shop', '--partitions', '100'], '--partitions must'],
  [['--cluster', 'shop', '--replicas', '2', '--r', '3', '--w', '4'], '--r must', '--w must'],
  [['--cluster', 'shop', '--zone', 'z'.repeat(65)], '--zone must'],
  [['--cluster', 'shop', '--join', 'nowhere', '--open'], '--join has no usable address'],
  [['--cluster', 'shop', '--host', '0.0.0.0'], '--secret-file', '--open', 'npx dynamesh secret'],
  [['--cluster', 'shop', '--join', '/dns4/edge.example/tcp/443/wss'], '--secret-file', '--open']
]

describe('a start that fails', () => {
  test.each(badStarts)('%j names the flags', async (words, ...mentioned) => {
    const { code, stderr } = await runCommand([...start, ...words, '--data', join(root, 'data')], {
      folder: root
    })
    expect(code).not.toBe(0)
    expectCommandWords(stderr, mentioned)
  })
})

const [peerId, request] = ['12D3KooWsomebody' as PeerId, '0'.repeat(32) as RequestId]
const got = { r: 2, n: 3, replied: [peerId] } as unknown as GetOutcome
const partial = {
  values: [new Uint8Array([1])],
  context: new Uint8Array([2])
} as unknown as GetResult
const put = { acknowledged: [], w: 2, n: 3, request, dot: undefined } as unknown as PutOutcome
const reads = (status: string): StoreError =>
  getError({ ...got, status } as GetOutcome, partial, true)
const writes = (status: string, mayHaveHappened = false): StoreError =>
  putError({ ...put, status, mayHaveHappened } as PutOutcome)

async function failed(call: () => unknown): Promise<StoreError> {
  try {
    await call()
  } catch (error) {
    if (isStoreError(error)) return error
    throw error
  }
  throw new Error('it did not fail')
}

type Failure = [what: string, make: () => StoreError | Promise<StoreError>, ...mentioned: string[]]
const failures: Failure[] = [
  ['get short of replies', () => reads('quorum'), 'smaller --r'],
  [
    'get of values that did not come in time',
    () => reads('unfinished'),
    'longer --timeout',
    '--context'
  ],
  ['get of too many values', () => reads('too-large'), '--json', '--context'],
  ['get of busy peers', () => reads('overloaded')],
  [
    'get of what is not known',
    () => getError({ ...got, status: 'quorum' }, partial, false),
    '--add-sibling'
  ],
  ['range', () => rangeError([], 2, 3, true), 'smaller --r'],
  ['put short of acknowledgements', () => writes('quorum'), 'smaller --w'],
  ['put that may have happened', () => writes('quorum', true), '--request-id'],
  ...(['overloaded', 'full', 'failed', 'hints-full', 'max-keys', 'not-owner'] as const).map(
    status => [`put: ${status}`, () => writes(status)] satisfies Failure
  ),
  [
    'put beside too many siblings',
    () => writes('too-many-siblings'),
    'dynamesh get KEY --all',
    '--resolve'
  ],
  ['put that was interrupted', () => aborted(request, AbortSignal.abort()), '--request-id'],
  [
    'delete without a context',
    () =>
      failed(async () => peer.put('kept', null, 'v').then(() => peer.delete('kept', undefined))),
    'Try again when'
  ],
  ['get with too large an R', () => failed(() => peer.get('k', { r: 9 })), '--r must'],
  [
    'put with a bad request id',
    () => failed(() => peer.put('k', null, 'v', { requestId: 'x' })),
    '--request-id must'
  ],
  [
    'get that waits too long',
    () => failed(() => peer.get('k', { timeoutMs: 1e9 })),
    '--timeout must'
  ],
  ['evict of nobody', () => failed(() => peer.evict('nobody-at-all')), 'dynamesh members'],
  ['evict of itself', () => failed(() => peer.evict(peer.peerId)), 'dynamesh leave'],
  ['plan of nothing', () => failed(() => peer.planChange({}))]
]

describe('a request that fails', () => {
  test.each(failures)('%s', async (_what, make, ...mentioned) => {
    const error = await make()
    expectCommandWords(failureText('dynamesh get', error, false), mentioned)
    const { message } = (
      failureJson('dynamesh get', error) as { readonly error: { readonly message: string } }
    ).error
    expectCommandWords(message, [])
  })
})

test('an unfinished repair advises no flag that the command lacks', () => {
  const text = failureText(
    'dynamesh repair',
    new StoreError('ERR_READ_QUORUM', 'Unfinished.', { details: { unfinished: 3 } }),
    false
  )
  expect(text).toBe('dynamesh repair: Unfinished. [ERR_READ_QUORUM]')
})

test('only a folder that is in use advises stopping its peer, and a refused backup does not', () => {
  const textOf = (error: StoreError) => failureText('dynamesh start', error, false)
  expect(textOf(lockedError('data', 'it is open'))).toContain('stop the peer that runs')
  expect(textOf(foreignError('s3://shop'))).not.toContain('stop the peer that runs')
})

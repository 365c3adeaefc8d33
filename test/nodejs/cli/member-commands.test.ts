/**
 * The commands about members, over a real control socket, with a store of one process behind it.
 */
import { rm } from 'node:fs/promises'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { controlServer, type ControlServer } from '../../../src/platforms/nodejs/control/server.ts'
import { StoreError } from '../../../src/dynamo/core/errors.ts'
import { newFolder } from '../../setup/folders.ts'
import { SmallStore } from './small-store.ts'
import {
  runCommand,
  type ProgramResult,
  type TestTerminalOptions
} from '../../setup/processes/test-terminal.ts'

let folder: string
let server: ControlServer
let store: SmallStore

beforeAll(() => {
  folder = newFolder('members')
})
beforeEach(async () => {
  store = new SmallStore()
  server = await controlServer(store.peer, folder)
  return () => server.close(async () => {})
})
afterAll(() => rm(folder, { recursive: true, force: true }))

const run = (words: readonly string[], options: TestTerminalOptions = {}): Promise<ProgramResult> =>
  runCommand([...words, '--data', folder], { folder, ...options })
const self = '12D3KooWSmallStoreWriterPeerId000000000000000000000001'

describe('plan', () => {
  test.each<[words: string[], change: object]>([
    [['join'], { join: [{ durable: true }] }],
    [
      ['join', '2', '--weight', '1', '--not-durable'],
      { join: Array.from({ length: 2 }, () => ({ durable: false, weight: 1 })) }
    ],
    [
      ['join', '3', '--zone', 'a', '--zone', 'b'],
      { join: ['a', 'b', 'a'].map(zone => ({ durable: true, zone })) }
    ],
    [['update', '--weight', '8'], { update: [{ peer: self, weight: 8 }] }],
    [['update', 'one', '--zone', 'a'], { update: [{ peer: 'one', zone: 'a' }] }],
    [['leave'], { leave: [self] }],
    [['leave', 'one', 'two'], { leave: ['one', 'two'] }],
    [['evict', 'old', 'join'], { evict: ['old'], join: [{ durable: true }] }],
    [['evict', 'a', 'leave', 'b', 'evict', 'c'], { evict: ['a', 'c'], leave: ['b'] }]
  ])('%j requests the matching plan', async (words, change) => {
    expect((await run(['plan', ...words])).code).toBe(0)
    expect(store.lastOptions).toEqual([{ join: [], leave: [], evict: [], update: [], ...change }])
  })

  test('prints what moves, the minimum, and the ring before and after, in 80 columns', async () => {
    const { text, stderr } = await run(['plan', 'join', '2', 'evict', 'old'])
    expect(stderr).toBe('')
    expect(text).toBe(`join      2 new peers
evict     old
moves     11 copies of partitions: about 1234 keys, about 4.8 MiB
at least  10 would move in any ring (this is 1.10 times that)
quorums   most owners change at once in 2 partitions
warning   It gets worse.

                                                   NOW     THEN
members that store data                              1        2
owners, least and mean                         1, 1.00  1, 1.00
durable owners, least and mean                 1, 1.00  1, 1.00
partitions with too many owners in one zone          0        0
highest load per weight, relative to the mean    1.000    1.000
`)
    for (const line of text.split('\n')) expect(line.length).toBeLessThanOrEqual(80)
  })

  test('has every move as JSON', async () => {
    const { text } = await run(['plan', 'join', '--json'])
    expect(JSON.parse(text)).toMatchObject({
      copies: 11,
      copiesMin: 10,
      moves: [{ partition: 3, to: [self], from: [] }],
      joining: ['newcomer-1']
    })
  })

  test.each(['ERR_MEMBER_UNKNOWN', 'ERR_MEMBER_AMBIGUOUS', 'ERR_OPTIONS'] as const)(
    'refused with %s exits with 64',
    async code => {
      store.fail = new StoreError(code, 'No.')
      const { code: exit, stderr, stdout } = await run(['plan', 'leave', 'whom'])
      expect({ exit, stdout: stdout.length }).toEqual({ exit: 64, stdout: 0 })
      expect(stderr).toContain(`[${code}]`)
    }
  )
})

describe('evict', () => {
  test('prints the evicted peer, what moves, and how to watch it', async () => {
    const { code, text, stderr } = await run(['evict', 'old-peer'])
    expect(code).toBe(0)
    expect(store.lastOptions).toMatchObject([
      { evict: ['old-peer'] },
      { peer: 'old-peer', force: false }
    ])
    expect(text).toBe(
      `evicted  old-peer\nmoves    11 copies of partitions: about 1234 keys, about 4.8 MiB\nwatch    dynamesh status --watch --data ${folder}\n`
    )
    expect(stderr).toBe('warning: It gets worse.\n')
  })

  test('of the last owner of a partition changes nothing without --yes', async () => {
    store.planned = { orphans: 2 }
    const { code, stderr } = await run(['evict', 'old-peer'])
    expect(code).toBe(64)
    expect(stderr).toContain('last owner of 2 partitions')
    expect(store.lastOptions).toEqual([{ evict: ['old-peer'] }])
    expect((await run(['evict', 'old-peer', '--yes'])).text).toMatch(/^evicted/)
  })

  test('passes --force to the peer, and prints what moves as JSON', async () => {
    const { text } = await run(['evict', 'old-peer', '--force', '--json'])
    expect(store.lastOptions.at(-1)).toMatchObject({ force: true })
    expect(JSON.parse(text)).toEqual({
      peerId: 'old-peer',
      changed: true,
      copies: 11,
      size: { keys: 1234, bytes: 5_000_000, keysAreExact: false },
      warnings: ['It gets worse.']
    })
  })

  test.each([
    'ERR_MEMBER_UNKNOWN',
    'ERR_MEMBER_AMBIGUOUS',
    'ERR_MEMBER_SELF',
    'ERR_MEMBER_REACHABLE'
  ] as const)('refused with %s exits with 64 and prints nothing else', async code => {
    store.fail = new StoreError(code, 'No.')
    const { code: exit, stderr, stdout } = await run(['evict', 'whom'])
    expect({ exit, stdout: stdout.length }).toEqual({ exit: 64, stdout: 0 })
    expect(stderr).toContain(`[${code}]`)
  })
})

test('revoke may name a member, because the operator has chosen the id', async () => {
  expect((await run(['revoke', 'old-peer'])).code).toBe(0)
  expect(store.lastOptions).toMatchObject([{ peer: 'old-peer', onlyClient: false }])
})

describe('leave', () => {
  test('warns, waits until the peer has left, and says what it handed off', async () => {
    const { code, text, stderr } = await run(['leave'])
    expect(code).toBe(0)
    expect(text).toBe(
      `left  ${self}\ngave  nothing\nkept  3 keys in its folder, which nobody took\n`
    )
    expect(stderr).toContain('warning: It gets worse.')
    expect(stderr).toContain('leaving; 11 copies of partitions')
  })

  test('of the last server beside tabs changes nothing without --yes', async () => {
    const { after } = store.peer.planChange({})
    store.planned = { after: { ...after, durableOwners: { least: 0, mean: 0 } } }
    const { code, text, stderr } = await run(['leave'])
    expect({ code, text }).toEqual({ code: 64, text: '' })
    expect(stderr).toContain('This is the last server')
    expect((await run(['leave', '--yes'])).text).toMatch(/^left/)
  })

  test('names the servers that hold it up, and no tab', async () => {
    const [own] = store.peer.members()
    if (own === undefined) return
    const away = { ...own, self: false, reachability: 'suspect' } as const
    store.others = [
      { ...away, peerId: 'a-server-that-is-away' },
      { ...away, peerId: 'a-server-never-met', reachability: 'unknown' },
      { ...away, peerId: 'a-tab-that-was-closed', durable: false }
    ]
    const { stderr } = await run(['leave'])
    for (const server of ['a-server-that-is-away', 'a-server-never-met'])
      expect(stderr).toContain(`dynamesh evict ${server}`)
    expect(stderr).not.toContain('closed')
  })

  test('as JSON is one object per line: leaving, left', async () => {
    const { text } = await run(['leave', '--json'])
    const events = text
      .trim()
      .split('\n')
      .map(line => (JSON.parse(line) as { event: string }).event)
    expect(events.at(0)).toBe('leaving')
    expect(events.at(-1)).toBe('left')
  })

  test('that is interrupted says that the peer goes on leaving, and exits with 130', async () => {
    store.hold = true
    const interrupt = new AbortController()
    const running = run(['leave'], { interrupted: interrupt.signal })
    await store.held
    interrupt.abort('SIGINT')
    const { code, stderr, text } = await running
    expect({ code, text }).toEqual({ code: 130, text: '' })
    expect(stderr).toContain('the peer goes on leaving')
  })
})

describe('status', () => {
  test('prints what moves and what the ring cannot do', async () => {
    const { text } = await run(['status'])
    expect(text).toMatch(/^moves +nothing moves$/m)
    expect(text).toMatch(/^warning +Only 1 peer\.$/m)
  })

  test('counts the members to which it has no link', async () => {
    expect((await run(['status'])).text).not.toContain('no link to')
    const ways = ['none', 'on-demand'] as const
    store.links = ways.map(way => ({ peer: `${self}${way}`, way, obstacle: undefined }))
    expect((await run(['status'])).text).toMatch(/^no link to +1 member$/m)
  })

  test('--watch ends when nothing moves', async () => {
    expect(await run(['status', '--watch'])).toMatchObject({ code: 0, text: 'up; nothing moves\n' })
    const { text } = await run(['status', '--watch', '--json'])
    expect(JSON.parse(text)).toMatchObject({ state: 'up', moves: { give: { partitions: 0 } } })
  })

  test('--watch follows a change until it is done, with a bar on a terminal', async () => {
    const done = [0, 30, 60, 100].values()
    let last = 0
    store.moves = () => {
      last = done.next().value ?? last
      return {
        give: { partitions: 100, partitionsDone: last, bytes: 2048, bytesDone: last * 20 },
        take: store.noMoves.take
      }
    }
    const { code, text, stderr } = await run(['status', '--watch'], { isTerminal: true })
    expect({ code, text }).toEqual({
      code: 0,
      text: 'up; giving 100 of 100 partitions, 2.0 KiB of 2.0 KiB\n'
    })
    expect(stderr).toContain('\r[.'.padEnd(26, '.'))
    expect(stderr).toContain(']  30 %  giving 30 of 100 partitions, 600 bytes of 2.0 KiB')
    expect(stderr).toContain('] 100 %')
    expect(stderr.endsWith('\r')).toBe(true)
    expect((await run(['status'])).text).toMatch(/^moves +nothing moves$/m)
  })
})

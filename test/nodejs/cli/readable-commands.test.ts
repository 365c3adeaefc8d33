/**
 * `get`, `list` and `watch` show data that people can read, from a real peer behind a real control
 * socket.
 */
import { describe, expect, onTestFinished, test } from 'vitest'
import { controlServer } from '../../../src/platforms/nodejs/control/server.ts'
import { ringTools } from '../../../src/platforms/nodejs/control/ring-tools.ts'
import { runProgram } from '../../../src/cli/program.ts'
import type { Terminal } from '../../../src/cli/shell/terminal/terminal.ts'
import { valueBytesMax } from '../../../src/dynamo/core/limits.ts'
import { counter, encrypted, record, text, type Peer } from '../../../src/entry/nodejs.ts'
import { addressOf, startPeer, temporaryFolder } from '../../setup/peers.ts'
import {
  runCommand,
  type ProgramResult,
  type TestTerminalOptions
} from '../../setup/processes/test-terminal.ts'
import { until } from '../../setup/until.ts'

const task = { of: record({ title: text(), likes: counter() }) }
const milk = '["todos","milk"]'
const hostile = 'a\u001B]0;title\u0007\u009B2J\u202E\r\nb'
const unsafe = /(?!\n)[\p{Cc}\p{Cf}]/u

interface Running {
  readonly peer: Peer
  readonly folder: string
  run(words: readonly string[], options?: TestTerminalOptions): Promise<ProgramResult>
}

async function running(): Promise<Running> {
  const [peer, folder] = [await startPeer(), await temporaryFolder()]
  const server = await controlServer(Object.assign(peer, ringTools(peer)), folder)
  onTestFinished(() => server.close(() => peer.stop()))
  await peer.collection('todos', task).put('milk', { title: 'Milk', likes: 2 })
  return {
    peer,
    folder,
    run: (words, options) => runCommand([...words, '--data', folder], options)
  }
}

describe('get', () => {
  test('shows an entry as JSON on a terminal and with --readable, and gives all others the stored bytes', async () => {
    const { peer, run } = await running()
    const [stored] = (await peer.get(['todos', 'milk'])).texts
    const shown = '{\n  "likes": 2,\n  "title": "Milk"\n}\n'
    expect((await run(['get', milk], { isTerminal: true })).text).toBe(shown)
    expect((await run(['get', milk, '--readable'])).text).toBe(shown)
    expect((await run(['get', milk])).text).toBe(stored)
    expect((await run(['get', milk, '--raw'], { isTerminal: true })).text).toBe(stored)
    expect(
      JSON.parse((await run(['get', milk, '--json'], { isTerminal: true })).text)
    ).toMatchObject({ siblings: [{ text: stored }] })
    expect((await run(['get', milk, '--readable', '--json'])).code).toBe(64)
  })

  test('merges the siblings of an entry for a person, and still lists them for a pipe', async () => {
    const [{ peer, run }, other] = [await running(), await startPeer({ listen: [] })]
    await other.collection('todos', task).put('milk', { title: 'Milk', likes: 5 })
    await peer.put(['todos', 'milk'], null, (await other.get(['todos', 'milk'])).values[0] ?? '')
    const shown = await run(['get', milk], { isTerminal: true })
    expect([shown.code, JSON.parse(shown.text), shown.stderr]).toEqual([
      0,
      { title: 'Milk', likes: 7 },
      expect.stringContaining('merged')
    ])
    expect((await run(['get', milk, '--all'], { isTerminal: true })).text).toContain('{"likes":5,')
    expect(await run(['get', milk])).toMatchObject({ code: 2, text: '' })
    await peer.put(['todos', 'milk'], null, 'something else')
    expect(await run(['get', milk, '--readable'])).toMatchObject({ code: 2, text: '' })
  })
})

describe('list', () => {
  test('prints each kind of value, on this machine and over the network', async () => {
    const { peer, run } = await running()
    await peer.put(['todos', 'bytes'], null, Uint8Array.of(255, 0))
    await peer
      .collection('todos', {
        of: encrypted(text(), [{ id: 'k1', key: new Uint8Array(32).fill(1) }])
      })
      .put('sealed', 'x')
    for (const _twice of [1, 2]) await peer.put(['todos', 'two'], null, 'tea')
    const lines = [
      'bytes  (2 bytes, not text)',
      'milk  {"likes":2,"title":"Milk"}',
      'sealed  (encrypted with the key k1)',
      'two  (sibling 1 of 2) tea',
      'two  (sibling 2 of 2) tea',
      ''
    ].join('\n')
    expect(await run(['list', 'todos'])).toMatchObject({ code: 0, text: lines, stderr: '' })
    expect((await run(['list', '["todos",""]'])).text).toBe(lines)
    expect(
      (
        await runCommand([
          'list',
          'todos',
          '--cluster',
          'test',
          '--join',
          addressOf(peer),
          '--timeout',
          '30s'
        ])
      ).text
    ).toBe(lines)
    expect(
      JSON.parse((await run(['list', 'todos', '--json', '--from', 'milk', '--limit', '1'])).text)
    ).toEqual({
      item: 'milk',
      values: [{ kind: 'entry', value: { title: 'Milk', likes: 2 } }],
      context: expect.any(String)
    })
  })

  test('prints a long list whole and in order, with the largest value in it', async () => {
    const { peer, run } = await running()
    const items = Array.from({ length: 150 }, (_, index) => String(100 + index))
    await Promise.all(
      items.map(item =>
        peer.put(['long', item], null, 'x'.repeat(item === '170' ? valueBytesMax : 1))
      )
    )
    const names = async (...flags: readonly string[]): Promise<unknown> =>
      (await run(['list', 'long', ...flags])).text.match(/^\d+/gm)
    expect(await names()).toEqual(items)
    expect(await names('--reverse', '--to', '240', '--limit', '70')).toEqual(
      items.slice(70, 140).toReversed()
    )
  })

  test('says what is wrong', async () => {
    const { run } = await running()
    expect(await run(['list', 'nothing'])).toMatchObject({ code: 0, text: '' })
    expect(await run(['list', milk])).toMatchObject({
      code: 64,
      stderr: expect.stringContaining('without an item')
    })
    for (const command of ['list', 'watch'])
      expect(await run([command, ''])).toMatchObject({
        code: 64,
        stderr: expect.stringContaining('ERR_KEY_EMPTY')
      })
    expect(await run(['list', 'todos', '--r', '9'])).toMatchObject({
      code: 64,
      stderr: expect.stringContaining('ERR_QUORUM_RANGE')
    })
  })
})

test('stored text can neither control the terminal nor begin a line', async () => {
  const { peer, run } = await running()
  await peer.collection('bad', task).put(hostile, { title: hostile, likes: 0 })
  await peer.put(['bad', 'text'], null, hostile)
  for (const words of [['list'], ['list', '--json'], ['watch', '--once']]) {
    const printed = (await run([...words, 'bad'], { isTerminal: true })).text
    expect([unsafe.test(printed), printed.trim().split('\n').length]).toEqual([false, 2])
  }
  const shown = (await run(['get', JSON.stringify(['bad', hostile])], { isTerminal: true })).text
  expect([unsafe.test(shown), JSON.parse(shown)]).toEqual([false, { title: hostile }])
})

describe('watch', () => {
  function watching(
    folder: string,
    interrupted: AbortSignal
  ): { readonly lines: readonly string[]; readonly ended: Promise<number> } {
    const lines: string[] = []
    const take = (line: string): void => void lines.push(line)
    const terminal = {
      folder,
      environment: {},
      interrupted,
      print: async (line: string) => take(line),
      note: take,
      tellParent: () => {}
    }
    return {
      lines,
      ended: runProgram(['watch', 'todos', '--data', folder], terminal as unknown as Terminal)
    }
  }

  test('prints the list and each change, until Ctrl-C', async () => {
    const [{ peer, folder }, ctrlC] = [await running(), new AbortController()]
    const { lines, ended } = watching(folder, ctrlC.signal)
    await until(() => lines.includes('(up to date)'))
    await peer.collection('todos', task).put('tea', { title: 'Tea', likes: 1 })
    await until(() => lines.some(line => line.includes('tea')))
    await peer.collection('todos', task).delete('milk')
    await until(() => lines.includes('- milk'))
    ctrlC.abort('SIGINT')
    expect(await ended).toBe(130)
    expect([...new Set(lines)]).toEqual([
      '+ milk  {"likes":2,"title":"Milk"}',
      '(up to date)',
      '+ tea  {"likes":1,"title":"Tea"}',
      '- milk'
    ])
  })

  test('fails when the peer stops', async () => {
    const { peer, folder } = await running()
    const { lines, ended } = watching(folder, new AbortController().signal)
    await until(() => lines.includes('(up to date)'))
    await peer.stop()
    expect([await ended, lines.at(-1)]).toEqual([69, expect.stringContaining('ERR_CLOSED')])
  })

  test('goes on from a cursor of its JSON', async () => {
    const { peer, run } = await running()
    const pagesOf = async (
      ...flags: readonly string[]
    ): Promise<readonly { cursor: string; changes: readonly unknown[] }[]> =>
      (await run(['watch', 'todos', '--json', '--once', ...flags])).text
        .trim()
        .split('\n')
        .map(line => JSON.parse(line) as never)
    const cursor = (await pagesOf()).at(-1)?.cursor ?? ''
    await peer.put(['todos', 'later'], null, 'x')
    expect((await pagesOf('--cursor', cursor)).flatMap(({ changes }) => changes)).toMatchObject([
      { item: 'later' }
    ])
  })
})

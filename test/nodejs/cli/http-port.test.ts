/** `dynamesh start --http-port` as a real process, with the examples of its guide. */
import { spawn, spawnSync } from 'node:child_process'
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { createSecret } from '../../../src/platforms/secret.ts'
import { newFolder } from '../../setup/folders.ts'
import { resultOf, RunningPeer } from '../../setup/processes/program-process.ts'
import { readText } from '../../setup/project.ts'
import { readmeBlocks } from '../../setup/readme-blocks.ts'
import { runCommand } from '../../setup/processes/test-terminal.ts'

const folder = newFolder('http')
const [token, olderToken] = [createSecret(), createSecret()]
/** A block of the manual, or else the file of that name beside this test. */
const blockOf = (file: string): string =>
  readmeBlocks().find(block => block.file === file)?.text ?? readText(`test/nodejs/cli/${file}`)
const has = (program: string): boolean => spawnSync(program, ['--version']).status === 0
let peer: RunningPeer
let url: string

function saved(file: string, text: string | Uint8Array): string {
  writeFileSync(join(folder, file), text)
  return join(folder, file)
}

beforeAll(async () => {
  saved('http.token', `${token}\n`)
  const library = new URL('../../../src/entry/public.ts', import.meta.url).href
  const config = {
    cluster: 'shop',
    httpPort: 0,
    httpTokenFile: saved(
      'server.token',
      `\uFEFF# saved by Notepad\r\n${token}\r\n${olderToken}\r\n`
    ),
    httpCollections: saved(
      'collections.mjs',
      blockOf('shop-collections.js').replace('dynamesh', library)
    )
  }
  peer = new RunningPeer(join(folder, 'data'), [
    '--config',
    saved('config.json', JSON.stringify(config))
  ])
  await peer.ready()
  url = String((await peer.event(({ event }) => event === 'http'))['url'])
}, 90_000)

afterAll(async () => {
  await peer.stop()
  rmSync(folder, { recursive: true })
})

async function runsAsWritten(program: string, file: string): Promise<void> {
  const text = blockOf(file).replace('http://127.0.0.1:4304', url)
  const result = await resultOf(
    spawn(program, [saved(file, text)], { cwd: folder, env: { ...process.env, no_proxy: '*' } })
  )
  expect(result).toMatchObject({ code: 0, stderr: '' })
  expect(result.text.trim().split(/\r?\n/)).toEqual(text.match(/(?<=# prints ).*/g))
}

test.runIf(has('curl'))('the curl example of the guide prints what it says', () =>
  runsAsWritten('sh', 'http-curl.sh')
)

test.runIf(has('curl'))(
  'curl replaces a value by its context, and makes siblings without one',
  () => runsAsWritten('sh', 'http-keys.sh')
)

test.runIf(has('python3'))('a Python client merges siblings, reads pages and follows a feed', () =>
  runsAsWritten('python3', 'http-client.py')
)

test('the port is on loopback, and takes each token of the file and no other', async () => {
  const statusOf = async (authorization: string): Promise<number> =>
    (await fetch(`${url}/keys/none`, { headers: { authorization } })).status
  expect(new URL(url).hostname).toBe('127.0.0.1')
  expect(await Promise.all([`Bearer ${token}`, `bearer ${olderToken}`].map(statusOf))).toEqual([
    404, 404
  ])
  for (const wrong of ['', 'Bearer', token, `Bearer ${token.slice(1)}`, `Basic ${token}`])
    expect(await statusOf(wrong)).toBe(401)
})

test('a start that cannot serve says why before a peer is made, and quotes no token', async () => {
  const withToken = (file: string): readonly string[] => [
    '--http-port',
    '0',
    '--http-token-file',
    file
  ]
  const cases: readonly [words: readonly string[], said: string][] = [
    [['--http-port', '0'], 'needs --http-token-file'],
    [['--http-token-file', 'http.token'], 'needs --http-port'],
    [['--http-port', new URL(url).port, '--http-token-file', 'http.token'], '--http-port'],
    [
      [
        '--http-port',
        '4304',
        '--metrics-port',
        '0',
        '--http-host',
        'shop.example',
        '--http-token-file',
        'http.token'
      ],
      '--http-host'
    ],
    [withToken(token), 'not the token itself'],
    [withToken(saved('empty', '\n')), 'is empty'],
    [withToken(saved('weak', 'password')), 'easy to guess'],
    [withToken(saved('quoted', `"${token}"`)), 'quotes'],
    [withToken(saved('header', `Bearer ${token}`)), 'Line 1'],
    [[...withToken('http.token'), '--secret-file', 'http.token'], "the cluster's secret"],
    [[...withToken('http.token'), '--http-collections', 'nowhere.js'], 'cannot be loaded'],
    [
      [
        ...withToken('http.token'),
        '--http-collections',
        saved('other.mjs', 'export const todos = 1')
      ],
      'export const collections'
    ]
  ]
  for (const [words, said] of cases) {
    const { code, stderr } = await runCommand(
      ['start', '--cluster', 'shop', '--data', 'second', '--port', '0', '--ws-port', '0', ...words],
      { folder }
    )
    expect([code === 0, stderr]).toEqual([false, expect.stringContaining(said)])
    expect(stderr).not.toContain(token)
  }
  expect(existsSync(join(folder, 'second'))).toBe(false)
})

test('a stop ends the open streams cleanly, and no token was printed', async () => {
  const stream = await fetch(`${url}/lists/chat/changes`, {
    headers: { authorization: `Bearer ${token}` }
  })
  const [code, text] = await Promise.all([peer.stop(), stream.text()])
  expect([code, text]).toEqual([0, expect.stringMatching(/^retry: /)])
  expect(JSON.stringify([peer.lines, peer.notes])).not.toContain(token)
})

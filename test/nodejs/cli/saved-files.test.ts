/**
 * Files, variables and paths as people save and type them: each gives the same result as the plain
 * one, or a message with the cause. `odd-secrets.test.ts` has the table of secrets.
 */
import { mkdir, readdir, writeFile } from 'node:fs/promises'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { credentialOptions } from '../../../src/cli/access/secrets.ts'
import { startCommand } from '../../../src/cli/commands/start.ts'
import { parseInvocation } from '../../../src/cli/shell/invocation/arguments.ts'
import { readConfigFile } from '../../../src/cli/start/config-file.ts'
import { namedPath } from '../../../src/cli/shell/terminal/named-file.ts'
import type { Terminal } from '../../../src/cli/shell/terminal/terminal.ts'
import {
  authorityOf,
  createKey,
  createPeer,
  createSecret,
  issueTicket,
  type PeerOptions
} from '../../../src/entry/nodejs.ts'
import { parseTicketText, ticketText } from '../../../src/store/engine/access/ticket-text.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { RunningPeer } from '../../setup/processes/program-process.ts'
import { runCommand } from '../../setup/processes/test-terminal.ts'

const [secret, oldSecret, key] = [createSecret(), createSecret(), createKey()]
const authority = authorityOf(key)
const ticket = issueTicket(key, { cluster: 'shop', peerId: authority, role: 'replica' })

const encodings: Readonly<Record<string, (text: string) => Buffer>> = {
  'UTF-8': text => Buffer.from(text),
  'UTF-8 with a byte order mark and CRLF': text =>
    Buffer.from(`\uFEFF${text.replaceAll('\n', '\r\n')}`),
  'UTF-8 with CR': text => Buffer.from(text.replaceAll('\n', '\r'))
}

/** A terminal in a new folder, which has `content` in a file named `saved`. */
async function terminalWith(
  content: string | Buffer,
  environment: Terminal['environment'] = {},
  notes: string[] = []
): Promise<Terminal> {
  const folder = await temporaryFolder()
  await writeFile(join(folder, 'saved'), content)
  return { folder, environment, note: (text: string) => void notes.push(text) } as Terminal
}

function entry(terminal: Terminal, ...words: string[]): ReturnType<typeof credentialOptions> {
  return credentialOptions(parseInvocation(startCommand, words), terminal)
}

async function secretsOf(content: string | Buffer): Promise<PeerOptions['secret']> {
  return (await entry(await terminalWith(content), '--secret-file', 'saved')).secret
}

const refusalOf = (attempt: Promise<unknown>): Promise<string> =>
  attempt.then(() => 'It was taken.', String)

describe.each(Object.entries(encodings))('a file in %s', (_name, encode) => {
  test('gives the secrets between its comments', async () => {
    expect(await secretsOf(encode(`# für den Laden\n\n  ${secret} \n${oldSecret}\n`))).toEqual([
      secret,
      oldSecret
    ])
  })

  test('gives the key and the ticket', async () => {
    expect(
      (await entry(await terminalWith(encode(`${key}\n`)), '--key-file', 'saved')).authority
    ).toEqual([authority])
    const options = await entry(
      await terminalWith(encode(`${ticket}\n`)),
      '--authority',
      authority,
      '--ticket-file',
      'saved'
    )
    const text = await (options.ticket as () => Promise<string>)()
    expect(ticketText(parseTicketText(text))).toBe(ticket)
  })

  test('gives the configuration, with its comments and last commas', async () => {
    const terminal = await terminalWith(
      encode(
        '// The shop.\n{\n  "zone": "zürich", /* rack 2 */\n  "join": ["https://a.example",],\n}\n'
      )
    )
    const values = await readConfigFile(terminal, 'saved', startCommand.flags)
    expect(Object.fromEntries(values)).toEqual({ zone: 'zürich', join: ['https://a.example'] })
  })
})

describe('a secret file', () => {
  test('is not printed when it is given as the configuration', async () => {
    const { folder } = await terminalWith(`${secret}\n`)
    const { stderr } = await runCommand(['start', '--config', 'saved'], { folder })
    expect(stderr).toContain('ERR_CONFIG')
    expect(stderr).not.toContain(secret.slice(-11))
  })

  test('from Notepad, with comments, starts a peer that lets in only who has the secret', async () => {
    const comment = '# secret of the shop cluster, do not share'
    const { folder } = await terminalWith(`\uFEFF${comment}\r\n${secret}\r\n# ${oldSecret}\r\n`)
    const edge = new RunningPeer(join(folder, 'data'), [
      '--cluster',
      'shop',
      '--secret-file',
      join(folder, 'saved')
    ])
    onTestFinished(async () => void (await edge.stop()))
    const addresses = await edge.addresses()
    const enter = async (tried: string): Promise<void> => {
      const options = {
        cluster: 'shop',
        storage: 'memory',
        weight: 0,
        listen: [],
        timeoutMs: 600_000
      }
      await (await createPeer({ ...options, secret: tried, join: addresses })).stop()
    }
    await enter(secret)
    for (const tried of [`dynamesh-exact:${comment}`, `dynamesh-exact:# ${oldSecret}`, oldSecret])
      await expect(enter(tried)).rejects.toMatchObject({ code: 'ERR_NOT_ADMITTED' })
    const client = ['--cluster', 'shop', '--secret-file', 'saved', '--join', ` ${addresses[0]}\r`]
    for (const way of [client, ['--data', 'data']])
      expect(await runCommand(['top', '--timeout', '30d', ...way], { folder })).toMatchObject({
        code: 0
      })
  })
})

describe('the variable DYNAMESH_KEY', () => {
  test('is ignored when it is empty beside a secret', async () => {
    expect(
      await entry(await terminalWith('', { DYNAMESH_KEY: '', DYNAMESH_SECRET: secret }))
    ).toEqual({ secret: [secret] })
  })

  test.each([
    [{ DYNAMESH_KEY: '' }, 'DYNAMESH_KEY is empty'],
    [
      { DYNAMESH_KEY: key.slice(0, -5) },
      'DYNAMESH_KEY: This is not the key of a cluster: it is cut short'
    ],
    [
      { DYNAMESH_KEY: key, DYNAMESH_SECRET: secret },
      'DYNAMESH_SECRET and the variable DYNAMESH_KEY'
    ]
  ])('is named when it is wrong (%#)', async (environment, told) => {
    expect(await refusalOf(entry(await terminalWith('', environment)))).toContain(told)
  })
})

describe('a path', () => {
  test('that begins with ~ is in the home folder, unless a peer has its data under that very name', async () => {
    const terminal = await terminalWith('')
    expect(namedPath(terminal, '~/shop')).toBe(join(homedir(), 'shop'))
    await mkdir(join(terminal.folder, '~', 'shop'), { recursive: true })
    expect(namedPath(terminal, '~/shop')).toBe(join(terminal.folder, '~', 'shop'))
  })

  test.each([
    ['data ', 'a space'],
    ['data\r', 'carriage return'],
    ['"data"', 'quotes'],
    ['C:\temp', 'a tab'],
    ['$HOME/data', 'variable'],
    ['%APPDATA%/data', 'variable'],
    ['-', 'dash'],
    ['', 'empty']
  ])('like %j is refused with the cause, and no folder is made', async (data, cause) => {
    const { folder } = await terminalWith(JSON.stringify({ cluster: 'shop', data }))
    const { code, stderr } = await runCommand(['start', '--config', 'saved'], { folder })
    expect([code, await readdir(folder)]).toEqual([64, ['saved']])
    expect(stderr).toContain(cause)
  })
})

test('a timeout beyond the longest one of a request is refused with that limit, before a peer is asked', async () => {
  const { code, stderr } = await runCommand([
    'get',
    'a',
    '--timeout',
    '30d',
    '--cluster',
    'shop',
    '--join',
    '/ip4/127.0.0.1/tcp/1'
  ])
  expect([code, stderr]).toEqual([
    64,
    expect.stringContaining("--timeout takes at most 10m, and '30d' is longer")
  ])
})

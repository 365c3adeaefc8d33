/** Runs the commands of `docs/operating/backup.md` on real servers, section by section. */
import { cp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { createPeer, createSecret, memoryStorage, type Peer } from '../../../src/entry/nodejs.ts'
import { newFolder } from '../../setup/folders.ts'
import { RunningPeer } from '../../setup/processes/program-process.ts'
import { readText } from '../../setup/project.ts'
import { long } from '../../setup/sample.ts'
import { runCommand } from '../../setup/processes/test-terminal.ts'
import { eventually } from '../../setup/until.ts'

vi.setConfig({ testTimeout: 180_000 })

const page = readText('docs/operating/backup.md')
const secret = createSecret()
const keys = Array.from({ length: 8 }, (_, index) => `key-${index}`)
const started: RunningPeer[] = []
let root: string

/** The words of each command in a section, without `dynamesh`. */
function commandsOf(title: string): readonly (readonly string[])[] {
  const section = page.split(/^##+ /m).find(text => text.startsWith(`${title}\n`)) ?? ''
  return [...section.matchAll(/^dynamesh (.*)$/gm)].map(([, words = '']) => words.split(' '))
}

/**
 * Starts a server with the words of the page. It listens on loopback alone, and has few partitions.
 */
async function start(
  [, ...words]: readonly string[],
  first?: RunningPeer,
  data = join(root, `${started.length}`)
): Promise<RunningPeer> {
  const here: Record<string, string | undefined> = {
    'shop.secret': join(root, 'shop.secret'),
    '0.0.0.0': '127.0.0.1',
    'http://first.example:4302': (await first?.addresses())?.[0]
  }
  const server = new RunningPeer(data, [
    ...words.map(word => here[word] ?? word),
    '--partitions',
    '64'
  ])
  started.push(server)
  await server.ready()
  return server
}

async function run(
  data: string,
  words: readonly string[],
  here: Readonly<Record<string, string>> = {}
): Promise<string> {
  const line = [
    ...words.map(word => here[word] ?? word),
    ...(words.includes('--data') ? [] : ['--data', data])
  ]
  const { code, text, stderr } = await runCommand(line, { folder: root })
  expect(code, `${words.join(' ')}: ${stderr}`).toBe(0)
  return text
}

const [founding = [], joining = [], ...restoring] = commandsOf('Rebuild a cluster')
const idOf = async (server: RunningPeer): Promise<string> =>
  String((await server.ready())['peerId'])

async function twoServers(): Promise<readonly [RunningPeer, RunningPeer]> {
  const first = await start(founding)
  const second = await start(joining, first)
  await expectRing(first, [first, second])
  return [first, second]
}

async function writeAll(server: RunningPeer): Promise<void> {
  for (const key of keys) await run(server.data, ['put', key, '--value', `value of ${key}`])
}

async function expectRing(
  asked: RunningPeer,
  servers: readonly RunningPeer[],
  devices: readonly Peer[] = []
): Promise<void> {
  const ids = [
    ...(await Promise.all(servers.map(idOf))),
    ...devices.map(({ peerId }) => peerId)
  ].toSorted()
  await eventually(async () => {
    const { members } = JSON.parse(await run(asked.data, ['ring', '--json'])) as {
      members: readonly { peerId: string }[]
    }
    expect(members.map(({ peerId }) => peerId).toSorted()).toEqual(ids)
  }, 200)
  for (const server of servers) await server.knows(servers.filter(other => other !== server))
}

/** The server has every key on its own disk. */
async function expectAllAt(server: RunningPeer, otherKeys = 0): Promise<void> {
  await eventually(
    async () =>
      expect(JSON.parse(await run(server.data, ['status', '--json']))).toMatchObject({
        keys: keys.length + otherKeys
      }),
    200
  )
  for (const key of keys) expect(await run(server.data, ['get', key])).toBe(`value of ${key}`)
}

beforeAll(async () => {
  root = newFolder('recovery')
  await writeFile(join(root, 'shop.secret'), secret, { mode: 0o600 })
})

afterAll(async () => {
  await Promise.all(started.map(server => server.stop()))
  await rm(root, { recursive: true, force: true })
}, 60_000)

const disasters: Readonly<
  Record<string, (commands: readonly (readonly string[])[]) => Promise<void>>
> = {
  async 'Replace a dead server'(commands) {
    const [first, dead] = await twoServers()
    await writeAll(first)
    await dead.stop('SIGKILL')
    await eventually(
      async () => expect(await run(first.data, ['members'])).toContain('suspect'),
      200
    )
    for (const words of commands.slice(0, -1))
      await run(first.data, words, { '5xv2NRWLcB': (await idOf(dead)).slice(-10) })
    const replacement = await start(commands.at(-1) ?? [], first)
    await expectRing(first, [first, replacement])
    await expectAllAt(replacement)
  },

  async 'A damaged data folder'(commands) {
    const [first, damaged] = await twoServers()
    await writeAll(first)
    await damaged.stop()
    const log = join(
      damaged.data,
      'rows',
      (await readdir(join(damaged.data, 'rows'))).find(name => name.endsWith('.log')) ?? ''
    )
    const bytes = await readFile(log)
    const at = bytes.indexOf('value of key-3')
    expect(at).toBeGreaterThan(0)
    await writeFile(log, bytes.fill(0x55, at, at + 8))
    expect(
      await new RunningPeer(damaged.data, [
        '--cluster',
        'shop',
        '--secret-file',
        join(root, 'shop.secret'),
        '--partitions',
        '64'
      ]).ended
    ).toBe(74)
    for (const words of commands)
      await run(damaged.data, words, { '/var/lib/dynamesh': damaged.data })
    await expectAllAt(await start(joining, first, damaged.data))
  },

  async 'After an outage'(commands) {
    const [first, away] = await twoServers()
    await away.stop()
    for (const key of keys)
      await run(first.data, ['put', key, '--value', `value of ${key}`, '--w', '1'])
    const back = await start(joining, first, away.data)
    await eventually(
      async () => expect(await run(first.data, ['members'])).not.toContain('suspect'),
      200
    )
    for (const words of commands) await run(first.data, words)
    await expectAllAt(back)
  },

  async 'A folder from a snapshot'(commands) {
    const [first, second] = await twoServers()
    await second.stop()
    const snapshot = join(root, 'snapshot')
    await cp(second.data, snapshot, { recursive: true })
    const later = await start(joining, first, second.data)
    await eventually(
      async () => expect(await run(first.data, ['members'])).not.toContain('suspect'),
      200
    )
    await writeAll(first)
    await later.stop()
    const back = await start(joining, first, snapshot)
    await back.knows([first])
    for (const words of commands)
      await eventually(async () => void (await run(first.data, words)), 200)
    await expectAllAt(back)
  },

  async 'Back up servers'([backup = [], ...restores]) {
    const [old, empty] = [await start(founding), await start(founding)]
    await writeAll(old)
    await run(old.data, backup)
    for (const words of restores) await run(empty.data, words)
    await expectAllAt(empty)
  },

  async 'Rebuild a cluster'() {
    const old = await twoServers()
    const storage = memoryStorage()
    const open = async (server: RunningPeer): Promise<Peer> =>
      createPeer({
        cluster: 'shop',
        secret,
        partitions: 64,
        storage,
        durable: false,
        settleMs: 0,
        join: await server.addresses()
      })
    const before = await open(old[0])
    await expectRing(old[0], old, [before])
    await writeAll(old[0])
    await run(old[0].data, ['backup', 'first.backup'])
    await run(old[1].data, ['backup', 'second.backup'])
    await Promise.all(old.map(server => server.stop('SIGKILL')))
    await before.put('offline', null, 'written offline')
    await before.stop()
    const servers = await twoServers()
    for (const words of restoring) await run(servers[0].data, words)
    // The pause of the actions has left its tombstone.
    await expectAllAt(servers[1], 1)
    const device = await open(servers[0])
    try {
      await expectRing(servers[1], servers, [device])
      await eventually(
        async () => expect(await run(servers[1].data, ['get', 'offline'])).toBe('written offline'),
        200
      )
    } finally {
      await device.stop()
    }
  }
}

/** `test/long/production/` follows the sections on apps, whose commands begin otherwise. */
test('every section of the page that has commands for a server is run', () => {
  const titles = page
    .split(/^## /m)
    .filter(section => /^dynamesh /m.test(section))
    .map(section => section.slice(0, section.indexOf('\n')))
  expect(titles.toSorted()).toEqual(Object.keys(disasters).toSorted())
})

test.each(Object.entries(disasters))('the steps of "%s" work', long, async (title, steps) => {
  try {
    await steps(commandsOf(title))
  } finally {
    await Promise.all(started.map(server => server.stop()))
  }
})

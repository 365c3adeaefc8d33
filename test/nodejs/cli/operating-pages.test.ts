/** Runs the commands that start servers and a relay in the manual, on free ports of loopback. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createSecret } from '../../../src/entry/nodejs.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { RunningPeer, RunningProgram } from '../../setup/processes/program-process.ts'
import { readText } from '../../setup/project.ts'
import { scrape } from '../../setup/scrape.ts'
import { runCommand } from '../../setup/processes/test-terminal.ts'
import { eventually } from '../../setup/until.ts'

vi.setConfig({ testTimeout: 180_000 })

/** The commands of the first block after a heading, without `dynamesh`. */
function commandsOf(page: string, heading: string): readonly string[] {
  const [, section = ''] = readText(`docs/operating/${page}`).split(`# ${heading}\n`)
  const [, block = ''] = /^```sh\n([^]*?)^```/m.exec(section) ?? []
  return [...block.matchAll(/^(?:npx )?dynamesh (.*)$/gm)].map(([, line = '']) => line)
}

function stoppedAfterwards<Program extends RunningProgram>(program: Program): Program {
  onTestFinished(async () => void (await program.stop()))
  return program
}

/** Starts a server for each line. Its `--join` leads to the WebSocket port of the first. */
async function ringOf(lines: readonly string[], folder: string): Promise<readonly RunningPeer[]> {
  const servers: RunningPeer[] = []
  for (const line of lines) {
    const addresses = (await servers[0]?.addresses()) ?? []
    const [, port] = /\/tcp\/(\d+)\/ws/.exec(addresses.join()) ?? []
    const [, data = `server-${servers.length}`] = /--data (\S+)/.exec(line) ?? []
    const [, ...words] = line
      .replace(/ --(data|port|ws-port) \S+/g, '')
      .replace(/http:\S+:4302/, `http://127.0.0.1:${port}`)
      .replace('0.0.0.0', '127.0.0.1')
      .replace('4303', '0')
      .split(' ')
      .map(word => (word === 'shop.secret' ? join(folder, word) : word))
    const server = stoppedAfterwards(new RunningPeer(join(folder, data), words))
    await server.ready()
    servers.push(server)
  }
  return servers
}

async function printed(line: string, folder: string): Promise<string> {
  const words = line.includes('--data') ? line : `${line} --data server-0`
  const { code, text, stderr } = await runCommand(words.split(' '), { folder })
  expect(code, stderr).toBe(0)
  return text
}

const expectThreeUp = (folder: string): Promise<unknown> =>
  eventually(async () => expect((await printed('members', folder)).match(/ up /g)).toHaveLength(3))

test('three servers on one machine share a key', async () => {
  const folder = await temporaryFolder()
  const lines = commandsOf('servers.md', 'Try a ring of three')
  const [put = '', get = ''] = lines.slice(3)
  await ringOf(lines.slice(0, 3), folder)
  await expectThreeUp(folder)
  await printed(put, folder)
  expect(await printed(get, folder)).toBe('world')
})

test('three servers with one secret form a ring', async () => {
  const folder = await temporaryFolder()
  writeFileSync(join(folder, 'shop.secret'), createSecret(), { mode: 0o600 })
  // The first command makes that file.
  const [, first = '', other = ''] = commandsOf('servers.md', 'On three machines')
  await ringOf([first, other, other], folder)
  await expectThreeUp(folder)
})

test('a server with a metrics port has request times', async () => {
  const servers = await ringOf(commandsOf('monitoring.md', 'Monitoring'), await temporaryFolder())
  expect(await Promise.all(servers.map(server => scrape(server)))).toEqual([
    expect.stringContaining('dynamesh_request_duration_seconds')
  ])
})

test('a relay serves the metrics that its page names', async () => {
  const cwd = await temporaryFolder()
  const [line = ''] = commandsOf('relay.md', 'Running a relay')
  const words = [...line.split(' '), '--port', '0']
  const relay = stoppedAfterwards(new RunningProgram(words, undefined, { cwd }))
  const { url } = await relay.event(({ event }) => event === 'ready')
  const metrics = await (await fetch(new URL('/metrics', String(url)))).text()
  const names = readText('docs/operating/relay.md').match(/(?<=`)\w+_(total|bytes)\b/g) ?? []
  expect(names.length).toBeGreaterThan(5)
  for (const name of names) expect(metrics).toContain(`dynamesh_relay_${name} `)
})

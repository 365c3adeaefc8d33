/** The images of a server and of a relay, in a container that has no volume. */
import { mkdirSync, promises } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { expect, onTestFinished, test, vi } from 'vitest'
import { startRelay } from '../../../src/entry/relay.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { runCommand } from '../../setup/processes/test-terminal.ts'
import { readText } from '../../setup/project.ts'

const today = new Date().toISOString().slice(0, 10)

/** Returns a folder that seems to be in a container's own file system. */
async function folderOnNoVolume(): Promise<string> {
  const folder = await temporaryFolder()
  const overlay = Object.assign(await promises.statfs(folder), { type: 0x79_4c_76_30 })
  const statfs = vi.spyOn(promises, 'statfs').mockResolvedValue(overlay)
  syncBuiltinESMExports()
  onTestFinished(() => (statfs.mockRestore(), syncBuiltinESMExports()))
  return folder
}

/** Runs a command with the image's `NODE_ENV`, until it fails or prints its first line. */
function runIn(image: string, words: string, more = {}): ReturnType<typeof runCommand> {
  const [, NODE_ENV] = /^ENV .*NODE_ENV=(\w+)/m.exec(readText(`src/cli/deploy/${image}`)) ?? []
  const started = new AbortController()
  return runCommand(words.split(' '), {
    environment: { NODE_ENV, ...more },
    interrupted: started.signal,
    onPrint: () => started.abort('SIGTERM')
  })
}

const refused = { code: 78, stderr: expect.stringContaining('on no volume') as string }

test('a relay keeps no mailboxes there, unless its operator consents', async () => {
  const relay = (flags: string, more = {}) =>
    runIn('relay/Dockerfile', `relay --port 0 ${flags}`, more)
  const folder = `${await folderOnNoVolume()}/mailboxes`
  expect(await relay(`--mailboxes ${folder}`)).toMatchObject(refused)
  expect((await relay('--no-mailboxes')).code).toBe(0)
  // That flag is refused beside `--mailboxes`, so the image must not name a folder.
  expect(readText('src/cli/deploy/relay/Dockerfile')).not.toContain('--mailboxes /')
  expect((await relay(`--mailboxes ${folder}`, { DYNAMESH_START_ANEW: today })).code).toBe(0)
  mkdirSync(`${folder}/earlier`)
  expect((await relay(`--mailboxes ${folder}`)).code).toBe(0)
})

test('nor does the relay of a program', async () => {
  const mailboxes = `${await folderOnNoVolume()}/mailboxes`
  onTestFinished(() => void vi.unstubAllEnvs())
  vi.stubEnv('NODE_ENV', 'production')
  await expect(startRelay({ port: 0, mailboxes })).rejects.toMatchObject({
    code: 'ERR_CONFIG',
    message: expect.stringMatching(/on no volume.*option mailboxes/) as string
  })
  await (await startRelay({ port: 0 })).stop()
  vi.stubEnv('DYNAMESH_START_ANEW', today)
  await (await startRelay({ port: 0, mailboxes })).stop()
})

test('a server stores no data there, also if it joins others', async () => {
  // `VOLUME` makes an anonymous volume, which passes the check and is lost with the container.
  expect.soft(readText('src/cli/deploy/Dockerfile')).not.toMatch(/^VOLUME/m)
  const words = `start --cluster shop --port 0 --ws-port 0 --data ${await folderOnNoVolume()}`
  expect(await runIn('Dockerfile', words)).toMatchObject(refused)
  expect(await runIn('Dockerfile', `${words} --join /ip4/127.0.0.1/tcp/1`)).toMatchObject(refused)
  expect((await runIn('Dockerfile', words, { DYNAMESH_START_ANEW: today })).code).toBe(0)
})

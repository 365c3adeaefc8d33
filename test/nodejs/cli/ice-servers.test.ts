/** `dynamesh start --ice-servers-file`. */
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../../../src/cli/start/listen.ts'
import { createPeer, createSecret } from '../../../src/entry/nodejs.ts'
import { iceServersIn } from '../../../src/store/engine/input/ice-servers.ts'
import { RunningProgram, runProcess } from '../../setup/processes/program-process.ts'
import { testRelay } from '../../setup/relay/relay-fixtures.ts'

async function startWords(text: string): Promise<readonly string[]> {
  const folder = await mkdtemp(join(tmpdir(), 'dynamesh-ice-'))
  onTestFinished(() => rm(folder, { recursive: true, force: true }))
  const file = join(folder, 'ice.json')
  await writeFile(file, text)
  const ports = ['--port', '0', '--ws-port', '0']
  return [
    'start',
    '--cluster',
    'shop',
    '--data',
    join(folder, 'data'),
    ...ports,
    '--ice-servers-file',
    file
  ]
}

test('a server asks the STUN server that its file names', async () => {
  const stun = createSocket('udp4')
  await once(stun.bind(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void stun.close())
  const asked = once(stun, 'message')
  const [{ url }, secret] = [await testRelay(), createSecret()]
  const other = await createPeer({
    cluster: 'shop',
    secret,
    relays: url,
    storage: 'memory',
    listen: ['/webrtc']
  })
  onTestFinished(() => other.stop())
  const words = await startWords(`[{"urls": "stun:127.0.0.1:${stun.address().port}"}]`)
  // Nothing listens at that address, so WebRTC is the only direct way.
  const [port] = await freePorts('127.0.0.1', 1)
  const flags = ['--relay', url, '--announce', `/ip4/127.0.0.1/tcp/${port}`]
  const server = new RunningProgram([...words, ...flags], undefined, {
    env: { DYNAMESH_SECRET: secret }
  })
  onTestFinished(async () => void (await server.stop()))
  const [request] = (await asked) as [Buffer]
  const bindingRequest = 1
  expect(request.readUInt16BE(0)).toBe(bindingRequest)
})

test('a broken file is refused, not quoted, and answered with a valid example', async () => {
  const { code, stderr } = await runProcess(await startWords('[{"credential": swordfish}]'))
  expect(code).not.toBe(0)
  expect(stderr).toContain('must be JSON')
  expect(stderr).not.toContain('swordfish')
  expect(iceServersIn(JSON.parse(/\[\{.*\}\]/s.exec(stderr)?.[0] ?? ''))).toHaveLength(2)
})

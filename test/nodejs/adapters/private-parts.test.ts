/**
 * The private parts of libp2p are where we expect them, in the versions that users get; and a peer
 * does not start without its guards.
 */
import { spawn } from 'node:child_process'
import { describe, expect, test } from 'vitest'
import {
  optionalParts,
  otherPeerWords,
  requiredParts
} from '../../../src/adapters/libp2p/patches/private-parts.ts'
import {
  optionalMemberParts,
  requiredMemberParts
} from '../../../src/adapters/libp2p/patches/member-parts.ts'
import { resultOf } from '../../setup/processes/program-process.ts'
import { projectFolder, readText } from '../../setup/project.ts'
import { sampleOf } from '../../setup/sample.ts'

type Versions = Readonly<Record<string, string>>

const parts = Object.values({
  ...requiredParts,
  ...optionalParts,
  ...requiredMemberParts,
  ...optionalMemberParts
})
const manifest = JSON.parse(readText('package.json')) as Readonly<
  Record<'dependencies' | 'devDependencies', Versions>
>
const locked = Object.keys(
  (JSON.parse(readText('package-lock.json')) as { readonly packages: object }).packages
)

describe.each([...new Set(parts.map(part => part.package))])('%s', name => {
  test('is pinned to the version that is tested, and installed once', () => {
    const { version } = JSON.parse(readText(`node_modules/${name}/package.json`)) as {
      readonly version: string
    }
    expect({ ...manifest.devDependencies, ...manifest.dependencies }[name]).toBe(version)
    expect(locked.filter(path => path.endsWith(`node_modules/${name}`))).toHaveLength(1)
  })

  test('declares each private member that the adapter uses', () => {
    for (const { file, members } of parts.filter(part => part.package === name))
      for (const member of members) {
        const declaration = new RegExp(
          `^ +(async |this\\.)?${member}(;|,?$|: | = |\\(.*\\) \\{$)`,
          'm'
        )
        expect(
          declaration.test(readText(`node_modules/${name}/${file}`)),
          `${file} must declare ${member}`
        ).toBe(true)
      }
  })
})

test('Noise says in the known words that another peer answered', () => {
  expect(readText('node_modules/@libp2p/noise/dist/src/utils.js')).toContain(otherPeerWords)
})

test.each(
  sampleOf([
    ['@libp2p/yamux', 'handleFrame'],
    ['@libp2p/websockets', 'onUpgrade'],
    ['ws', 'maxPayload'],
    ['@libp2p/gossipsub', 'handleReceivedRpc'],
    ['@libp2p/circuit-relay-v2', 'reservationStore'],
    ['@libp2p/websockets', '_connect'],
    ['@libp2p/webrtc', 'incomingConnection'],
    ['libp2p', 'listenTransportForMultiaddr']
  ])
)('a start is refused, and leaves nothing running, when %s renames %s', async (name, member) => {
  const script = `import { registerHooks } from 'node:module'
    registerHooks({ load: (url, context, next) => {
      const loaded = next(url, context)
      return url.includes('/node_modules/${name}/') ? { ...loaded, source: String(loaded.source).replaceAll('${member}', 'renamed') } : loaded
    } })
    const { createPeer } = await import('./src/entry/nodejs.ts')
    const listen = ['/ip4/127.0.0.1/tcp/0', '/ip4/127.0.0.1/tcp/0/ws', ...${name === '@libp2p/webrtc'} ? ['/ip4/127.0.0.1/udp/0/webrtc-direct'] : []]
    await createPeer({ cluster: 'shop', storage: 'memory', listen }).then(peer => peer.stop(), error => console.log(error.code, error.message))`
  const { code, text, stderr } = await resultOf(
    spawn(process.execPath, ['--input-type=module', '-e', script], { cwd: projectFolder })
  )
  expect(text, stderr).toContain(`ERR_CONFIG The installed ${name} has no "${member}"`)
  expect(code).toBe(0)
})

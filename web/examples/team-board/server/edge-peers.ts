/**
 * Runs `dynamesh start` three times, so that one command is enough to try the board. Each peer
 * stops when this process is gone. In production they run on machines of their own, and get a
 * ticket in place of the key: see `docs/operating/servers.md`.
 */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { fileURLToPath } from 'node:url'
import { cluster } from '../model.ts'

export interface EdgePeer {
  readonly pid: number | undefined
  /** Its WebSocket address, by which pages and other peers join. */
  readonly address: string
  stop(): Promise<unknown>
}

const program = new URL('dist/cli/main.js', import.meta.resolve('dynamesh/package.json'))
/** These servers take the pages' writes, so they check them. */
const modelFile = fileURLToPath(new URL('../model.ts', import.meta.url))

export async function startEdgePeers(folder: string, key: string): Promise<readonly EdgePeer[]> {
  const first = await startEdgePeer(join(folder, 'edge-1'), key, [])
  const others = ['edge-2', 'edge-3'].map(name =>
    startEdgePeer(join(folder, name), key, ['--join', first.address])
  )
  return [first, ...(await Promise.all(others))]
}

async function startEdgePeer(
  data: string,
  key: string,
  flags: readonly string[]
): Promise<EdgePeer> {
  const words = [
    'start',
    '--cluster',
    cluster,
    '--data',
    data,
    '--model',
    modelFile,
    '--port',
    '0',
    '--ws-port',
    '0',
    '--json',
    '--quiet',
    ...flags
  ]
  const child = fork(program, words, {
    env: { ...process.env, DYNAMESH_KEY: key },
    stdio: ['ignore', 'pipe', 'inherit', 'ipc']
  })
  const exited = once(child, 'exit')
  const address = await new Promise<string>((resolve, reject) => {
    createInterface({ input: child.stdout as Readable }).on('line', line => {
      const { event, addresses = [] } = JSON.parse(line) as { event?: string; addresses?: string[] }
      if (event === 'ready') resolve(addresses.find(address => address.includes('/ws/')) ?? '')
    })
    child.once('exit', () =>
      reject(new Error(`The edge peer on ${data} did not start. Is the board running already?`))
    )
  })
  const stop = (): Promise<unknown> => {
    child.kill()
    return exited
  }
  return { pid: child.pid, address, stop }
}

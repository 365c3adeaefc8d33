/** A data folder is copied to a second machine, and both run on one LAN. */
import assert from 'node:assert/strict'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { createSecret } from '../../../src/platforms/secret.ts'
import type { Shell } from '../../setup/followed-page.ts'
import { Machine, passed, printed } from './site.ts'

const program = (durable: boolean): string => `
  import { createPeer } from 'dynamesh'
  const peer = await createPeer({
    cluster: 'home', secret: '${createSecret()}', replicas: 'all', durable: ${durable},
    storage: 'data', lan: true, listen: ['/ip4/0.0.0.0/tcp/0'],
    logger: { debug() {}, info() {}, warn: console.log }
  })
  peer.addEventListener('storage:reopened', () => console.log('new identity'))
  await peer.put(['list', crypto.randomUUID()], null, 'milk')
  for await (const { entries } of peer.watchRange('list')) console.log(entries.length + ' items')`

async function originalAndCopy(name: string, host: number, durable: boolean): Promise<Shell[]> {
  const files = { 'peer.js': program(durable) }
  const original = new Machine(name, files).at(host)
  const copy = new Machine(`${name}2`, files).at(host + 1)
  const first = original.run('node peer.js')
  await printed(first, '1 items')
  await first.stop('SIGKILL')
  assert.doesNotMatch(first.output, /identity/)
  cpSync(join(original.folder, 'data'), join(copy.folder, 'data'), { recursive: true })
  return [original, copy].map(machine => machine.run('node peer.js'))
}

export async function copiesStory(): Promise<void> {
  for (const laptop of await originalAndCopy('laptop', 60, false)) await printed(laptop, '3 items')
  passed('a laptop and its copy get the items of each other')

  for (const server of await originalAndCopy('nas', 70, true)) {
    await printed(server, 'as when a data folder was copied')
    assert.doesNotMatch(server.output, /new identity/)
  }
  passed('a server and its copy warn, and keep their id')
}

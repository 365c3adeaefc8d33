/**
 * `npm run bench -- actions-start [--devices 1000] [--letters 10,2000]`: the bytes that a starting back
 * end downloads, when so many devices have each sent one form and have left before its answer.
 */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type AddressInfo } from 'node:net'
import { setTimeout as pause } from 'node:timers/promises'
import { parseArgs } from 'node:util'
import { z } from 'zod'
import { pageCodec } from '../../src/app/actions/inbox-value.ts'
import { newId } from '../../src/app/actions/stored.ts'
import { defineAction, serveActions } from '../../src/entry/actions.ts'
import { createPeer } from '../../src/entry/nodejs.ts'
import { inboxGroupOf, inboxGroups, inboxList, senderOf } from '../../src/app/keys/action-keys.ts'
import { pipeBothWays, tcpProxy } from '../setup/tcp-proxy.ts'

const { values } = parseArgs({
  options: {
    devices: { type: 'string', default: '1000' },
    letters: { type: 'string', default: '10,2000' }
  }
})
const devices = Number(values.devices)
const common = { cluster: 'forms', storage: 'memory', timeoutMs: 60_000 } as const
const definitions = { form: defineAction({ input: z.string(), decide: () => null, apply() {} }) }

async function measure(letters: number): Promise<number> {
  let [bytes, port] = [0, 0]
  const front = await tcpProxy(
    () => port,
    (near, far) => {
      far.on('data', ({ length }) => (bytes += length))
      pipeBothWays(near, far)
    }
  )
  const spare = createServer().listen(0, '127.0.0.1')
  await once(spare, 'listening')
  ;({ port } = spare.address() as AddressInfo)
  await once(spare.close(), 'close')
  const listen = [`/ip4/127.0.0.1/tcp/${port}`]
  const announce = [`/ip4/127.0.0.1/tcp/${front.port}`]
  const server = await createPeer({ ...common, durable: true, listen, announce })
  for (let at = 0; at < devices; at++) {
    const sender = senderOf(`user${at}`, server.peerId)
    const input = randomBytes(letters / 2).toString('hex')
    const action = { id: newId(Date.now(), randomBytes(8)), order: 1, name: 'form', input }
    await server.put([inboxList(inboxGroupOf(sender)), sender], null, pageCodec.encode([action]))
  }
  const first = serveActions(server, definitions)
  while (first.metrics()['actions.answers.accepted'] !== devices) await pause(200)
  for (const list of inboxGroups.map(inboxList))
    while (
      (await server.range(list, { limit: 10_000 })).entries.some(({ texts }) =>
        texts.join().includes('"input"')
      )
    )
      await pause(500)
  await first.stop()

  const join = server.status().addresses
  const peer = await createPeer({ ...common, weight: 0, listen: [], join })
  const before = bytes
  const second = serveActions(peer, definitions)
  while (second.metrics()['actions.current'] !== 1) await pause(50)
  await pause(4000)
  const downloaded = bytes - before
  for (const each of [peer, server]) await each.stop()
  front.close()
  return downloaded
}

for (const letters of values.letters.split(',').map(Number)) {
  const kilobytes = Math.round((await measure(letters)) / 1000)
  console.log(`${devices} devices with inputs of ${letters} letters: ${kilobytes} kB`)
}

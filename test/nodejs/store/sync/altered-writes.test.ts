/**
 * A write carries no signature of its own. Its connection authenticates it, under the key of the
 * peer that sends it.
 */
import { Transform } from 'node:stream'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../../../../src/cli/start/listen.ts'
import { keyTexts, nextEvent, reachableMembers, startPeer, until } from '../../../setup/peers.ts'
import { tcpProxy } from '../../../setup/links/tcp-proxy.ts'

test('a replica write that was altered on its way is not stored, and its connection is closed', async () => {
  const value = 'v'.repeat(10_000)
  const [port = 0] = await freePorts('127.0.0.1', 1)
  let isAltering = true
  const alter = (chunk: Buffer): Uint8Array =>
    isAltering && chunk.length > value.length
      ? chunk.map((byte, index) => (index === value.length / 2 ? byte ^ 1 : byte))
      : chunk
  const proxy = await tcpProxy(port, (client, server) => {
    const altering = new Transform({
      transform: (chunk: Buffer, _encoding, done) => done(null, alter(chunk))
    })
    client.pipe(altering).pipe(server).pipe(client)
  })
  onTestFinished(proxy.close)
  const announce = [`/ip4/127.0.0.1/tcp/${proxy.port}`]
  const replica = await startPeer({ listen: [`/ip4/127.0.0.1/tcp/${port}`], announce })
  const writer = await startPeer({ listen: [], join: announce })
  await until(writer, () => reachableMembers(writer) === 2)

  const [closed, stored] = [
    nextEvent(replica, 'connection:closed'),
    nextEvent(replica, 'key:changed')
  ]
  await writer.put('key', null, value, { w: 1 })
  await closed
  expect(await keyTexts(replica)).toEqual([])

  isAltering = false
  await stored
  await writer.stop()
  expect((await replica.get('key', { r: 1 })).texts).toEqual([value])
})

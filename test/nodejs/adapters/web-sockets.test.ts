/** WebSockets that get no answer. */
import { once } from 'node:events'
import { createServer, type AddressInfo, type Socket } from 'node:net'
import { expect, onTestFinished, test } from 'vitest'
import { NetworkRecorder } from '../../setup/network/network-recorder.ts'
import { testNetwork } from '../../setup/network-peers.ts'

test('an aborted dial closes its socket', async () => {
  const sockets: Socket[] = []
  const server = createServer(socket => void sockets.push(socket.resume()))
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(() => void server.close())
  const network = testNetwork({
    join: [`/ip4/127.0.0.1/tcp/${(server.address() as AddressInfo).port}/ws`]
  })
  const dialled = once(server, 'connection')
  await network.start(new NetworkRecorder().handlers)
  await dialled
  const ended = Promise.all(sockets.map(socket => once(socket, 'close')))
  await network.stop()
  await ended
  expect(sockets).toHaveLength(1)
})

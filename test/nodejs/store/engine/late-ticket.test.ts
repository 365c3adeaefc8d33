/** A page starts its peer over several tasks, and a slow login may answer in any of them. */
import { setImmediate } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { authorityOf, createKey, createPeer, issueTicket } from '../../../../src/entry/nodejs.ts'
import { nodejsPlatform } from '../../../../src/platforms/nodejs/platform.ts'
import { loadReunion } from '../../../../src/store/peer/collections/reunion.ts'
import { PublicPeer } from '../../../../src/store/peer/peer.ts'
import { startPeer } from '../../../../src/store/peer/service/start.ts'

test.each([1, 2])('a ticket that comes in pause %d of a start is presented', async pauseNumber => {
  const key = createKey()
  const cluster = 'shop'
  const common = { cluster, authority: authorityOf(key), storage: 'memory' }
  const server = await createPeer({
    ...common,
    durable: true,
    listen: ['/ip4/127.0.0.1/tcp/0'],
    ticket: ({ peerId }) => issueTicket(key, { cluster, peerId, role: 'operator' })
  })
  onTestFinished(() => server.stop())
  await server.put('a', null, 'tea')
  const login = Promise.withResolvers<void>()
  let pauses = 0
  const nextTask = async () => {
    if (++pauses === pauseNumber) login.resolve()
    await setImmediate()
  }
  const ticket = async ({ peerId }: { peerId: string }) => {
    await login.promise
    return issueTicket(key, { cluster, peerId, grants: [{ prefix: 'a', read: true }] })
  }
  const join = server.status().addresses
  const options = { ...common, durable: false, timeoutMs: 300, join, ticket }
  const device = new PublicPeer(
    await startPeer({ ...nodejsPlatform(), nextTask }, options),
    loadReunion
  )
  onTestFinished(() => device.stop())
  for await (const { texts } of device.watch('a')) if (texts.includes('tea')) break
  expect(device.status().connections).toHaveLength(1)
})

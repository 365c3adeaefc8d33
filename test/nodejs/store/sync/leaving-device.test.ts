/** The two phases of a device's `leave()`: it sends its outbox, and then it leaves. */
import { expect, onTestFinished, test } from 'vitest'
import type { Peer } from '../../../../src/entry/nodejs.ts'
import { testCluster } from '../../../../src/entry/testing.ts'
import { errorOf } from '../../../setup/peers.ts'

async function offlineDevice(): Promise<Peer> {
  const testing = await testCluster()
  onTestFinished(() => testing.stop())
  const device = await testing.device()
  await device.put('sent', null, 'x')
  device.cutNetwork(true)
  return device
}

test('while unsent writes wait, a write is taken, and an abort gives the leave up', async () => {
  const device = await offlineDevice()
  await device.put('unsent', null, 'x')
  const giving = new AbortController()
  const leaving = errorOf(() => device.leave({ signal: giving.signal }))
  await device.put('during', null, 'x')
  giving.abort()
  expect(await leaving).toMatchObject({ code: 'ERR_ABORTED' })
  await device.put('after', null, 'x')
  expect(await device.outbox()).toHaveLength(3)
})

test('a write that fails on a leaving device names the leaving as its cause', async () => {
  const device = await offlineDevice()
  const giving = new AbortController()
  const leaving = errorOf(() => device.leave({ signal: giving.signal }))
  await expect.poll(() => device.status().state).toBe('leaving')
  const { code, message } = await errorOf(() => device.put('late', null, 'x', { timeoutMs: 500 }))
  expect([code, message]).toEqual([
    'ERR_WRITE_QUORUM',
    expect.stringContaining('This peer is leaving')
  ])
  giving.abort()
  await leaving
})

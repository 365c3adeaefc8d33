/** What a script learns from `get` and `list` while a server is cut off from the others. */
import { expect, onTestFinished, test } from 'vitest'
import type { Peer } from '../../../../src/entry/nodejs.ts'
import { ringTools } from '../../../../src/platforms/nodejs/control/ring-tools.ts'
import { controlServer } from '../../../../src/platforms/nodejs/control/server.ts'
import { startCluster, temporaryFolder } from '../../../setup/peers.ts'
import { until } from '../../../setup/until.ts'
import { smallRing } from '../../app/server/app.ts'
import { commands } from './book.ts'

test('a copy that may be stale is printed, and fails unless --r 1 accepts it', async () => {
  const peer = (await startCluster(3, smallRing))[0] as Peer
  const data = await temporaryFolder()
  const control = await controlServer(Object.assign(peer, ringTools(peer)), data)
  onTestFinished(() => control.close(async () => {}))
  const { run } = commands(data, ['--data', data])
  await peer.put(['orders', 'tea'], null, 'open', { w: 3 })
  await peer.put('gone', null, 'soon', { w: 3 })
  await peer.delete('gone', (await peer.get('gone')).context, { w: 3 })
  const reads = [
    ['get', '["orders","tea"]'],
    ['list', 'orders'],
    ['get', 'gone']
  ]
  const answers = (...flags: readonly string[]) =>
    Promise.all(reads.map(words => run([...words, ...flags])))
  const withCodes = (...codes: readonly number[]) =>
    ['open', expect.stringContaining('open'), ''].map((text: unknown, at) => ({
      text,
      code: codes[at]
    }))
  expect(await answers()).toMatchObject(withCodes(0, 0, 1))

  peer.cutNetwork(true)
  await until(async () => (await peer.get('gone')).from === 'kept')
  expect(await answers()).toMatchObject(withCodes(75, 75, 75))
  expect(await answers('--r', '1')).toMatchObject(withCodes(0, 0, 1))
})

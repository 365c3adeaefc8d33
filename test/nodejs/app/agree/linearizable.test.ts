/** `agree` between real processes, with a function that is not idempotent. */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { agree } from '../../../../src/entry/agree.ts'
import { endWithThisProcess } from '../../../setup/processes/own-children.ts'
import { startPeer } from '../../../setup/peers.ts'
import type { Sale } from './seller.ts'

test('three back ends that count up at once get each number once, in the order of real time', async () => {
  const [cluster, calls] = ['hall', 40]
  const listen = ['/ip4/127.0.0.1/tcp/0']
  const options = { cluster, storage: 'memory', durable: true, listen } as const
  const server = await startPeer(options)
  const [join = ''] = server.status().addresses
  await Promise.all([startPeer({ ...options, join }), startPeer({ ...options, join })])
  const sellers = Array.from({ length: 3 }, () => {
    const child = fork(new URL('seller.ts', import.meta.url), [cluster, join, `${calls}`], {
      execArgv: []
    })
    endWithThisProcess(child)
    onTestFinished(() => void child.kill('SIGKILL'))
    return child
  })
  await Promise.all(sellers.map(child => once(child, 'message')))
  const sales: Sale[] = []
  for (const child of sellers) child.on('message', sale => sales.push(sale as Sale)).send('go')
  await Promise.all(sellers.map(child => once(child, 'disconnect')))

  expect(sales).toHaveLength(3 * calls)
  const sold = sales.flatMap(({ number, ...times }) => (number ? { number, ...times } : []))
  expect(sold.length).toBeGreaterThan(2 * calls)
  expect(new Set(sold.map(({ number }) => number)).size).toBe(sold.length)
  const overtaken = sold.filter(sale =>
    sold.some(({ endedNs, number }) => endedNs < sale.beganNs && number > sale.number)
  )
  expect(overtaken).toEqual([])
  // A failed call may have counted, and no call twice.
  const last = await agree<number>(server, 'number', (number = 0) => number)
  expect(last).toBeGreaterThanOrEqual(Math.max(...sold.map(({ number }) => number)))
  expect(last).toBeLessThanOrEqual(sales.length)
})

/** The shared suite of push on Node.js, and what only this host has: a folder, a bucket and a command. */
import { once } from 'node:events'
import { readdirSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import type { RelayMailboxOptions } from '../../../src/entry/relay.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { RunningProgram } from '../../setup/processes/program-process.ts'
import {
  PushGroup,
  pushRules,
  testPushService,
  type PushHost
} from '../../setup/relay/push-suite.ts'
import { testRelay } from '../../setup/relay/relay-fixtures.ts'
import { long } from '../../setup/sample.ts'
import { samplesOf } from '../../setup/scrape.ts'
import { smallS3 } from '../../setup/buckets/small-s3.ts'
import { until } from '../../setup/until.ts'

async function host(mailboxes: RelayMailboxOptions) {
  const relay = await testRelay({ mailboxes: { onError: () => undefined, ...mailboxes } })
  const restart = (): Promise<PushHost> => relay.stop().then(() => host(mailboxes))
  return { ...relay, restart }
}

pushRules(async (_service, { push, admitsByCookie = false }) =>
  host({
    storage: await temporaryFolder(),
    push,
    admit: admitsByCookie
      ? ({ action, headers }) => String(headers.cookie).includes(action)
      : undefined
  })
)

test('subscriptions in a bucket outlast a restart, and a stop sends the notices that wait', async () => {
  const s3 = createServer(smallS3())
  await once(s3.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => s3.close().closeAllConnections())
  const service = await testPushService()
  const options = {
    storage: `http://127.0.0.1:${(s3.address() as AddressInfo).port}/files/relay`,
    credentials: { accessKeyId: 'key', secretAccessKey: 'secret' },
    push: { services: [service.host], quietMs: 10_000 }
  }
  const first = await host(options)
  const group = await new PushGroup(first, service).append()
  const ben = await group.subscribe('ben')
  await first.stop()
  const second = await host(options)
  group.relay = second
  for (const title of ['one', 'two', 'three']) await group.notify('ada', title)
  await second.stop()
  expect(await group.titlesUpTo(ben, 'three')).toEqual(['three'])
  expect(samplesOf(second.metrics())).toMatchObject({
    'relay_push_requests_total{action="notify"}': 3,
    'relay_push_refusals_total{reason="service"}': 0,
    'relay_pushes_total{result="gone"}': 0
  })
})

test('the subscriptions of a mailbox that is gone are deleted, and those of the others stay', async () => {
  const [service, storage] = [await testPushService(), await temporaryFolder()]
  const options = { storage, push: { services: [service.host] } }
  const relay = await host(options)
  const [kept, gone] = [new PushGroup(relay, service), new PushGroup(relay, service)]
  for (const group of [kept, gone]) await (await group.append()).subscribe('ben')
  await relay.stop()
  const shard = join(storage, 'mailboxes', gone.keys.id.charAt(0))
  for (const name of readdirSync(shard))
    if (name.startsWith(gone.keys.id)) rmSync(join(shard, name))
  await host(options)
  await until(() => readdirSync(join(storage, 'push')).length < 2)
  expect(readdirSync(join(storage, 'push'))).toEqual([kept.keys.id])
})

test.each([
  [['--push', '--no-mailboxes'], '--push needs mailboxes'],
  [['--push-contact', 'mailto:ada@example.com'], '--push-contact needs --push']
])('dynamesh relay refuses %j', long, async (flags, problem) => {
  const program = new RunningProgram(['relay', '--port', '0', ...flags])
  expect(await program.ended).not.toBe(0)
  expect(JSON.stringify([program.lines, program.notes])).toContain(problem)
})

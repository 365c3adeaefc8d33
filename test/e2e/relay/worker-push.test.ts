/** Push in real workerd: the suite that it shares with Node.js, and what only a Worker has. */
import { expect, onTestFailed, onTestFinished, test } from 'vitest'
import { temporaryFolder } from '../../setup/peers.ts'
import type { PushService } from '../../setup/relay/push-service.ts'
import {
  PushGroup,
  pushRules,
  testPushService,
  type PushHost
} from '../../setup/relay/push-suite.ts'
import { until } from '../../setup/until.ts'
import type { ProbedOptions } from '../../setup/workerd/probed-worker.ts'
import { workerdRelay } from '../../setup/workerd/workerd-relay.ts'

const dayMs = 86_400_000

async function worker(service: PushService, options: ProbedOptions, usedFolder?: string) {
  const folder = usedFolder ?? (await temporaryFolder())
  const relay = await workerdRelay(folder, options, service.certificate)
  onTestFinished(relay.kill)
  onTestFailed(() => console.log(relay.log()))
  const restart = (): Promise<PushHost> => relay.kill().then(() => worker(service, options, folder))
  return { ...relay, restart }
}

pushRules(worker)

test('an object hibernates after a push, and its subscriptions expire with its mailbox', async () => {
  const service = await testPushService()
  const push = { services: [service.host], quietMs: 0 }
  const relay = await worker(service, { push, limits: { idleDaysMax: 1 } })
  const group = await new PushGroup(relay, service).append()
  const ben = await group.subscribe('ben')
  for (const title of ['awake', 'woken']) {
    await group.notify('ada', title)
    await group.titlesUpTo(ben, title)
    await until(async () => (await relay.probe()).timers === 0)
    await relay.probe(`hibernate/RELAY_MAILBOXES/${group.keys.id}`)
  }
  await relay.probe(`skip/${3 * dayMs}`)
  await relay.probe(`alarm/${group.keys.id}`)
  await relay.probe(`skip/${-3 * dayMs}`)
  expect(await group.notify('ada', 'expired')).toBe('no-mailbox')
  await group.emptied().append()
  const cy = await group.subscribe('cy')
  await group.notify('ada', 'refilled')
  await group.titlesUpTo(cy, 'refilled')
  await until(async () => (await relay.probe()).timers === 0)
  expect(ben.pushes).toHaveLength(2)
})

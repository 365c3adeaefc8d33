/** Push beside the relay of 0.8.0. */
import { expect, onTestFinished, test } from 'vitest'
import type * as today from '../../../src/entry/relay.ts'
import { askRelay } from '../../../src/groups/browser/notifications/relay-client.ts'
import { encodeRequest } from '../../../src/relay-formats/push.ts'
import { temporaryFolder } from '../../setup/peers.ts'
import { PushGroup, testPushService } from '../../setup/relay/push-suite.ts'
import { testRelay } from '../../setup/relay/relay-fixtures.ts'
import { entryOfRelease } from '../../setup/release-sources.ts'

test('a relay of 0.8.0 serves a storage with subscriptions, refuses a notice for good, and leaves them there', async () => {
  const [service, storage] = [await testPushService(), await temporaryFolder()]
  const mailboxes = { storage, push: { services: [service.host], quietMs: 0 } }
  const { startRelay } = await entryOfRelease<typeof today>('a9ec7d02', 'relay')
  const startOld = async () => {
    const relay = await startRelay({ port: 0, mailboxes: storage })
    onTestFinished(relay.stop)
    return relay
  }
  const first = await startOld()
  const group = await new PushGroup(first, service).append()
  await first.stop()
  const updated = await testRelay({ mailboxes })
  group.relay = updated
  const ben = await group.subscribe('ben')
  await updated.stop()

  const old = await startOld()
  group.relay = old
  await group.append()
  const request = encodeRequest(group.keys, await group.notice('ada', 'unsent'))
  expect((await askRelay(old.url, group.keys.id, 'notify', request)).result).toBe('refused')
  await old.stop()

  group.relay = await testRelay({ mailboxes })
  await group.notify('ada', 'pizza')
  expect(await group.titlesUpTo(ben, 'pizza')).toEqual(['pizza'])
})

/** A viewer at a relay that fails. `npm run simulate -- --links` has her ordinary days. */
import { expect, test } from 'vitest'
import { StoreError } from '../../../../src/dynamo/core/errors.ts'
import { mailboxKeys, readOnlySecretOf } from '../../../../src/store/mailbox/format/keys.ts'
import { mailboxGroup, secret } from '../../../setup/groups/mailbox-group.ts'

async function watchedGroup() {
  const scene = mailboxGroup()
  const { cluster, ada, invite, options } = scene
  const keys = mailboxKeys(secret, cluster.configuration.cluster)
  const vera = invite({ ...options, secret: readOnlySecretOf(keys) })
  const write = (text: string) => cluster.ask(ada, peer => peer.update('cart', () => text))
  const shownAfter = async (ms: number) => {
    await cluster.run(ms)
    return (await cluster.ask(vera, peer => peer.get('cart'))).texts
  }
  cluster.start(ada)
  await write('tea')
  return { ...scene, vera, write, shownAfter }
}

test('an idle viewer asks twice a minute, and is live again after each interruption', async () => {
  const { cluster, relay, ada, vera, write, shownAfter } = await watchedGroup()
  cluster.start(vera)
  expect(await shownAfter(2000)).toEqual(['tea'])
  const setAway = async (isAway: boolean) => void (relay.isAway = isAway)
  const setCut = (isCut: boolean) => cluster.ask(vera, async peer => peer.cutNetwork(isCut))
  const setErased = (isErased: boolean) =>
    cluster.ask(ada, peer => (isErased ? peer.eraseMailbox() : peer.refillMailbox()))
  for (const set of [setAway, setCut, setErased]) {
    for (const isOn of [true, false]) {
      await set(isOn)
      await cluster.run(60_000)
    }
    await write(set.name)
    expect(await shownAfter(1000)).toEqual([set.name])
  }

  cluster.crash(ada)
  relay.restart(new Map())
  relay.requests.clear()
  expect(await shownAfter(600_000)).toEqual([setErased.name])
  expect([...relay.requests.keys()].toSorted()).toEqual(['list', 'wait'])
  expect(relay.requests.get('list')).toBeLessThanOrEqual(21)
  expect(relay.requests.get('wait')).toBe(1)
})

test('a viewer whose long polls are refused asks every few seconds', async () => {
  const { cluster, link, vera, write, shownAfter } = await watchedGroup()
  link.tamper = () => ({ wait: () => Promise.reject(new StoreError('ERR_MAILBOX', 'Busy.')) })
  cluster.start(vera)
  await cluster.run(2000)
  await write('jam')
  expect(await shownAfter(7000)).toEqual(['jam'])
})

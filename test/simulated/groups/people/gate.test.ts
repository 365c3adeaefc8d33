/** The check of the roster must not hold up a device that can reach its relay. */
import { expect, test } from 'vitest'
import { gateMs } from '../../../../src/groups/people/rosters/roster-gate.ts'
import { openPageFaults } from '../../../stories/people/open-page.ts'
import { flat } from './flat.ts'

test('open pages go on syncing while HTTP hangs, as over HTTP/2 after a change of network', async () => {
  const { world, relay, ada, ben } = await flat()
  const [writer, reader] = [await world.arrive(ada), await world.arrive(ben)]
  const connect = relay.mailbox.bind(relay)
  const hang = () => new Promise<never>(() => undefined)
  relay.mailbox = id => ({ ...connect(id), list: hang, wait: hang })
  await world.cluster.run(2 * gateMs.lease)
  await world.add(writer, 'tea')
  await world.cluster.run(1000)
  expect(await world.itemsOf(reader)).toEqual(['tea'])
})

test.for(Object.entries(openPageFaults))(
  'an open page trades nothing with a removed person after its lease, despite %s',
  async ([, fault]) => {
    const { world, relay, ben, cy, remove, modifiedPage } = await flat()
    const peer = await world.arrive(ben)
    await world.cluster.run(gateMs.lease / 2)
    const endFault = fault({ relays: [relay], device: ben, peer })
    await remove(cy)
    await world.cluster.run(gateMs.lease)
    const intruder = await modifiedPage()
    await world.add(intruder, 'forged')
    endFault?.()
    await world.add(await ben.open(), 'secret')
    expect(await world.itemsOf(await world.arrive(ben))).toEqual(['secret'])
    expect(await world.itemsOf(intruder)).toEqual(['forged'])
  }
)

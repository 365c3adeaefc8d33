/** Ada's group with Ben and Cy, for the stories that `npm run simulate -- --people` does not draw. */
import { PeopleWorld } from '../../../stories/people/people-world.ts'
import type { PersonDevice } from '../../../stories/people/person-device.ts'
import { membershipOf, ownIdIn } from '../../../../src/groups/people/records/membership.ts'

export const relayUrl = 'https://relay.example'
export const idOf = ({ group }: PersonDevice): string => ownIdIn(group) ?? ''
export const isRemoved = ({ group }: PersonDevice): boolean =>
  membershipOf(group).link.isRemoved === true
export const namesAt = async (device: PersonDevice) =>
  (await device.people()).members.map(({ name }) => name).toSorted()

export async function flat(relays = [relayUrl], stored?: 'without a roster') {
  const world = new PeopleWorld('a flat')
  const ada = await world.join('Ada', world.newInvite(relays), stored ? 'earlier owner' : 'owner')
  const { invite } = ada.group
  const [ben, cy] = [await world.join('Ben', invite), await world.join('Cy', invite)]
  const remove = (removed: PersonDevice, by = ada, force = false) =>
    world.settled(by.person.remove(by.group.id, idOf(removed), { force }))
  /** Cy's modified page, which is online under the first link and meets `victim` there. */
  async function modifiedPage(victim: PersonDevice = ben) {
    const page = world.newPlainPage()
    world.cluster.network.introduce([page.hostOf(invite), victim.host])
    const peer = await page.open(invite)
    await world.settled(peer.refillMailbox()).catch(() => undefined)
    return peer
  }
  return { world, relay: world.relayAt(relayUrl), invite, ada, ben, cy, remove, modifiedPage }
}

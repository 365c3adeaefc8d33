/** In `farewells.json`, Ben has left Ada's group, and Ada has then left it offline. Cy stays. */
import { expect, test } from 'vitest'
import { PeopleWorld } from '../../../stories/people/people-world.ts'
import type { Invite } from '../../../../src/store/api/invite.ts'
import { readFarewells } from '../../../../src/groups/people/cards/farewell-register.ts'
import { readDirectory } from '../../../../src/groups/people/cards/signed-cards.ts'
import { roleOf, withLinkState } from '../../../../src/groups/people/records/membership.ts'
import { checkRoster } from '../../../../src/groups/people/rosters/roster-sync.ts'
import { relayUrl } from './flat.ts'
import stored from './farewells.json' with { type: 'json' }

const { ids } = stored
const invite = stored.invite as Invite

test('the stored farewells are read, and those that wait are sent with their heir', async () => {
  const world = new PeopleWorld('stored farewells')
  const append = (id: string, segment: string) =>
    world.settled(world.relayAt(relayUrl).mailbox(id).append(Buffer.from(segment, 'base64url')))
  await append(stored.mailbox, stored.segment)
  for (const roster of stored.rosters) await append(stored.invite.roster, roster)
  const [ada, reader] = [world.newDevice(), world.newDevice()]
  ada.records.person = { ...ada.records.person, unsentFarewells: stored.unsentFarewells }
  await world.settled(ada.person.sendFarewells())
  reader.add(invite)
  const { host } = reader.app
  const farewells = await world.settled(readFarewells(host, reader.group))
  expect(farewells.map(({ id }) => id)).toEqual([ids.ada, ids.ben])
  const { group } = await world.settled(checkRoster(host, reader.group.id))
  expect(roleOf(group, ids.cy)).toBe('owner')
})

test('a stored farewell waits for the linked device that its former id names', async () => {
  const world = new PeopleWorld('a stored laptop')
  const ada = await world.link(await world.join('Ada', world.newInvite([relayUrl]), 'owner'))
  const former = {
    id: ids.ada,
    signature: '',
    origin: '',
    mayBeInUse: true,
    linkedCopies: ['laptop']
  }
  const { unsentFarewells } = stored
  ada.records.person = { ...ada.records.person, unsentFarewells, formerIds: [former] }
  await world.settled(ada.person.sendFarewells())
  expect(ada.records.person.unsentFarewells).toEqual(unsentFarewells)
})

test("an owner's stored notes say who has come and who has left", async () => {
  const group = withLinkState({ id: 'flat', name: '', invite, movingFrom: [] }, stored.link)
  expect([...(await readDirectory({}, group, [])).memberIds]).toEqual([ids.cy])
})

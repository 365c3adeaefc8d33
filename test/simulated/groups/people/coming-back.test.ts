/** What a removed person's device can still do, and what it brings along when she comes back. */
import { expect, test } from 'vitest'
import type { PersonDevice } from '../../../stories/people/person-device.ts'
import { RunningFiles } from '../../../../src/groups/files/running-files.ts'
import { editCalls } from '../../../../src/groups/people/edits/edit-calls.ts'
import { movedBack } from '../../../../src/groups/people/records/set-aside.ts'
import { groupAheadOf } from '../../../../src/groups/people/rosters/opened-link.ts'
import { checkRoster } from '../../../../src/groups/people/rosters/roster-sync.ts'
import { flat, idOf, isRemoved } from './flat.ts'

const page = 'https://app.example'

async function story() {
  const group = await flat()
  const { world, ada } = group
  return {
    ...group,
    async addOffline(device: PersonDevice, item: string) {
      await world.add(await world.offline(device), item)
      await world.closeAll(1000)
    },
    openLink(device: PersonDevice) {
      device.records.groups = [movedBack(device.group, ada.group.invite)]
    },
    async openInvitation(device: PersonDevice) {
      const { link } = await world.settled(ada.person.invite(ada.group.id, { name: 'Guest', page }))
      await world.settled(device.person.acceptInvitation(link))
    },
    async listed({ app, group: { id } }: PersonDevice) {
      const { edits } = await world.settled(editCalls(app.host).unsentEdits(id))
      return edits.map(({ item }) => item)
    }
  }
}

test('the peer of a removed person refuses writes, on the open page and offline', async () => {
  const { world, ada, cy, remove } = await story()
  await world.visit(ada, 'rent')
  const open = await world.arrive(cy)
  await remove(cy)
  await world.cluster.runUntil(() => isRemoved(cy), 30_000)
  await world.cluster.run(1000)
  const refusal = { code: 'ERR_READ_ONLY', message: expect.stringContaining('no longer in') }
  await expect(world.add(open, 'late')).rejects.toMatchObject(refusal)
  const offline = await world.offline(cy)
  const deleting = async () => offline.update(['items', 'rent'], () => undefined)
  await expect(world.settled(deleting())).rejects.toMatchObject(refusal)
  expect(await world.itemsOf(offline)).toEqual(['rent'])
})

test('a removed person can neither import a backup nor add a photo', async () => {
  const { world, cy, remove } = await story()
  const peer = await world.arrive(cy)
  await remove(cy)
  await world.cluster.runUntil(() => isRemoved(cy), 30_000)
  await world.cluster.run(1000)
  const refusal = { code: 'ERR_READ_ONLY', message: expect.stringContaining('no longer in') }
  await expect(world.settled(peer.import(peer.export()))).rejects.toMatchObject(refusal)
  const unreached = () => Promise.reject(new Error('A simulated device has no files.'))
  const { calls: files } = new RunningFiles(
    {
      peer,
      needed: unreached,
      openDevice: unreached,
      storage: 'files',
      fileBytesMax: 1000,
      cacheBytesMax: 1000,
      changeMemory: unreached,
      unsentFlag: { whileAdding: unreached, update: unreached },
      untilSettled: unreached,
      missingOfPeople: unreached,
      warn: () => undefined
    },
    {
      invite: cy.group.invite,
      earlierLinks: [],
      isFounder: false,
      onTakenOver: unreached,
      onCarried: unreached
    }
  )
  await expect(files.add(new Blob(['photo']))).rejects.toMatchObject(refusal)
  await expect(files.freeUnneeded()).rejects.toMatchObject(refusal)
})

test.for(['openLink', 'openInvitation'] as const)(
  "a removed person's edits are set aside by %s, on each of her devices",
  async way => {
    const { world, ada, cy, remove, addOffline, listed, ...ways } = await story()
    const tablet = await world.link(cy)
    await world.visit(tablet)
    await addOffline(cy, 'milk')
    await addOffline(tablet, 'jam')
    await remove(cy)
    await world.visit(cy)
    await ways[way](cy)
    await world.visit(cy, 'cake')
    for (const device of [cy, tablet, ada]) expect(await world.visit(device)).toEqual(['cake'])
    expect([await listed(cy), await listed(tablet)]).toEqual([['milk'], ['jam']])
  }
)

test.for([
  [true, 'old'],
  [true, 'new'],
  [false, 'old'],
  [false, 'new']
] as const)(
  'her keyring brings no edit along after she has opened the link elsewhere (told: %s, by the %s device)',
  async ([isTold, maker]) => {
    const { world, ada, cy, remove, addOffline, listed } = await story()
    await addOffline(cy, 'milk')
    await remove(cy)
    if (isTold) await world.visit(cy)
    const phone = await world.join('Cy', ada.group.invite)
    await (maker === 'new' ? world.link(phone, cy) : world.link(cy, phone))
    await world.settled(cy.person.syncKeyring('always'))
    for (const device of [cy, ada]) expect(await world.visit(device)).toEqual([])
    expect([isRemoved(cy), await listed(cy)]).toEqual([false, ['milk']])
  }
)

test.for(['openLink', 'openInvitation'] as const)(
  'a newcomer who was left behind brings her edits along by %s',
  async way => {
    const { world, invite, ada, cy, remove, addOffline, ...ways } = await story()
    const dee = world.newDevice()
    dee.add(invite)
    await addOffline(dee, 'milk')
    await remove(cy)
    await world.visit(dee)
    expect(isRemoved(dee)).toBe(true)
    await ways[way](dee)
    for (const device of [dee, ada]) expect(await world.visit(device)).toEqual(['milk'])
  }
)

test.for(['phone', 'tablet'] as const)(
  'a tablet that has never been online in the group brings no edit when her %s is invited again',
  async invited => {
    const { world, ada, cy, remove, addOffline, openInvitation, listed } = await story()
    const tablet = await world.link(cy)
    await addOffline(tablet, 'late')
    await remove(cy)
    const [first, second] = invited === 'phone' ? [cy, tablet] : [tablet, cy]
    await openInvitation(first)
    await world.visit(first)
    for (const device of [first, second]) await world.settled(device.person.syncKeyring('always'))
    for (const device of [ada, tablet]) await world.visit(device)
    expect(await world.visit(ada)).toEqual([])
    expect(await listed(tablet)).toEqual(['late'])
  }
)

test.for([
  { isOut: true, listedBy: 'an amendment' },
  { isOut: true, listedBy: 'a new link' },
  { isOut: false, listedBy: 'a new link' }
])(
  'a tablet that skips rosters, and has not synced its keyring, knows whether she was out: %o',
  async ({ isOut, listedBy }) => {
    const { world, ada, ben, cy, remove, addOffline, openLink, listed } = await story()
    const tablet = await world.link(cy)
    const writer = (await world.arrive(tablet)).peerId
    await world.visit(tablet, 'tea')
    await addOffline(tablet, 'jam')
    await remove(isOut ? cy : ben)
    await world.visit(cy)
    if (isOut) openLink(cy)
    await world.visit(cy)
    if (listedBy === 'an amendment') await world.visit(ada)
    else await world.settled(ada.person.replaceLink(ada.group.id))
    await world.settled(checkRoster(tablet.app.host, tablet.group.id))
    expect(tablet.group.invite.cluster).toBe(ada.group.invite.cluster)
    for (const device of [tablet, ada])
      expect(await world.visit(device)).toEqual(isOut ? ['tea'] : ['jam', 'tea'])
    expect(await listed(tablet)).toEqual(isOut ? ['jam'] : [])
    expect((await ada.people()).personOf(writer)).toMatchObject({ name: 'Cy', isMember: true })
  }
)

test.for(
  [true, false].flatMap(isOut =>
    ['never', 'before', 'after'].flatMap(newKey =>
      ['link', 'invitation'].map(way => ({ isOut, newKey, way }))
    )
  )
)(
  'she finds her group at its new relay, whenever its owners have changed: %o',
  async ({ isOut, newKey, way }) => {
    const { world, relay, ada, ben, cy, remove, addOffline, listed, ...ways } = await story()
    const addOwner = () => world.settled(ada.person.setRole(ada.group.id, idOf(ben), 'owner'))
    await addOffline(cy, 'milk')
    if (newKey === 'before') await addOwner()
    if (isOut) await remove(cy)
    await world.settled(ada.person.moveToRelays(ada.group.id, 'https://new.example'))
    relay.isAway = true
    if (newKey === 'after') await addOwner()
    expect(ada.group.invite.roster === cy.group.invite.roster).toBe(newKey === 'never')
    if (way === 'invitation') await ways.openInvitation(cy)
    else {
      await world.settled(groupAheadOf(cy.app.host, ada.group.invite))
      expect(isRemoved(cy)).toBe(isOut)
      if (isOut) ways.openLink(cy)
    }
    expect(cy.records.groups.map(({ invite }) => invite)).toEqual([ada.group.invite])
    for (const device of [cy, ada]) expect(await world.visit(device)).toEqual(isOut ? [] : ['milk'])
    expect(await listed(cy)).toEqual(isOut ? ['milk'] : [])
  }
)

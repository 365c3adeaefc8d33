/** The rules behind the hooks of `dynamesh/groups/react`. `e2e/groups/group-hooks.test.ts` has the hooks. */
import { expect, test } from 'vitest'
import { linkKindOf } from '../../../src/entry/groups-react.ts'
import { openGroups } from '../../../src/entry/groups.ts'
import { groupStatusOf, type StatusFacts } from '../../../src/integrations/react/group-status.ts'
import { createInvite } from '../../../src/platforms/invite.ts'
import { inviteLink } from '../../../src/store/engine/invite/invite.ts'
import { deviceLinkOf } from '../../../src/groups/people/keyrings/device-link.ts'
import { readOnlyInvite } from '../../../src/store/peer/read-only-invite.ts'
import {
  invitationLinkOf,
  readInvitationLink
} from '../../../src/groups/people/invitations/invitation-link.ts'
import { keyPairOf } from '../../../src/groups/people/keys/person-key.ts'

type Facts = Partial<
  StatusFacts['group'] & StatusFacts['state'] & Omit<StatusFacts, 'group' | 'state'>
>

const synced = {
  hasUnsentEdits: false,
  isReadOnly: false,
  isKnown: true,
  online: [],
  isShared: true,
  isReceiving: false,
  mailbox: 'synced',
  firstSync: 'complete',
  isSaving: false,
  hasNetwork: true
} as const

test.each<[Facts, string]>([
  [{}, 'synced good'],
  [{ isSaving: true, isRemoved: true }, 'saving busy'],
  [{ isRemoved: true, hasUnsentEdits: true }, 'removed warning stuck'],
  [{ isJoining: true, isKnown: false }, 'joining busy'],
  [{ isJoining: true, mailbox: 'full' }, 'full warning'],
  [{ mailbox: 'checking' }, 'checking busy'],
  [{ mailbox: 'erased' }, 'withdrawn warning'],
  [{ mailbox: 'away', isShared: false }, 'disconnected warning stuck'],
  [{ mailbox: 'away', online: ['ben'] }, 'direct warning'],
  [{ isShared: false }, 'sending busy'],
  [{ hasUnsentEdits: true }, 'sending busy'],
  [{ hasUnsentEdits: true, isReadOnly: true }, 'synced good'],
  [{ hasUnsentEdits: true, hasOnlySetAsideEdits: true }, 'synced good'],
  [{ isReceiving: true }, 'receiving busy'],
  [{ firstSync: 'partial' }, 'waiting busy'],
  [{ hasNetwork: false }, 'offline warning']
])('the status of %j is %s', (changed, expected) => {
  const facts = { ...synced, ...changed }
  const { word, tone, hasStuckEdits } = groupStatusOf({ ...facts, group: facts, state: facts })
  expect(`${word} ${tone}${hasStuckEdits ? ' stuck' : ''}`).toBe(expected)
})

test('a link keeps its kind when it is cut short, and a route is no link', () => {
  const [page, relays] = ['https://app.example/', ['https://relay.example']]
  const group = inviteLink(page, createInvite({ relays }))
  const device = deviceLinkOf(page, { ...keyPairOf(new Uint8Array(32)), relays })
  expect([group, group.slice(0, -3)].map(linkKindOf)).toEqual(['group', 'group'])
  expect([device, device.slice(0, -3)].map(linkKindOf)).toEqual(['device', 'device'])
  for (const other of ['', page, `${page}#/lists/1`, `${page}?keyring=1#help`])
    expect(linkKindOf(other)).toBeUndefined()
})

test("join ignores an app's own field `invitation`, as release 0.9.0 does", async () => {
  const [page, token] = ['https://app.example/', 'ab'.repeat(32)]
  const groups = openGroups({ relays: 'https://relay.example' })
  const ownLinks = [
    `${page}#invitation=to-the-races`,
    `${page}#invitation=${token.slice(0, 40)}&from=mail`,
    `${page}#/races?invitation=${token.slice(0, 40)}&relay=1`
  ]
  for (const link of ownLinks) expect(await groups.join(link)).toBeUndefined()
  const invitation = invitationLinkOf(page, { secret: token, relay: 'https://relay.example' })
  expect(linkKindOf(invitation)).toBe('invitation')
  await expect(groups.join(invitation)).rejects.toMatchObject({ code: 'ERR_INVITE' })
})

test('a link that is cut off anywhere after its first "=" says so', async () => {
  const [page, relay] = ['https://app.example/', 'https://relay.example']
  const groups = openGroups({ relays: relay })
  const invite = { ...createInvite({ relays: relay }), roster: 'cd'.repeat(32) }
  const cutsOf = (link: string) =>
    Array.from(link, (_, length) => link.slice(0, length)).filter(cut => cut.includes('='))
  for (const link of [invite, readOnlyInvite(invite)].map(each => inviteLink(page, each)))
    for (const cut of cutsOf(link)) {
      expect(linkKindOf(cut)).toBe('group')
      await expect(groups.join(cut)).rejects.toThrow('cut short')
    }
  for (const cut of cutsOf(invitationLinkOf(page, { secret: 'ab'.repeat(32), relay }))) {
    expect([linkKindOf(cut), linkKindOf(`${cut}…`)]).toEqual(['invitation', 'invitation'])
    expect(() => readInvitationLink(cut)).toThrow('cut short')
    await expect(groups.join(cut)).rejects.toMatchObject({ code: 'ERR_INVITE' })
  }
})

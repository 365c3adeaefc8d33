/** Fixed vectors. The keys in `format-1.json` guard nothing: the person's is test 1 of RFC 8032. */
import { expect, test } from 'vitest'
import { fromHex, toHex } from '../../../../src/dynamo/core/bytes/bytes.ts'
import { PeopleWorld } from '../../../stories/people/people-world.ts'
import type { Invite } from '../../../../src/store/api/invite.ts'
import { inviteLink, readInvite } from '../../../../src/store/engine/invite/invite.ts'
import { hpkeOpen, hpkeSeal } from '../../../../src/groups/people/keys/hpke.ts'
import { keyPairOf, unseal } from '../../../../src/groups/people/keys/person-key.ts'
import { checkRoster } from '../../../../src/groups/people/rosters/roster-sync.ts'
import { parsedRoster } from '../../../../src/groups/people/formats/stored-roster.ts'
import { utf8 } from '../../../../src/store/support/text.ts'
import vectors from './format-1.json' with { type: 'json' }

const hex = (text: string) => fromHex(text) as Uint8Array

test('sealing gives the vector A.1.1 of RFC 9180', () => {
  const context = { info: utf8('Ode on a Grecian Urn'), associated: utf8('Count-0') }
  const plain = utf8('Beauty is truth, truth beauty')
  const publicKey = hex('3948cfe0ad1ddb695d780e59077195da6c56506b027329794ab02bca80815c4d')
  const privateKey = hex('4612c550263fc8ad58375df3f557aac531d26850903e55a9f23f21d8534e8ac8')
  const ephemeralKey = hex('52c4a758a802cd8b936eceea314432798d5baf2d7e9235dc084ab1b9cfa2f736')
  const sealed = hpkeSeal(publicKey, plain, context, ephemeralKey)
  expect(toHex(sealed)).toBe(
    '37fda3567bdbd628e88668c3c8d7e97d1d1253b6d4ea6d44c150f741f1bf4431' +
      'f938558b5d72f1a23810b4be2ab4f84331acc02fc97babc53a52ae8218a355a96d8770ac83d07bea87e13c512a'
  )
  expect(toHex(hpkeOpen(privateKey, sealed, context))).toBe(toHex(plain))
})

test('a sealed link opens only with its key, in its roster', () => {
  const { key, roster, next } = vectors
  const sealed = roster.people[0]?.sealed ?? ''
  expect(keyPairOf(hex(key.seed)).id).toBe(
    'd75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a'
  )
  expect(unseal(key, sealed, roster.link)).toContain(next.secret)
  expect(unseal(key, sealed, '0'.repeat(32))).toBeUndefined()
  expect(unseal(keyPairOf(new Uint8Array(32)), sealed, roster.link)).toBeUndefined()
})

test("a device link, a keyring and a roster of format 1 lead to the group's next link", async () => {
  const world = new PeopleWorld('format 1')
  const store = (id: string | undefined, segment: string) =>
    world.settled(
      world
        .relayAt('https://relay.example')
        .mailbox(id ?? '')
        .append(Uint8Array.from(Buffer.from(segment, 'base64')))
    )
  await store(vectors.key.id, vectors.rosterSegment)
  await store(vectors.keyring.keyrings[0]?.id, vectors.keyringSegment)
  const device = world.newDevice()
  await world.settled(device.person.linkDevice(vectors.deviceLink, { confirm: () => true }))
  expect(device.group).toMatchObject({ name: 'Flat', invite: readInvite(vectors.link) })
  const { group } = await world.settled(checkRoster(device.app.host, device.group.id))
  expect(group.invite).toEqual(vectors.next)
})

test('a roster may have further fields, but no later format', () => {
  const read = (fields: object) => parsedRoster(JSON.stringify({ ...vectors.roster, ...fields }))
  expect(read({ later: true })).toMatchObject(vectors.roster)
  expect(read({ format: 2 })).toBeUndefined()
  expect(read({ format: 3 })).toBeUndefined()
})

test("a link has its roster under a checksum, beside an app's own field of that name", () => {
  expect(
    inviteLink('https://app.example/', readInvite(`${vectors.link}&roster=monday`) as Invite)
  ).toBe(vectors.link)
  expect(() => readInvite(vectors.link.replace('roster=d7', 'roster=d8'))).toThrow(/damaged/)
})

/**
 * Fixed vectors. In `lockout.json`, Ben has locked a device out, and waits for an owner. Cy was removed
 * and is invited again. The keys guard nothing.
 */
import { expect, test } from 'vitest'
import { PeopleWorld } from '../../../stories/people/people-world.ts'
import type { Invite } from '../../../../src/store/api/invite.ts'
import { keyringOf } from '../../../../src/groups/people/keyrings/keyring.ts'
import { requestRegisterKeys } from '../../../../src/groups/people/lockouts/lockout-register.ts'
import {
  codeOf,
  isSignedByAll,
  signedRequest
} from '../../../../src/groups/people/records/lockout-request.ts'
import { storedKeyringOf } from '../../../../src/groups/people/keyrings/keyring-format.ts'
import * as node from './by-node-crypto.ts'
import vectors from './lockout.json' with { type: 'json' }

const { oldKey, newKey, requests } = vectors
const invite = vectors.invite as Invite
const keyrings = [vectors.keyringTwo, vectors.keyringThree]
const relay = 'https://relay.example'

test('the sources make the same request and the same code, and find their register', () => {
  expect({ format: 1, requests: [signedRequest(newKey, [oldKey])] }).toEqual(requests.document)
  expect(requests.document.requests.map(isSignedByAll)).toEqual([true])
  expect(codeOf(newKey.id)).toBe(vectors.code)
  const { id, readKey } = requestRegisterKeys(invite)
  expect(node.documentIn(requests.segment, id, Buffer.from(readKey))).toEqual(requests.document)
})

test('node:crypto reads the register, and makes the same request and the same code', () => {
  const secret = node.derive(invite.secret, invite.cluster, 'read').toString('hex')
  const mailboxId = node.idOf(node.derive(secret, 'dynamesh lockouts 1', 'sign'))
  expect(mailboxId).toBe(requests.mailbox)
  const statement = `dynamesh lockout 1 ${newKey.id} ${oldKey.id}`
  const signatures = [newKey, oldKey].map(({ seed }) => node.sign(node.hex(seed), statement))
  expect(
    node.documentIn(requests.segment, mailboxId, node.derive(secret, 'dynamesh lockouts 1', 'read'))
  ).toEqual({ format: 1, requests: [{ newId: newKey.id, oldIds: [oldKey.id], signatures }] })
  const hash = BigInt(`0x${node.sha256(`dynamesh lockout code 1 ${newKey.id}`).toString('hex')}`)
  expect(String(hash % 10n ** 20n).padStart(20, '0')).toBe(vectors.code.replaceAll(' ', ''))
})

test.for(keyrings)('node:crypto opens a keyring of format $document.format', vector => {
  const fields = new URLSearchParams(new URL(vector.deviceLink).hash.slice(1))
  const seed = fields.get('keyring') ?? ''
  expect(fields.get('check')).toBe(node.checksumOf('dynamesh device link 1', seed, relay))
  const readKey = node.derive(seed, 'dynamesh keyring 1', 'read')
  expect(node.documentIn(vector.segment, node.idOf(node.hex(seed)), readKey)).toEqual(
    vector.document
  )
})

test.for(keyrings)(
  'a new device takes a keyring of format $document.format whole',
  async vector => {
    const { document, segment, deviceLink } = vector
    const world = new PeopleWorld('a keyring')
    const mailbox = world.relayAt(relay).mailbox(document.keyrings[0]?.id ?? '')
    await world.settled(mailbox.append(Uint8Array.from(Buffer.from(segment, 'base64'))))
    const { person, records } = world.newDevice()
    await world.settled(person.linkDevice(deviceLink, { confirm: () => true }))
    const groups = document.groups.map(entry => ({ ...entry, copies: [records.groups[0]?.id] }))
    expect(storedKeyringOf(keyringOf(records.person, records.groups))).toMatchObject({
      ...document,
      groups
    })
  }
)

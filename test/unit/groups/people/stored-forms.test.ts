/**
 * Each release in `stored-forms.json` has written its part of that file. With 0.10.0, Ada made Ben
 * a viewer, replaced the link, and locked a device out. 0.9.0 merged her newer link into her
 * earlier keyring.
 */
import { expect, test } from 'vitest'
import {
  isStoredKeyring,
  keyringFrom,
  storedKeyringOf,
  type StoredKeyring
} from '../../../../src/groups/people/keyrings/keyring-format.ts'
import { keyringOf } from '../../../../src/groups/people/keyrings/keyring.ts'
import type { KnownGroup } from '../../../../src/groups/people/records/host.ts'
import { isOwner, membershipOf } from '../../../../src/groups/people/records/membership.ts'
import {
  groupFrom,
  personFrom,
  storedGroupOf,
  storedPersonOf,
  type StoredGroup,
  type StoredPerson
} from '../../../../src/groups/people/records/stored-form.ts'
import { leftLinksOf, storagesToMerge } from '../../../../src/store/peer/left-links.ts'
import fixture from './stored-forms.json' with { type: 'json' }

const written = fixture['0.10.0']
const read = (stored: unknown) => groupFrom<KnownGroup>(stored as StoredGroup)
const [owner, viewer] = [read(written.owner), read(written.viewer)]
const person = personFrom(written.person as StoredPerson)

test('the records of 0.10.0 are read under plain names', () => {
  expect(JSON.stringify([owner, viewer, person])).not.toMatch(/Two"|NewerRelease|"last"/)
  const { link, forwards } = membershipOf(owner)
  expect([isOwner(owner), link.roster?.format, link.seen.length]).toEqual([true, 2, 1])
  expect(forwards.map(({ key }) => key?.id)).toEqual(forwards.map(({ signer }) => signer))
  expect(leftLinksOf(owner)).toHaveLength(3)
  expect(storagesToMerge(viewer).map(({ setAsideLinks }) => setAsideLinks?.length)).toEqual([1])
  expect(person.keyrings).toHaveLength(1)
})

test('they are written as 0.10.0 has written them', () => {
  expect([owner, viewer].map(storedGroupOf)).toEqual([written.owner, written.viewer])
  expect(storedPersonOf(person)).toEqual(written.person)
})

test('they give the same keyring to the byte, since a device stores its hash', () => {
  expect(JSON.stringify(storedKeyringOf(keyringOf(person, [owner])))).toBe(
    JSON.stringify(written.keyringAfterLockout)
  )
})

test.for([written.keyring, written.keyringAfterLockout])(
  'a keyring of format $format is read with its roster, and written as it was',
  stored => {
    expect(isStoredKeyring(stored)).toBe(true)
    const keyring = keyringFrom(stored as StoredKeyring)
    expect(keyring.isFromLockout).toBe(stored.format === 2)
    expect(keyring.groups.map(({ roster }) => roster?.format)).toEqual([2])
    expect(storedKeyringOf(keyring)).toEqual(stored)
  }
)

test('a roster that 0.9.0 has left beside a newer link is dropped', () => {
  const stored = fixture['0.9.0'].keyring as StoredKeyring
  expect(stored.groups.map(({ rosterTwo }) => rosterTwo?.format)).toEqual([2])
  expect(keyringFrom(stored).groups.map(({ roster }) => roster)).toEqual([undefined])
})

/** Any member can name any 32 bytes as an id, also bytes for which no private key exists. */
import { expect, test } from 'vitest'
import { isSignedByAll } from '../../../../src/groups/people/records/lockout-request.ts'
import { sealFor } from '../../../../src/groups/people/keys/person-key.ts'
import { verifierOf } from '../../../../src/groups/people/keys/signatures.ts'
import { isSignedByBoth } from '../../../../src/groups/people/keys/same-person.ts'

const neutral = '01'.padEnd(64, '0')
/** By the rules of ZIP 215, this signs every text for every point of low order. */
const universal = neutral.padEnd(128, '0')

test.for([
  ['the neutral point', neutral],
  ['a point of order 4', '0'.repeat(64)],
  ['an unreduced point', `ee${'ff'.repeat(30)}7f`],
  ['no point', '02'.padEnd(64, '0')]
] as const)('an id that is %s signs nothing, and gets no link', async ([, id]) => {
  const signatures = [universal, universal]
  expect(isSignedByAll({ newId: id, oldIds: [id], signatures })).toBe(false)
  expect(await isSignedByBoth({ person: id, sameAs: id, signatures }, verifierOf())).toBe(false)
  const random = { randomBytes: (count: number) => new Uint8Array(count).fill(7) }
  expect(sealFor(id, 'a secret', 'a link', random)).toBeUndefined()
})

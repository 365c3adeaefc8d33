/** The format of a signed card, and the signatures that a platform supplies for it. */
import { createPublicKey, verify } from 'node:crypto'
import { ed25519 } from '@noble/curves/ed25519.js'
import { expect, onTestFinished, test, vi } from 'vitest'
import { personSignatures } from '../../../../src/groups/browser/people/person-signatures.ts'
import type { RangeEntry } from '../../../../src/store/api/requests.ts'
import { inviteOf } from '../../../../src/store/engine/invite/invite.ts'
import { newSecret } from '../../../../src/store/engine/input/secret.ts'
import type { Card } from '../../../../src/groups/people/records/host.ts'
import { withKeys } from '../../../../src/groups/people/records/membership.ts'
import { keyBytesOf, keyPairOf } from '../../../../src/groups/people/keys/person-key.ts'
import { signaturesMax } from '../../../../src/groups/people/keys/signatures.ts'
import {
  believedPeople,
  readDirectory,
  signCard
} from '../../../../src/groups/people/cards/signed-cards.ts'
import vector from './signed-card.json' with { type: 'json' }

const [further, main] = [keyPairOf(keyBytesOf(vector.seed)), keyPairOf(keyBytesOf(vector.mainSeed))]
const invite = {
  ...inviteOf(newSecret({ bytes: length => new Uint8Array(length) }), {
    relays: ['https://relay.example']
  }),
  firstCluster: vector.origin
}
const group = withKeys({ id: 'flat', name: '', invite, movingFrom: [] }, [further, main])
const { signature, ...unsigned } = vector.card as Card
const bytes = Buffer.from(vector.statement)
const entriesOf = (cards: readonly Card[]) =>
  cards.map(card => ({ texts: [JSON.stringify(card)] }) as unknown as RangeEntry)

function withoutNativeEd25519(): void {
  const spy = vi.spyOn(crypto.subtle, 'importKey').mockRejectedValue(new Error('NotSupportedError'))
  onTestFinished(() => spy.mockRestore())
}

test.each(['WebCrypto', 'the library'])('%s signs and verifies the test vector', async by => {
  if (by === 'the library') withoutNativeEd25519()
  const host = { signatures: personSignatures() }
  expect(await signCard(host, group, unsigned)).toEqual(vector.card)
  const altered = { ...unsigned, name: { text: 'Eve', version: 9 }, signature: signature ?? '' }
  const entries = entriesOf([vector.card as Card, { ...altered, signatures: [] }])
  const { cards } = await readDirectory(host, group, entries)
  expect(cards.map(({ sameAs }) => sameAs)).toEqual([main.id, undefined])
  const { personOf } = await believedPeople(host, group, entries)
  expect(personOf(further.id)).toMatchObject({ name: vector.card.name.text, isNameSigned: true })
})

test('a second reader confirms the statement of the test vector', () => {
  const x = Buffer.from(further.id, 'hex').toString('base64url')
  const key = createPublicKey({ format: 'jwk', key: { kty: 'OKP', crv: 'Ed25519', x } })
  expect(verify(null, bytes, key, Buffer.from(signature ?? '', 'hex'))).toBe(true)
})

test('a malformed id, a key of small order and a scalar out of range give false', async () => {
  const port = personSignatures()
  const good = Buffer.from(signature ?? '', 'hex')
  const neutral = `01${'00'.repeat(31)}`
  const scalar = BigInt(`0x${Buffer.from(good.subarray(32).toReversed()).toString('hex')}`)
  const large = (scalar + ed25519.Point.CURVE().n).toString(16).padStart(64, '0')
  const malleated = Buffer.concat([good.subarray(0, 32), Buffer.from(large, 'hex').toReversed()])
  const verdicts = await Promise.all([
    port.verify(further.id, bytes, good),
    port.verify('no id', bytes, good),
    port.verify('f'.repeat(64), bytes, good),
    port.verify(further.id, bytes, good.subarray(1)),
    port.verify(further.id, bytes, malleated),
    // The equation holds for this signature and any message.
    port.verify(neutral, bytes, Buffer.from(neutral + '00'.repeat(32), 'hex'))
  ])
  expect(verdicts).toEqual([true, false, false, false, false, false])
})

test('a signature is verified once, and a flood of cards only up to the bound', async () => {
  const check = vi.fn(async () => false)
  const host = { signatures: { ...personSignatures(), verify: check } }
  const { sameAs: _sameAs, ...card } = vector.card as Card
  await believedPeople(host, group, entriesOf([card, { ...card, link: 'another' }]))
  await believedPeople(host, group, entriesOf([card]))
  expect(check).toHaveBeenCalledTimes(1)
  const flood = Array.from({ length: signaturesMax + 50 }, (_, n) => ({ ...card, device: `${n}` }))
  await believedPeople(host, group, entriesOf(flood))
  expect(check).toHaveBeenCalledTimes(1 + signaturesMax)
})

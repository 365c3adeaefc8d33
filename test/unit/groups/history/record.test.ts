/** The test vector of a signed record, format 1. Stored records must verify in every later release. */
import { createHash } from 'node:crypto'
import { ed25519 } from '@noble/curves/ed25519.js'
import { expect, test } from 'vitest'
import { personSignatures } from '../../../../src/groups/browser/people/person-signatures.ts'
import {
  fitsId,
  prefixOf,
  signRecord,
  verifyRecord,
  type Change
} from '../../../../src/groups/history/record.ts'
import { keyBytesOf } from '../../../../src/groups/people/keys/person-key.ts'
import { textOf, utf8 } from '../../../../src/store/support/text.ts'
import vector from './record-1.json' with { type: 'json' }

const { sign, verify } = personSignatures()
const publicKey = ed25519.getPublicKey(keyBytesOf(vector.seed))
const key = { id: Buffer.from(publicKey).toString('hex'), seed: vector.seed }
const stored = { id: vector.id, bytes: utf8(vector.value) }
const digestOf = (text: string) => createHash('sha256').update(text).digest('hex').slice(0, 32)

test('a record is signed as its test vector, which is built as the README says', async () => {
  const signer = { id: key.id, sign: (bytes: Uint8Array) => sign(key, bytes) }
  const salt = Buffer.from(vector.salt, 'hex')
  const { id, bytes } = await signRecord(vector.change as Change, vector.place, signer, salt)
  expect([id, textOf(bytes)]).toEqual([vector.id, vector.value])
  expect(id).toBe(`01a3185c50000003${digestOf(vector.value)}`)
  expect([prefixOf('entry', 'milk'), digestOf('milk')]).toEqual([
    vector.entryPrefix,
    vector.entryPrefix
  ])
  const statement = `dynamesh history record 1\n["flat","items:shop"]\n${vector.value.slice(128)}`
  const signature = Buffer.from(vector.value.slice(0, 128), 'hex')
  expect(ed25519.verify(signature, utf8(statement), publicKey)).toBe(true)
})

test('the test vector verifies, and not with a byte changed', async () => {
  expect(fitsId(stored)).toBe(true)
  expect(await verifyRecord(stored, vector.place, verify)).toMatchObject({
    ...vector.change,
    user: key.id
  })
  for (let at = 0; at < stored.bytes.length; at += 5) {
    const altered = {
      ...stored,
      bytes: stored.bytes.map((byte, each) => (each === at ? byte ^ 1 : byte))
    }
    expect(fitsId(altered)).toBe(false)
    expect(await verifyRecord(altered, vector.place, verify)).toBeUndefined()
  }
})

test('a body that is nested too deeply is no record, whoever has signed it', async () => {
  const deep = vector.value.replace('"Milk"', '['.repeat(50_000) + ']'.repeat(50_000))
  expect(
    await verifyRecord({ ...stored, bytes: utf8(deep) }, vector.place, async () => true)
  ).toBeUndefined()
})

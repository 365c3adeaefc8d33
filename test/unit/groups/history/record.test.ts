/** The test vectors of signed records. Stored records must verify in every later release. */
import { createHash } from 'node:crypto'
import { ed25519 } from '@noble/curves/ed25519.js'
import { expect, test } from 'vitest'
import { personSignatures } from '../../../../src/groups/browser/people/person-signatures.ts'
import {
  entryPrefixOne,
  verifyRecordOne
} from '../../../../src/groups/history/earlier-releases/format-one.ts'
import { signManifest, verifyManifest } from '../../../../src/groups/history/manifest.ts'
import {
  decodeBody,
  encodeBody,
  idOf,
  partBytesMax,
  partsOf,
  prefixOf,
  type RecordBody
} from '../../../../src/groups/history/record.ts'
import { keyBytesOf } from '../../../../src/groups/people/keys/person-key.ts'
import { textOf, utf8 } from '../../../../src/store/support/text.ts'
import one from './record-1.json' with { type: 'json' }
import two from './record-2.json' with { type: 'json' }

const { sign, verify } = personSignatures()
const publicKey = ed25519.getPublicKey(keyBytesOf(one.seed))
const key = { id: Buffer.from(publicKey).toString('hex'), seed: one.seed }
const digestOf = (text: string) => createHash('sha256').update(text).digest('hex').slice(0, 32)
const flipped = (text: string, at: number) =>
  utf8(text).map((byte, each) => (each === at ? byte ^ 1 : byte))

test('a record is stored as its test vector, which is built as the README says', async () => {
  const signer = { id: key.id, sign: (bytes: Uint8Array) => sign(key, bytes) }
  const body = encodeBody(two.body as RecordBody, Buffer.from(one.salt, 'hex'))
  const item = prefixOf('milk') + idOf(two.body.at, 3, body)
  const manifest = await signManifest({ deletes: [], others: [item] }, one.place, signer)
  expect([item, textOf(partsOf(manifest.id, body)[0] as Uint8Array)]).toEqual(two.record)
  expect([manifest.id, textOf(manifest.bytes)]).toEqual(two.manifest)

  const [[, value = ''], [id = '', signed = '']] = [two.record, two.manifest]
  const position = '01a3185c50000003'
  expect(item).toBe(digestOf('milk').slice(0, 16) + position + digestOf(value.slice(49)))
  expect([id, value.slice(0, 49)]).toEqual([position + digestOf(signed), `${id}0`])
  const statement = `dynamesh history manifest 2\n["flat","items:shop"]\n${signed.slice(128)}`
  const signature = Buffer.from(signed.slice(0, 128), 'hex')
  expect(ed25519.verify(signature, utf8(statement), publicKey)).toBe(true)
})

test('the manifest of the test vector verifies, and not with a byte changed', async () => {
  const [id = '', signed = ''] = two.manifest
  const manifest = { user: key.id, deletes: [], others: [two.record[0]] }
  expect(await verifyManifest({ id, bytes: utf8(signed) }, one.place, verify)).toEqual(manifest)
  for (let at = 0; at < signed.length; at += 5) {
    const bytes = flipped(signed, at)
    const altered = { id: idOf(two.body.at, 3, bytes), bytes }
    expect(await verifyManifest(altered, one.place, verify)).toBeUndefined()
  }
})

test('the test vector of format 1 verifies, and not with a byte changed', async () => {
  expect(entryPrefixOne('milk')).toBe(one.entryPrefix)
  expect(await verifyRecordOne(one.id, utf8(one.value), one.place, verify)).toMatchObject({
    body: one.change,
    user: key.id
  })
  for (let at = 0; at < one.value.length; at += 5) {
    const bytes = flipped(one.value, at)
    for (const id of [one.id, idOf(one.change.at, 3, bytes)])
      expect(await verifyRecordOne(id, bytes, one.place, verify)).toBeUndefined()
  }
})

test('a body that is nested too deeply is no record, whoever has signed it', () => {
  const body = one.value.slice(128)
  expect(decodeBody(utf8(body))).toBeDefined()
  const deep = body.replace('"Milk"', '['.repeat(50_000) + ']'.repeat(50_000))
  expect(decodeBody(utf8(deep))).toBeUndefined()
})

test('no part ends inside a character, or inside the path of a file', () => {
  const path = `group/1234/${'ab'.repeat(16)}`
  for (let shift = 0; shift < 50; shift += 7) {
    const body = `${'ü'.repeat(partBytesMax / 2 - 25)}${' '.repeat(shift)}"${path}"${'ü'.repeat(9)}`
    const parts = partsOf('', utf8(body)).map(part => textOf(part) ?? expect.unreachable())
    expect([parts.join(''), parts.some(part => part.includes(path))]).toEqual([`1${body}`, true])
  }
})

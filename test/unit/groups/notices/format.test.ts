/** The format of notices against the vectors of its README, and against `node:crypto`. */
import { createDecipheriv, createHmac, createPublicKey, hash, verify } from 'node:crypto'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { toHex } from '../../../../src/dynamo/core/bytes/bytes.ts'
import { mailboxKeys, readOnlySecretOf } from '../../../../src/store/mailbox/format/keys.ts'
import { noticeKeys, pseudonymOf, type NoticeKeys } from '../../../../src/groups/notices/keys.ts'
import { encodeRequest } from '../../../../src/relay-formats/push.ts'
import { openNotice, sealNotice } from '../../../../src/groups/notices/sealed-notice.ts'
import { readText } from '../../../setup/project.ts'

const [, block = ''] =
  /notice-vectors\.txt\n([^`]*)/.exec(readText('src/groups/notices/README.md')) ?? []
const vector = (name: string): string =>
  new RegExp(`^${name}  +(.*)`, 'm').exec(block.replaceAll(/\n +/g, ''))?.[1] ?? ''
const keys = noticeKeys(vector('secret'), vector('cluster')) as NoticeKeys
const device = pseudonymOf(keys, 'ada')
const pizza = { device, number: 1, title: 'Flat', body: 'Pizza, 9.00' }

test('the keys and a notice have the bytes that the README states', async () => {
  const hmac = (use: string) =>
    createHmac('sha256', keys.signingKey).update(`dynamesh push 1 ${use}`).digest('hex')
  expect([toHex(keys.noticeKey), device]).toEqual([vector('notice key'), vector('pseudonym')])
  expect([toHex(keys.noticeKey), device]).toEqual([
    hmac('notice'),
    hmac('pseudonym ada').slice(0, 32)
  ])
  const text = await sealNotice(keys.noticeKey, pizza, new Uint8Array(12))
  expect(hash('sha256', text)).toBe(vector('notice hash'))
  const sealed = Buffer.from(text, 'base64url')
  const decipher = createDecipheriv('aes-256-gcm', keys.noticeKey, sealed.subarray(1, 13))
  const plain = decipher.setAuthTag(sealed.subarray(-16)).update(sealed.subarray(13, -16))
  expect(plain.toString() + decipher.final().toString()).toBe(
    [device, 1, 'Flat', 'Pizza, 9.00'].join('\0').padEnd(1024, '\0')
  )
})

test('a request signs the text that the README states', () => {
  const body = Buffer.from(encodeRequest(keys, { action: 'unsubscribe', device, number: 2 }))
  const [payload, signature] = [body.subarray(0, -64), body.subarray(-64)]
  expect([payload.toString(), toHex(signature)]).toEqual([vector('payload'), vector('signature')])
  const x = Buffer.from(keys.id, 'hex').toString('base64url')
  const key = createPublicKey({ format: 'jwk', key: { kty: 'OKP', crv: 'Ed25519', x } })
  const text = `dynamesh push 1\n${keys.id}\nunsubscribe\n${hash('sha256', payload)}`
  expect(verify(null, Buffer.from(text), key, signature)).toBe(true)
})

test('any text comes back as its own beginning, in a notice of one size', async () => {
  const texts = fc.string({ unit: 'binary', maxLength: 400, size: 'max' })
  const number = Number.MAX_SAFE_INTEGER
  await fc.assert(
    fc.property(texts, texts, async (title, body) => {
      const sealed = await sealNotice(keys.noticeKey, { device, number, title, body })
      const opened = await openNotice(keys.noticeKey, sealed)
      expect([sealed.length, opened?.device, opened?.number]).toEqual([1404, device, number])
      for (const [given, got = '', bytesMax] of [
        [title.replaceAll('\0', ''), opened?.title, 200],
        [body.replaceAll('\0', ''), opened?.body, 750]
      ] as const) {
        expect(given.startsWith(got)).toBe(true)
        expect(got === given || Buffer.byteLength(got) > bytesMax - 4).toBe(true)
      }
    }),
    { numRuns: 25 }
  )
})

test('a viewer has no key, and a changed notice does not open', async () => {
  const viewer = readOnlySecretOf(mailboxKeys(vector('secret'), vector('cluster')))
  expect(noticeKeys(viewer, vector('cluster'))).toBeUndefined()
  const sealed = Buffer.from(await sealNotice(keys.noticeKey, pizza), 'base64url')
  expect(await openNotice(keys.noticeKey, sealed.toString('base64url'))).toEqual(pizza)
  for (const at of [0, 1, 50, sealed.length - 1]) {
    const changed = Buffer.from(sealed.map((byte, index) => (index === at ? byte ^ 1 : byte)))
    expect(await openNotice(keys.noticeKey, changed.toString('base64url'))).toBeUndefined()
  }
})

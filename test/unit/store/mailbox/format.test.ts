/** Format 1 of a mailbox. The vectors are those of `src/store/mailbox/README.md`, and never change. */
import { createHash, hkdfSync } from 'node:crypto'
import { inflateRawSync } from 'node:zlib'
import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { toHex } from '../../../../src/dynamo/core/bytes/bytes.ts'
import type { Actor, PeerId, RequestId } from '../../../../src/dynamo/core/identifiers.ts'
import { itemKey } from '../../../../src/dynamo/core/ring/two-part-key.ts'
import { position } from '../../../../src/dynamo/core/ring/position.ts'
import { emptyContext } from '../../../../src/dynamo/core/versions/causal-context.ts'
import { putSibling } from '../../../../src/dynamo/core/versions/puts.ts'
import { emptyRecord } from '../../../../src/dynamo/core/versions/record.ts'
import { nativeCipher } from '../../../../src/platforms/mailbox-cipher.ts'
import { portableCipher } from '../../../../src/store/mailbox/format/cipher.ts'
import { openBody, sealSegment } from '../../../../src/store/mailbox/format/body.ts'
import { decodeEntry, entryOf } from '../../../../src/store/mailbox/format/entry.ts'
import { encodeHeader, readEnvelope } from '../../../../src/relay-formats/envelope.ts'
import { isSignedFor } from '../../../../src/relay-formats/signature.ts'
import { mailboxKeys } from '../../../../src/store/mailbox/format/keys.ts'
import { isListing, listingDigest, segmentName } from '../../../../src/relay-formats/listing.ts'
import { decodeManifest, encodeManifest } from '../../../../src/store/mailbox/member/manifest.ts'
import { SegmentReader } from '../../../../src/store/mailbox/member/segment-reader.ts'
import { utf8 } from '../../../../src/store/support/text.ts'
import { readText } from '../../../setup/project.ts'
import { virtualClock } from '../../../setup/virtual-clock.ts'

const [, page = ''] = readText('src/store/mailbox/README.md').split('### Test vectors')
const vector = (name: string): string =>
  new RegExp(`^${name} +(\\S+(?:\\n +\\S+)*)`, 'm').exec(page)?.[1]?.replaceAll(/\s/g, '') ?? ''
const bytesOf = (name: string) => Uint8Array.from(Buffer.from(vector(name), 'hex'))

const keys = mailboxKeys(vector('secret'), vector('cluster'))
const fixed = bytesOf('segment')
const entry = entryOf(
  position(utf8('cart')),
  utf8('cart'),
  putSibling(emptyRecord, emptyContext, {
    dot: { actor: 'aa'.repeat(12) as Actor, counter: 1 },
    request: 'bb'.repeat(16) as RequestId,
    wallTime: 1024,
    value: utf8('milk')
  })
)
const source = { origin: 'cc'.repeat(8), keys: 1, awaited: undefined }
const summary = { source, writer: 'ada' as PeerId, wallMs: 1, isErased: false }
const body = { summary, entries: [entry.encoded] }
const empty = listingDigest([])
const header = {
  number: 1,
  previousDigest: empty,
  keptDigest: empty,
  replaces: [],
  usesReserve: false
}
const [portable, native] = [portableCipher(keys), nativeCipher(keys)]
const fresh = await sealSegment(portable, header, body, new Uint8Array(12))

test('the keys are those of the vectors, and of the HKDF in Node.js', () => {
  const derived = (use: string) =>
    new Uint8Array(
      hkdfSync('sha256', vector('secret'), vector('cluster'), `dynamesh mailbox 1 ${use}`, 32)
    )
  expect(keys).toEqual({
    id: vector('mailbox id'),
    readKey: bytesOf('read key'),
    signingKey: bytesOf('signing key')
  })
  expect([derived('read'), derived('sign')]).toEqual([keys.readKey, keys.signingKey])
})

test('the segment of the vectors has its name, its header and its entry', async () => {
  const envelope = readEnvelope(fixed)
  expect(segmentName(1, fixed)).toBe(vector('name'))
  expect(listingDigest([vector('name')])).toBe(vector('digest'))
  expect(isSignedFor(keys.id, fixed)).toBe(true)
  expect(envelope?.header).toEqual(header)
  for (const cipher of [portable, native])
    expect(envelope && (await openBody(cipher, envelope))).toEqual(body)
  expect(decodeEntry(entry.encoded)).toEqual(entry)
})

test('both ciphers write the same segment', async () => {
  expect(await sealSegment(native, header, body, new Uint8Array(12))).toEqual(fresh)
})

test('WebCrypto and zlib read what this version writes', async () => {
  const { subtle } = crypto
  const content = fresh.slice(0, -64)
  const hash = createHash('sha256').update(content).digest()
  const publicKey = await subtle.importKey('raw', bytesOf('mailbox id'), 'Ed25519', false, [
    'verify'
  ])
  expect(await subtle.verify('Ed25519', publicKey, fresh.slice(-64), hash)).toBe(true)
  const readKey = await subtle.importKey('raw', bytesOf('read key'), 'AES-GCM', false, ['decrypt'])
  const cipher = {
    name: 'AES-GCM',
    additionalData: content.slice(0, 43),
    iv: content.slice(43, 55)
  }
  const plain = Buffer.from(await subtle.decrypt(cipher, readKey, content.slice(55)))
  expect(plain.readUint32BE()).toBe(bytesOf('body').length)
  expect(toHex(inflateRawSync(plain.subarray(4)))).toBe(vector('body'))
})

/** The bytes with one bit flipped, or cut short. */
const mutantsOf = (bytes: Uint8Array) =>
  fc
    .tuple(fc.nat(bytes.length - 1), fc.nat(8))
    .map(([at, bit]) =>
      bit === 8 ? bytes.slice(0, at) : bytes.with(at, (bytes[at] as number) ^ (1 << bit))
    )

test('no changed segment has a valid signature, or opens to another body', async () => {
  await fc.assert(
    fc.property(mutantsOf(fixed), async mutant => {
      const envelope = readEnvelope(mutant)
      expect(isSignedFor(keys.id, mutant)).toBe(false)
      for (const cipher of [portable, native])
        expect([undefined, body]).toContainEqual(envelope && (await openBody(cipher, envelope)))
    })
  )
})

test('a header, an entry and a manifest are refused, or are encoded as they were read', async () => {
  const manifest = Uint8Array.from({ length: 57 }, (_, at) => at)
  await fc.assert(
    fc.property(
      mutantsOf(fixed),
      mutantsOf(entry.encoded),
      mutantsOf(manifest),
      (one, two, three) => {
        const envelope = readEnvelope(one)
        expect(envelope && encodeHeader(envelope.header)).toEqual(envelope?.headerBytes)
        const read = decodeEntry(two)
        expect(read?.key && entryOf(position(read.key), read.key, read.record)).toEqual(read)
        const listed = decodeManifest('name', three)
        expect(listed && encodeManifest(listed).slice(1)).toEqual(listed && three.slice(1))
      }
    ),
    { numRuns: 1000 }
  )
})

test('a listing has only well-formed names, in ascending order', () => {
  const [first, second] = [segmentName(1, fixed), segmentName(2, fixed)]
  const bad = [
    [second, first],
    [first, first],
    [segmentName(0, fixed)],
    [`${first}00000`],
    [`../${first}`]
  ]
  expect(isListing([first, second])).toBe(true)
  expect(bad.filter(isListing)).toEqual([])
})

test('the ring positions on the page are those of the code', () => {
  for (const key of [utf8('cart'), itemKey(utf8('items'), utf8('tea'))])
    expect(readText('src/store/mailbox/README.md')).toContain(toHex(position(key)))
})

test('a signed entry with an unknown field asks for an update, and not for an erase', async () => {
  const cipher = portableCipher(keys)
  const fieldNine = [9 << 3, 1]
  const entries = [Uint8Array.of(...entry.encoded, ...fieldNine)]
  const segment = await sealSegment(cipher, header, { summary, entries }, new Uint8Array(12))
  const name = segmentName(1, segment)
  const isSigned = (bytes: Uint8Array) => isSignedFor(keys.id, bytes)
  const mailbox = { clock: virtualClock(), cipher, isSigned, fetch: async () => segment }
  const reading = new SegmentReader(mailbox, [name], decodeEntry).read(name)
  await expect(reading).rejects.toThrow(/^(?!.*erase).*update the app/)
})

import { createHash, createHmac } from 'node:crypto'
import { crc32 } from 'node:zlib'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { toBase64Url } from '../../../../src/dynamo/core/bytes/bytes.ts'
import type { CausalContext } from '../../../../src/dynamo/core/versions/causal-context.ts'
import { emptyContext, withDots } from '../../../../src/dynamo/core/versions/causal-context.ts'
import { Writer } from '../../../../src/dynamo/core/bytes/codec.ts'
import { writeContext, writeDot } from '../../../../src/dynamo/core/versions/context-codec.ts'
import { contextSeal, openContext } from '../../../../src/dynamo/core/versions/context-token.ts'
import { sealContext } from '../../../../src/dynamo/core/versions/context-seal.ts'
import {
  nothingSeen,
  type Seen,
  type SupersededWrite
} from '../../../../src/dynamo/core/versions/record.ts'
import { isStoreError } from '../../../../src/dynamo/core/errors.ts'
import type { ReplicaId, RequestId } from '../../../../src/dynamo/core/identifiers.ts'
import { actorOf } from '../../../../src/dynamo/core/actor-names.ts'
import { contextTokenActorsMax, counterMax } from '../../../../src/dynamo/core/limits.ts'
import { sample } from '../../../setup/sample.ts'

const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text)
const replica = '00000000000000aa' as ReplicaId
const actor = actorOf(replica, 1)
const key = utf8('cart:42')
const secret = new Uint8Array(32).fill(9)
const context = withDots(emptyContext, [
  { actor, counter: 1 },
  { actor, counter: 2 },
  { actor: actorOf(replica, 2), counter: 3 }
])
const write: SupersededWrite = { request: '7'.repeat(32) as RequestId, dot: { actor, counter: 2 } }
const seen = (all: CausalContext): Seen => ({
  context: all,
  writes: all === context ? [write] : []
})
const open = contextSeal('shop')
const closed = contextSeal('shop', secret)

function codeOf(call: () => unknown): string {
  try {
    call()
    return 'OK'
  } catch (error) {
    if (!isStoreError(error)) throw error
    return error.code
  }
}

/**
 * The format written down once more, independently: what an implementation in another language
 * would do.
 */
function tokenByHand(
  body: Uint8Array,
  options: {
    readonly version?: number
    readonly cluster?: string
    readonly secret?: Uint8Array
  } = {}
): Uint8Array {
  const { version = 1, cluster = 'shop', secret } = options
  const label = `dynamesh context of ${secret === undefined ? 'open' : 'secret'} cluster ${cluster}`
  const macKey = createHmac('sha256', secret ?? utf8(label))
    .update(label)
    .digest()
  const tag = Buffer.alloc(8)
  tag.writeUInt32BE(crc32(createHmac('sha256', macKey).update(label).digest()))
  tag.writeUInt32BE(crc32(key), 4)
  const sealed = Buffer.concat([Uint8Array.of(version), tag, body])
  const length = Buffer.alloc(4)
  length.writeUInt32BE(key.length)
  const mac = createHmac('sha256', macKey)
    .update(length)
    .update(key)
    .update(sealed)
    .digest()
    .subarray(0, 16)
  const whole = Buffer.concat([sealed, mac])
  const crc = Buffer.alloc(4)
  crc.writeUInt32BE(crc32(whole))
  return new Uint8Array(Buffer.concat([whole, crc]))
}

function contextBytes(body: (out: Writer) => void): Uint8Array {
  const out = new Writer()
  body(out)
  return out.finish()
}

const actors = (count: number): CausalContext => ({
  vector: new Map(
    Array.from({ length: count }, (_, index) => [
      actorOf(replica, index),
      { counter: 1, stamp: count + index }
    ])
  ),
  loose: []
})

describe('a context token', () => {
  test.each([
    ['open', open],
    ['closed', closed]
  ])('gives its context back in an %s cluster, as bytes and as text', (_, seal) => {
    const token = sealContext(seal, key, seen(context))
    expect(openContext(seal, key, token)).toEqual(seen(context))
    expect(openContext(seal, key, toBase64Url(token))).toEqual(seen(context))
    expect(openContext(seal, key, sealContext(seal, key, seen(emptyContext)))).toEqual(nothingSeen)
  })

  test('that is missing means that nothing was read', () => {
    expect(openContext(open, key, undefined)).toBe(nothingSeen)
    expect(openContext(open, key, null)).toBe(nothingSeen)
  })

  test('has the documented format', () => {
    const body = contextBytes(out => {
      out.message(1, nested => writeContext(nested, context))
      out.message(2, nested => {
        nested.hex(1, write.request)
        nested.message(2, dot => writeDot(dot, write.dot))
      })
    })
    expect(sealContext(open, key, seen(context))).toEqual(tokenByHand(body))
    expect(sealContext(closed, key, seen(context))).toEqual(tokenByHand(body, { secret }))
  })

  test('is the same wherever it is made', () => {
    expect(sealContext(contextSeal('shop', secret), key, seen(context))).toEqual(
      sealContext(closed, key, seen(context))
    )
    expect(
      createHash('sha256')
        .update(sealContext(open, key, seen(emptyContext)))
        .digest('hex')
    ).toBe('46f13209136aed16601d084e066b9e1378dc15d1e7b6d13a43e90561bcda2b76')
  })

  test('keeps the newest actors and loose dots when over the limit, so that such a key can be read and merged step by step', () => {
    const many = actors(contextTokenActorsMax + 5)
    expect([...openContext(open, key, sealContext(open, key, seen(many))).context.vector]).toEqual(
      [...many.vector].slice(5)
    )
    const loose = Array.from({ length: contextTokenActorsMax + 5 }, (_, index) => ({
      actor,
      counter: 2 * index + 3
    }))
    expect(
      openContext(
        open,
        key,
        sealContext(
          open,
          key,
          seen({ vector: new Map([[actor, { counter: 1, stamp: 1 }]]), loose })
        )
      ).context.loose
    ).toEqual(loose.slice(5))
  })
})

describe('a context that get or put never returned', () => {
  test.each([
    ['no bytes', new Uint8Array()],
    ['an empty text', ''],
    ['a random text', 'let me in, please'],
    ['a text that is no base64url', 'ümläut=='],
    ['zeros', new Uint8Array(64)],
    [
      'the context of another system',
      utf8(JSON.stringify({ vclock: 'a85hYGBgzGDKBVIcR4M2cgczH7HPYEpkzGNlsP/VfYYvCwA=' }))
    ]
  ])('%s is malformed', (_, token) => {
    expect(codeOf(() => openContext(open, key, token))).toBe('ERR_CONTEXT_MALFORMED')
  })

  test('random bytes are malformed', async () => {
    await fc.assert(
      fc.property(
        fc.uint8Array({ maxLength: 200 }),
        bytes => codeOf(() => openContext(open, key, bytes)) === 'ERR_CONTEXT_MALFORMED'
      ),
      { numRuns: sample(2000) }
    )
  })

  test('random texts are malformed', async () => {
    await fc.assert(
      fc.property(
        fc.string({ maxLength: 200 }),
        text => codeOf(() => openContext(open, key, text)) === 'ERR_CONTEXT_MALFORMED'
      ),
      { numRuns: sample(1000) }
    )
  })

  test.each([
    ['open', open],
    ['closed', closed]
  ])('a token cut anywhere, of an %s cluster, is malformed', (_, seal) => {
    const token = sealContext(seal, key, seen(context))
    for (let length = 0; length < token.length; length++) {
      expect(codeOf(() => openContext(seal, key, token.subarray(0, length)))).toBe(
        'ERR_CONTEXT_MALFORMED'
      )
      expect(codeOf(() => openContext(seal, key, token.subarray(length + 1)))).toBe(
        'ERR_CONTEXT_MALFORMED'
      )
    }
    const text = toBase64Url(token)
    for (let length = 0; length < text.length; length++) {
      expect(codeOf(() => openContext(seal, key, text.slice(0, length)))).toBe(
        'ERR_CONTEXT_MALFORMED'
      )
    }
  })

  test('a token with any one bit flipped is malformed', () => {
    const token = sealContext(closed, key, seen(context))
    for (let bit = 0; bit < token.length * 8; bit++) {
      const flipped = token.slice()
      flipped[bit >> 3] = (flipped[bit >> 3] as number) ^ (1 << (bit & 7))
      expect(codeOf(() => openContext(closed, key, flipped))).toBe('ERR_CONTEXT_MALFORMED')
    }
  })

  test('a token with bytes added is malformed', () => {
    const token = sealContext(open, key, seen(context))
    expect(codeOf(() => openContext(open, key, Uint8Array.of(...token, 0)))).toBe(
      'ERR_CONTEXT_MALFORMED'
    )
  })

  test('a token forged with the right checksum but without the secret is malformed', () => {
    const token = sealContext(closed, key, seen(context))
    token[20] = (token[20] as number) ^ 1
    new DataView(token.buffer).setUint32(token.length - 4, crc32(token.subarray(0, -4)))
    expect(codeOf(() => openContext(closed, key, token))).toBe('ERR_CONTEXT_MALFORMED')
  })

  test('a sealed body that is not a context is malformed', () => {
    expect(codeOf(() => openContext(open, key, tokenByHand(Uint8Array.of(0x48, 1))))).toBe(
      'ERR_CONTEXT_MALFORMED'
    )
  })

  test.each([[7], [{}], [true], [[1, 2]]])('a token that is %o is malformed', token => {
    expect(codeOf(() => openContext(open, key, token as unknown as string))).toBe(
      'ERR_CONTEXT_MALFORMED'
    )
  })
})

describe('a context from elsewhere', () => {
  const body = contextBytes(out => {
    out.message(1, nested => writeContext(nested, context))
    out.message(2, nested => {
      nested.hex(1, write.request)
      nested.message(2, dot => writeDot(dot, write.dot))
    })
  })

  test.each([
    ['another key', sealContext(open, utf8('cart:43'), seen(context))],
    ['another cluster', sealContext(contextSeal('shoe'), key, seen(context))],
    ['the same cluster with a secret', sealContext(closed, key, seen(context))],
    ['an older format version', tokenByHand(body, { version: 0 })],
    ['a newer format version', tokenByHand(body, { version: 2 })]
  ])('of %s is foreign, and the message says what to do', (_, token) => {
    expect(codeOf(() => openContext(open, key, token))).toBe('ERR_CONTEXT_FOREIGN')
    expect(() => openContext(open, key, token)).toThrow(/read again to get a fresh context/i)
  })

  test('of a cluster with another secret is foreign', () => {
    const other = contextSeal('shop', new Uint8Array(32).fill(8))
    expect(codeOf(() => openContext(other, key, sealContext(closed, key, seen(context))))).toBe(
      'ERR_CONTEXT_FOREIGN'
    )
  })
})

describe('a context past the limits', () => {
  test('of 50,000 actors is too large', () => {
    const token = tokenByHand(
      contextBytes(out => out.message(1, nested => writeContext(nested, actors(50_000))))
    )
    expect(codeOf(() => openContext(open, key, token))).toBe('ERR_CONTEXT_TOO_LARGE')
    expect(codeOf(() => openContext(open, key, toBase64Url(token)))).toBe('ERR_CONTEXT_TOO_LARGE')
  })

  test.each([
    ['2^53', [0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x10]],
    ['2^64 - 1', [0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x01]]
  ])('with a counter of %s is too large', (_, varint) => {
    const body = contextBytes(out => {
      out.message(1, nested => {
        nested.hex(1, actor)
        nested.bytes(2, Uint8Array.from(varint))
        nested.bytes(3, Uint8Array.of(1))
      })
    })
    expect(codeOf(() => openContext(open, key, tokenByHand(body)))).toBe('ERR_CONTEXT_TOO_LARGE')
  })

  test('with the largest counter is accepted', () => {
    const largest = withDots(emptyContext, [{ actor, counter: counterMax }])
    expect(openContext(open, key, sealContext(open, key, seen(largest)))).toEqual(seen(largest))
  })
})

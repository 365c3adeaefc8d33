import { describe, expect, test } from 'vitest'
import { clusterKey } from '../../../../src/adapters/identity/cluster-key.ts'
import { encodeUtf8 } from '../../../../src/dynamo/core/bytes/codec.ts'
import type { PeerId } from '../../../../src/dynamo/core/identifiers.ts'
import { createSecret } from '../../../../src/entry/nodejs.ts'
import { helloSeal } from '../../../../src/store/engine/driver/hello-seal.ts'
import { testRandom } from '../../../setup/network-peers.ts'
import { errorOf } from '../../../setup/peers.ts'

const [older, newer, foreign] = await Promise.all(
  [1, 2, 3].map(() => clusterKey(createSecret(), 'shop'))
)
const [ada, ben] = ['ada', 'ben'] as unknown as readonly [PeerId, PeerId]
const hello = encodeUtf8('hello')
const sealed = (...keys: readonly (typeof older)[]): ReturnType<typeof helloSeal> =>
  helloSeal(
    keys.filter(key => key !== undefined),
    testRandom
  )

describe('a sealed hello', () => {
  test('can be read only by a peer that has one of its keys', async () => {
    const bytes = sealed(newer, older).close(ada, hello)
    expect(sealed(older).open(ada, bytes)).toEqual(hello)
    expect(Buffer.from(bytes).includes('hello')).toBe(false)
    for (const seal of [sealed(foreign), sealed()])
      expect(await errorOf(() => seal.open(ada, bytes))).toMatchObject({ code: 'ERR_NOT_ADMITTED' })
  })

  test('is invalid when another peer replays it, or when it was altered', async () => {
    const bytes = sealed(newer).close(ada, hello)
    expect(await errorOf(() => sealed(newer).open(ben, bytes))).toMatchObject({
      code: 'ERR_NOT_ADMITTED'
    })
    for (let place = 0; place < bytes.length; place++) {
      const altered = bytes.slice()
      altered[place] = (altered[place] ?? 0) ^ 1
      expect(await errorOf(() => sealed(newer).open(ada, altered))).toMatchObject({
        code: 'ERR_NOT_ADMITTED'
      })
    }
  })

  test('in an unknown format is refused with the advice to upgrade, and not as a wrong secret', async () => {
    // A hello without the count of its keys, as the preview sent it.
    const bare = Uint8Array.of(0x08, 0x01, 0x10, 0x01, 0x1a)
    for (const seal of [sealed(newer), sealed()])
      expect(await errorOf(() => seal.open(ada, bare))).toMatchObject({
        code: 'ERR_WIRE_UNSUPPORTED',
        message: expect.stringMatching(/^(?!.*secret).*Upgrade dynamesh/)
      })
  })

  test('is plain in an open cluster', () => {
    expect(sealed().open(ada, sealed().close(ada, hello))).toEqual(hello)
  })
})

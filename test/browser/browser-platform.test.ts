/** `browserPlatform`, which programs of commit ab2b810 could import. */
/* oxlint-disable typescript/no-deprecated -- what is deprecated must still work */
import { expect, test } from 'vitest'
import * as split from '../../src/entry/browser-split.ts'
import * as unsplit from '../../src/entry/browser.ts'

const seed = new Uint8Array(32).fill(7)

function expectSignatures(platform: ReturnType<typeof split.browserPlatform>): void {
  const identity = platform.identity(seed)
  expect(platform.verifier.verify(identity.peerId, seed, identity.sign(seed))).toBe(true)
  expect(platform.checkAddress('no address')).toBeTypeOf('string')
  platform.onGoodbye(() => undefined)()
}

test('the platform of dynamesh/unsplit is whole at once', () => {
  expectSignatures(unsplit.browserPlatform())
})

test('the platform of dynamesh has its defaults and storage at once, and the rest when libp2p has loaded', async () => {
  const platform = split.browserPlatform()
  expect(platform.defaults).toMatchObject({ weight: 1, durable: false })
  expect(() => platform.identity(seed)).toThrow(/dynamesh\/unsplit/)
  const storage = platform.storage('memory', undefined)
  await storage.open()
  expect(await storage.read([seed])).toEqual([undefined])
  await storage.close()
  await using _peer = await split.createPeer({ cluster: 'platform', storage: 'memory', listen: [] })
  expectSignatures(platform)
})

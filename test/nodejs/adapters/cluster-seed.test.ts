/** The key derivation, beside OpenSSL's. A change of it would split every cluster. */
import { createHmac, scryptSync } from 'node:crypto'
import { expect, test } from 'vitest'
import { nodejsClusterKey } from '../../../src/adapters/identity/cluster-key.nodejs.ts'
import { clusterKey } from '../../../src/adapters/identity/cluster-key.ts'
import { clusterSeed } from '../../../src/adapters/identity/cluster-seed.ts'
import { createInvite } from '../../../src/platforms/invite.ts'

const newInvite = () => createInvite({ relays: 'https://relay.example' })
const saltOf = (cluster: string) => `dynamesh cluster key 1 of ${cluster}`

test('the secret of an invite is not stretched, in browsers and under Node.js alike', async () => {
  const { secret, cluster } = newInvite()
  const extracted = createHmac('sha256', saltOf(cluster)).update(secret).digest()
  expect(await clusterSeed(` ${secret}\n`, cluster)).toEqual(new Uint8Array(extracted))
  const inBrowser = await clusterKey(secret, cluster)
  expect((await nodejsClusterKey(secret, cluster)).peerId).toBe(inBrowser.peerId)
})

test.each([
  ['a name of its own', 'shop'],
  ['the name from another invite', newInvite().cluster]
])('a generated secret is stretched for a cluster with %s', async (_, cluster) => {
  const { secret } = newInvite()
  const stretched = scryptSync(secret, saltOf(cluster), 32, { N: 2 ** 14, r: 8, p: 1 })
  expect(await clusterSeed(secret, cluster)).toEqual(new Uint8Array(stretched))
})

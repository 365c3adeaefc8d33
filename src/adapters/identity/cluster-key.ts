/**
 * The key of a cluster, derived from its secret: whoever knows the secret can sign tickets with it.
 */
import { scryptAsync } from '@noble/hashes/scrypt.js'
import type { Identity } from '../../dynamo/ports/identity.ts'
import { ed25519Identity } from './ed25519-identity.ts'

/**
 * Cost of one guess (16 MiB, some 50 ms): an attacker who is dialled sees a ticket, and could try
 * secrets against its signature. It runs in slices to keep a page responsive.
 */
const cost = { N: 2 ** 14, r: 8, p: 1, dkLen: 32, asyncTick: 10 }

type Scrypt = (password: string, salt: string, options: typeof cost) => Promise<Uint8Array>

/**
 * The same secret and cluster name give the same key everywhere. Spaces around the secret do not
 * count.
 */
export async function clusterKey(
  secret: string,
  cluster: string,
  scrypt: Scrypt = scryptAsync,
  identityOf: (seed: Uint8Array) => Identity = ed25519Identity
): Promise<Identity> {
  return identityOf(
    await scrypt(secret.trim().normalize('NFC'), `dynamesh cluster key 1 of ${cluster}`, cost)
  )
}

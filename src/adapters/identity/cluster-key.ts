/**
 * The key of a cluster, derived from its secret: whoever knows the secret can sign tickets with it.
 */
import type { Identity } from '../../dynamo/ports/identity.ts'
import { ed25519Identity } from './ed25519-identity.ts'
import { clusterSeed, type Scrypt } from './cluster-seed.ts'

/** The same secret and cluster name give the same key everywhere. */
export async function clusterKey(
  secret: string,
  cluster: string,
  scrypt?: Scrypt,
  identityOf: (seed: Uint8Array) => Identity = ed25519Identity
): Promise<Identity> {
  return identityOf(await clusterSeed(secret, cluster, scrypt))
}

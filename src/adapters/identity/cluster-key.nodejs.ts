/**
 * Derives the key of a cluster with OpenSSL's scrypt, in the thread pool, so that it does not block
 * a start.
 */
import { scrypt } from 'node:crypto'
import type { Identity } from '../../dynamo/ports/identity.ts'
import { clusterKey } from './cluster-key.ts'
import { nodejsIdentity } from './ed25519-identity.nodejs.ts'

export function nodejsClusterKey(secret: string, cluster: string): Promise<Identity> {
  return clusterKey(
    secret,
    cluster,
    (password, salt, { N, r, p, dkLen }) =>
      new Promise((resolve, reject) =>
        scrypt(password, salt, dkLen, { N, r, p }, (error, key) =>
          error === null ? resolve(new Uint8Array(key)) : reject(error)
        )
      ),
    nodejsIdentity
  )
}

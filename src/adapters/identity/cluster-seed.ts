/** Key derivation: makes the seed of a cluster's key pair from its secret. */
import { scryptAsync } from '@noble/hashes/scrypt.js'
import { encodeUtf8 } from '../../dynamo/core/bytes/codec.ts'
import { hmacSha256 } from '../../dynamo/core/bytes/hmac.ts'
import { inviteClusterOf } from '../../dynamo/core/members/invite-cluster.ts'

/**
 * The parameters of scrypt make one guess cost 16 MiB and some 50 ms. Guesses must be slow: a peer
 * that dials an attacker shows him its ticket, which the cluster's key has signed, and he can then
 * try secrets against that signature offline. With `asyncTick`, scrypt runs in slices, so a page
 * stays responsive.
 */
const cost = { N: 2 ** 14, r: 8, p: 1, dkLen: 32, asyncTick: 10 }

export type Scrypt = (password: string, salt: string, options: typeof cost) => Promise<Uint8Array>

/**
 * Returns the seed. A person may have made the secret up, so scrypt stretches it, which makes
 * guessing slow.
 *
 * The exception is the secret in a group's invite. `createInvite` gives it 125 random bits, for
 * which the fast HKDF-Extract (RFC 5869) is enough. An invite's cluster is named after its secret,
 * by `inviteClusterOf`, so the fast path is taken if the name and the secret match in that way.
 *
 * A weak secret cannot match by accident, because the library derives such names only from secrets
 * that it has generated. A caller would have to build the invite by hand, with its checksum.
 *
 * Spaces around the secret do not count.
 */
export async function clusterSeed(
  secret: string,
  cluster: string,
  scrypt: Scrypt = scryptAsync
): Promise<Uint8Array> {
  const password = secret.trim().normalize('NFC')
  const salt = `dynamesh cluster key 1 of ${cluster}`
  return cluster === inviteClusterOf(password)
    ? hmacSha256(encodeUtf8(salt), encodeUtf8(password))
    : scrypt(password, salt, cost)
}

/** Key stretching: scrypt makes the seed of a cluster's key from its secret. */
import { scryptAsync } from '@noble/hashes/scrypt.js'

/**
 * Cost of one guess (16 MiB, some 50 ms): an attacker who is dialled sees a ticket, and could try
 * secrets against its signature. It runs in slices to keep a page responsive.
 */
const cost = { N: 2 ** 14, r: 8, p: 1, dkLen: 32, asyncTick: 10 }

export type Scrypt = (password: string, salt: string, options: typeof cost) => Promise<Uint8Array>

/** Spaces around the secret do not count. */
export function stretchedSecret(
  secret: string,
  cluster: string,
  scrypt: Scrypt = scryptAsync
): Promise<Uint8Array> {
  return scrypt(secret.trim().normalize('NFC'), `dynamesh cluster key 1 of ${cluster}`, cost)
}

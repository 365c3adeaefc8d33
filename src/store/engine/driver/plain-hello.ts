/**
 * The unencrypted *hello* of a cluster without a secret. A hello is the handshake: the first
 * message on a connection, by which a peer is admitted. A cluster with a secret encrypts (*seals*)
 * it (`hello-seal.ts`).
 *
 * The first byte of either kind is the number of keys for which the hello is sealed. That is 0 for
 * a plain hello, and 2 while one secret replaces another.
 */
import { concatBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import { clusterKeysMax } from '../../../dynamo/core/limits.ts'
import { upgradeAdvice } from '../../../dynamo/protocol/membership/hello.ts'

export interface HelloSeal {
  /** Encrypts the hello of `self`. */
  close(self: PeerId, hello: Uint8Array): Uint8Array
  /**
   * Decrypts the hello of `peer`.
   *
   * @throws `ERR_NOT_ADMITTED` when it was sealed with no key of this cluster;
   * `ERR_WIRE_UNSUPPORTED` when it has an unknown format
   */
  open(peer: PeerId, sealed: Uint8Array): Uint8Array
}

export const noSeal: HelloSeal = {
  close: (_self, hello) => concatBytes(Uint8Array.of(0), hello),
  open: (_peer, sealed) => {
    if (keysOfHello(sealed) === 0) return sealed.subarray(1)
    throw refused('the peer was given a secret, and this cluster has none')
  }
}

/**
 * Reads from its first byte for how many keys a hello is sealed. Throws `ERR_WIRE_UNSUPPORTED` for
 * an unknown format.
 */
export function keysOfHello(sealed: Uint8Array): number {
  const count = sealed[0] ?? 0
  if (count <= clusterKeysMax) return count
  throw new StoreError(
    'ERR_WIRE_UNSUPPORTED',
    `The two peers run releases that cannot read each other's hello. ${upgradeAdvice}`
  )
}

export function refused(why: string): StoreError {
  return new StoreError('ERR_NOT_ADMITTED', `Not admitted: ${why}.`)
}

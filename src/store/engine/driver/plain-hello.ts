/**
 * The unencrypted *hello* of a cluster without a secret. A hello is the handshake: the first
 * message on a connection, by which a peer is admitted. `hello-seal.ts` has the format, and the
 * encrypted (*sealed*) kind.
 */
import { concatBytes, equalBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'

/**
 * How every hello of the preview release begins: versions 1 to 1, then the cluster's name. A sealed
 * hello cannot, for it never has 8 keys.
 */
const previewHelloStart = Uint8Array.of(0x08, 0x01, 0x10, 0x01, 0x1a)

export interface HelloSeal {
  /** Encrypts the hello of `self`. */
  close(self: PeerId, hello: Uint8Array): Uint8Array
  /**
   * Decrypts the hello of `peer`.
   *
   * @throws `ERR_NOT_ADMITTED` when it was sealed with no key of this cluster;
   * `ERR_WIRE_UNSUPPORTED` when it is of the preview release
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
 * For how many keys a hello is sealed. Throws `ERR_WIRE_UNSUPPORTED` for one of the preview
 * release.
 */
export function keysOfHello(sealed: Uint8Array): number {
  if (equalBytes(sealed.subarray(0, previewHelloStart.length), previewHelloStart))
    throw previewReleaseError()
  return sealed[0] ?? 0
}

export function refused(why: string): StoreError {
  return new StoreError('ERR_NOT_ADMITTED', `Not admitted: ${why}.`)
}

/**
 * Both peers log this message, so it does not say which of the two is "this" one. It tells an
 * unauthenticated peer nothing about the cluster.
 */
function previewReleaseError(): StoreError {
  return new StoreError(
    'ERR_WIRE_UNSUPPORTED',
    'One of the two peers runs release ab2b810 of dynamesh, ' +
      'which cannot talk to later releases. ' +
      'Stop that peer, upgrade it, and start it again on the same storage: its data is kept. ' +
      'See docs/upgrading.md.'
  )
}

/**
 * Recognises test environments such as jsdom, which replace the global `Uint8Array`. libp2p then
 * takes the bytes of a socket for something else, and throws where nobody can catch it. A peer
 * without connections works there.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'

export function hasForeignBytes(): boolean {
  const bytes: unknown = new TextEncoder().encode('')
  return !(bytes instanceof Uint8Array)
}

export function foreignBytesError(): StoreError {
  return new StoreError(
    'ERR_CONFIG',
    "Peers cannot connect here: this environment has replaced the global Uint8Array, as jsdom does. Use testCluster() of dynamesh/testing, or run this test in the environment 'node' or in a real browser."
  )
}

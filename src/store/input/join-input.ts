/** The check of `join` that only a running peer can make. It is apart from `options.ts`, which a page loads before the engine. */
import type { Platform } from '../runtime/platform.ts'
import { OptionReader } from './option-reader.ts'
import { beyond, noneUsable, sortAddresses, type CheckedPeerOptions, type SortedAddresses } from './options.ts'

/**
 * Checks the addresses given to `join`. That takes libp2p, so only a running peer can do it.
 *
 * @throws `ERR_SECRET_REQUIRED` for an address beyond this machine in a cluster without a secret, `ERR_BOOTSTRAP_ADDR` when no address
 * can be used
 */
export function checkJoin(platform: Platform, addresses: readonly string[], { isLocalOnly }: CheckedPeerOptions): SortedAddresses {
  const reader = new OptionReader('join', undefined, [])
  const sorted = sortAddresses(platform, addresses)
  const outside = isLocalOnly ? sorted.usable.find(address => !platform.isLocal(address)) : undefined
  if (outside !== undefined) reader.problem('ERR_SECRET_REQUIRED', beyond(outside))
  if (sorted.usable.length === 0 && sorted.problems.length > 0) reader.problem('ERR_BOOTSTRAP_ADDR', noneUsable(sorted.problems))
  reader.finish()
  return sorted
}

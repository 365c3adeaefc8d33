/**
 * Tells which addresses of `join` a platform can dial. The check needs libp2p, which a page loads
 * only with the engine, so it is apart from the checks of the other options.
 */
import { OptionReader } from '../../support/option-reader.ts'
import type { Platform } from '../runtime/platform.ts'
import { shownAddress } from '../../../dynamo/core/text/shown-address.ts'
import type { CheckedPeerOptions } from './options.ts'
import { isGeneratedSecret } from './secret.ts'

/**
 * Separates usable addresses from bad ones. One usable address is enough to join, and the bad ones
 * are then merely logged.
 */
export function sortAddresses(
  platform: Pick<Platform, 'checkAddress'>,
  addresses: readonly string[]
): SortedAddresses {
  const usable: string[] = []
  const problems: string[] = []
  for (const address of addresses) {
    const reason = platform.checkAddress(address)
    if (reason === undefined) usable.push(address)
    else problems.push(`${JSON.stringify(shownAddress(address))}: ${reason}`)
  }
  return { usable, problems }
}

/**
 * Checks the addresses of a call of `peer.join()`. `addressCheck` checks those in the options.
 *
 * @throws `ERR_SECRET_REQUIRED` for an address beyond this machine in a cluster without a secret,
 * `ERR_BOOTSTRAP_ADDR` when no address can be used
 */
export function checkJoin(
  platform: Platform,
  addresses: readonly string[],
  { isLocalOnly }: CheckedPeerOptions
): SortedAddresses {
  const reader = new OptionReader('join', undefined, [])
  const sorted = sortAddresses(platform, addresses)
  const outside = isLocalOnly
    ? sorted.usable.find(address => !platform.isLocal(address))
    : undefined
  if (outside !== undefined) reader.problem('ERR_SECRET_REQUIRED', beyond(outside))
  if (sorted.usable.length === 0 && sorted.problems.length > 0)
    reader.problem('ERR_BOOTSTRAP_ADDR', noneUsable(sorted.problems))
  reader.finish()
  return sorted
}

/** Addresses to join by that can be used, and what is wrong with the others. */
export interface SortedAddresses {
  readonly usable: readonly string[]
  readonly problems: readonly string[]
}

/** Returns the check of the addresses among the options of a peer. */
export function addressCheck(
  platform: Pick<Platform, 'isLocal' | 'checkAddress' | 'searchLan'>
): (reader: OptionReader, checked: CheckedPeerOptions) => void {
  return (reader, checked) => {
    if (checked.lan) checkLan(platform, reader, checked)
    if (checked.isLocalOnly) {
      const outside = [...checked.listen, ...checked.announce, ...checked.join].find(
        address => !platform.isLocal(address)
      )
      if (outside !== undefined) reader.problem('ERR_SECRET_REQUIRED', beyond(outside))
    }
    const { usable, problems } = sortAddresses(platform, checked.join)
    if (checked.join.length > 0 && usable.length === 0)
      reader.problem('ERR_BOOTSTRAP_ADDR', noneUsable(problems))
    const announced = sortAddresses(platform, checked.announce)
    if (announced.usable.some(address => /^https?:/i.test(address)))
      reader.problem(
        'ERR_OPTIONS',
        'announce takes multiaddrs like /dns4/edge.example/tcp/443/wss, not URLs'
      )
    if (announced.problems.length > 0)
      reader.problem(
        'ERR_OPTIONS',
        `announce has addresses that nobody can reach: ${announced.problems.join('; ')}`
      )
  }
}

function checkLan(
  { searchLan }: Pick<Platform, 'searchLan'>,
  reader: OptionReader,
  { isLocalOnly, secrets }: CheckedPeerOptions
): void {
  if (searchLan === undefined)
    reader.problem('ERR_OPTIONS', 'lan needs Node.js: give a page the addresses of a box in join')
  // The name of the mDNS service is derived from the secret, so everybody on the LAN can test
  // guesses against it. Only a generated secret is sure to withstand that.
  else if (isLocalOnly || !secrets.every(isGeneratedSecret))
    reader.problem(
      'ERR_SECRET_REQUIRED',
      'lan needs a secret that createSecret() or "dynamesh secret" has made'
    )
}

function beyond(address: string): string {
  return (
    `${JSON.stringify(shownAddress(address))} reaches beyond this machine, ` +
    'and this cluster has no secret: give all its peers the same one (option secret; ' +
    '"npx dynamesh secret" makes one), or say open: true to let in everybody'
  )
}

function noneUsable(problems: readonly string[]): string {
  return `join has no usable address: ${problems.join('; ')}`
}

/** Validates the option `relays`: the URLs of `dynamesh relay` servers. */
import { addressBytesMax, relaysMax } from '../../../dynamo/core/limits.ts'
import type { OptionReader } from '../../support/option-reader.ts'
import { urlOf } from '../../support/text.ts'
import { isReadOnlySecret } from './read-only.ts'
import { isGeneratedSecret } from './secret.ts'

/** Returns the URLs of the relays. */
export function relaysOption(reader: OptionReader, secrets: readonly string[]): readonly string[] {
  const given = reader.get('relays')
  const relays = typeof given === 'string' ? [given] : reader.texts('relays', [], relaysMax)
  // The URL is not quoted: it may be an invite link, with its secret.
  if (!relays.every(isRelayUrl))
    reader.problem(
      'ERR_OPTIONS',
      'relays takes URLs like https://relay.example, without a user, query or fragment'
    )
  // Members meet at a relay under a topic that is derived from the secret. So the relay can test
  // guesses of the secret as fast as it likes, and only a random secret is safe.
  const areRandom = secrets.length > 0 && secrets.every(isGeneratedSecret)
  if (relays.length > 0 && !areRandom && !isReadOnlySecret(secrets[0]))
    reader.problem('ERR_SECRET_REQUIRED', 'relays need a secret that createSecret() has made')
  return relays
}

/**
 * A URL may take half of the longest address. The other half is left for the peer ids that follow
 * it.
 */
function isRelayUrl(text: string): boolean {
  return (
    /^https?:\/\/[^\s@?#]+$/i.test(text) &&
    (urlOf(text)?.href.length ?? Infinity) <= addressBytesMax / 2
  )
}

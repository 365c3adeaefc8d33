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
  // The error does not repeat the URL, which may be an invite link with its secret.
  if (!relays.every(isRelayUrl))
    reader.problem(
      'ERR_OPTIONS',
      'relays takes URLs like https://relay.example, without a user, query or fragment'
    )
  // Members meet at a relay under a topic that is derived from the secret. So the relay can test
  // guesses of the secret as fast as it likes, and only a random secret is safe. A read-only link's
  // secret passes too, because it consists of an id and a key that no person has chosen.
  const areRandom = secrets.length > 0 && secrets.every(isGeneratedSecret)
  if (relays.length > 0 && !areRandom && !isReadOnlySecret(secrets[0]))
    reader.problem('ERR_SECRET_REQUIRED', 'relays need a secret that createSecret() has made')
  return relays
}

/**
 * A peer's address at a relay is the relay's URL followed by peer ids, and must fit into
 * `addressBytesMax`. So the URL may take only half of that.
 */
function isRelayUrl(text: string): boolean {
  return (
    /^https?:\/\/[^\s@?#]+$/i.test(text) &&
    (urlOf(text)?.href.length ?? Infinity) <= addressBytesMax / 2
  )
}

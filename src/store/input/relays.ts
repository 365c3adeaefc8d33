/** The option `relays`. */
import { joinAddressesMax } from '../../core/limits.ts'
import type { OptionReader } from '../../support/option-reader.ts'

/** Returns the URLs of the relays. */
export function relaysOption(reader: OptionReader, secrets: readonly string[]): readonly string[] {
  const given = reader.get('relays')
  const relays = typeof given === 'string' ? [given] : reader.texts('relays', [], joinAddressesMax)
  if (relays.length > 0 && secrets.length === 0)
    reader.problem('ERR_SECRET_REQUIRED', 'relays need a secret, which createSecret() makes')
  return relays
}

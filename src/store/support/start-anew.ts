/**
 * The variable `DYNAMESH_START_ANEW`, by which an operator lets a server start on an empty folder or
 * with a new key. Once it is among a host's variables, it tends to stay there, and months later it
 * would let the server start without its volume. So its value is a date, and the consent expires.
 * Outside production, `1` consents for good.
 */
import { StoreError } from '../../dynamo/core/errors.ts'

/** A date counts this long before and after its noon in UTC, so that it is today in every zone. */
const consentMs = 36 * 3_600_000

export const anewAdvice = (): string =>
  `start with DYNAMESH_START_ANEW=${new Date().toISOString().slice(0, 10)}`

/** Throws `ERR_OPTIONS` for a value that is neither a date nor a switch. */
export function startsAnew(variables: Readonly<Record<string, string | undefined>>): boolean {
  const value = variables['DYNAMESH_START_ANEW']?.trim() || '0'
  if (/^(0|false)$/.test(value)) return false
  if (/^(1|true)$/.test(value)) return variables['NODE_ENV'] !== 'production'
  const noonMs = /^\d{4}-\d\d-\d\d$/.test(value) ? Date.parse(`${value}T12:00Z`) : Number.NaN
  if (!Number.isNaN(noonMs)) return Math.abs(Date.now() - noonMs) <= consentMs
  throw new StoreError(
    'ERR_OPTIONS',
    "The variable DYNAMESH_START_ANEW must be today's date, such as 2027-03-01, or in development 1."
  )
}

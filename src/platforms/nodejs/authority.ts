/**
 * The cluster's key, and the tickets that it signs. Use these calls only on a server, because the
 * key must never reach a browser.
 */
import { nodejsIdentity } from '../../adapters/identity/ed25519-identity.nodejs.ts'
import { systemRandom } from '../../adapters/system/system-random.ts'
import { fromBase64Url, toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import { isKeyId } from '../../dynamo/core/identifiers.ts'
import { tokenIn } from '../../store/support/lines.ts'
import type { Identity } from '../../dynamo/ports/identity.ts'
import type { TicketOptions } from '../../store/api/access.ts'
import { issuedTicket } from '../../store/engine/access/issuing.ts'

const keyPrefix = 'dynamesh-key-'

/**
 * A new key for a cluster. Whoever has it can issue any ticket, so keep it on your server.
 *
 * @example await writeFile('shop.key', createKey(), { mode: 0o600 })
 */
export function createKey(): string {
  return keyPrefix + toBase64Url(systemRandom().bytes(32))
}

/**
 * The public half of a key: the option `authority` of every peer. It is no secret.
 *
 * @throws StoreError `ERR_OPTIONS` for a text that is no key
 * @example const authority = authorityOf(createKey())
 */
export function authorityOf(key: string): string {
  return identityOf(key).peerId
}

/**
 * A ticket that lets one peer into a cluster. It admits no other peer.
 *
 * @throws StoreError `ERR_OPTIONS`
 * @example issueTicket(createKey(), { cluster: 'shop', peerId: peer.peerId, grants: [{ prefix: 'user:42', read: true, write: true }] })
 */
export function issueTicket(key: string, options: TicketOptions): string {
  return issuedTicket(identityOf(key), options, Date.now(), isKeyId)
}

/**
 * Caches the key pair of the key that was used most recently. An app signs all tickets with one
 * key, and preparing that key costs more than a signature.
 */
let last: { readonly key: unknown; readonly identity: Identity } | undefined

function identityOf(key: unknown): Identity {
  if (last === undefined || last.key !== key) last = { key, identity: preparedIdentityOf(key) }
  return last.identity
}

function preparedIdentityOf(key: unknown): Identity {
  const text = typeof key === 'string' ? tokenIn(key) : ''
  const seed = text.startsWith(keyPrefix) ? fromBase64Url(text.slice(keyPrefix.length)) : undefined
  if (seed?.length === 32) return nodejsIdentity(seed)
  const flaw = text.includes(keyPrefix)
    ? 'it is cut short, changed, or has other text around it, such as quotes, NAME= or an invisible character'
    : `it does not begin with ${keyPrefix}`
  throw new StoreError(
    'ERR_OPTIONS',
    `This is not the key of a cluster: ${flaw}. createKey() and "dynamesh key" make one.`
  )
}

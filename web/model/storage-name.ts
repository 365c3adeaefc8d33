/** Which database the page opens for a cluster. */
import type { NamedInvite } from 'dynamesh'

/**
 * Each secret has a database of its own. Otherwise a link with a known name and a stranger's secret
 * would replicate what this browser has stored to that stranger. The first secret keeps the name
 * that earlier releases gave the database.
 */
export async function storageName({ cluster, secret = '' }: NamedInvite): Promise<string> {
  const pair = new TextEncoder().encode(JSON.stringify([cluster, secret]))
  const digest = new Uint8Array(await crypto.subtle.digest('SHA-256', pair), 0, 16)
  const fingerprint = Array.from(digest, byte => byte.toString(16).padStart(2, '0')).join('')
  const key = `dynamesh:first-secret:${cluster}`
  if (localStorage.getItem(key) === null) localStorage.setItem(key, fingerprint)
  return localStorage.getItem(key) === fingerprint ? `page:${cluster}` : `invited:${fingerprint}`
}

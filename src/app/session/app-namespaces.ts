/**
 * Namespaces the browser's storage by app. One origin may have several apps, such as `/shop/` and
 * `/club/`, and both may call their cluster `app`. The one that this browser has met first keeps
 * the plain names for its databases, and a later one gets a suffix.
 *
 * An app is recognised by the URL at which its server hands out sessions, or else by its
 * *authority*, the public half of its key. So it keeps its data if either its URL or its key
 * changes, but not if both change at once.
 */
import { fieldsOf, type Account } from './app-server.ts'
import { readItem, writeItem } from './local-items.ts'
import { sessionPath } from './mesh-paths.ts'

export interface App {
  readonly url: string
  readonly authority: string
  readonly suffix: string
}

const appsMax = 64

const keyOf = (cluster: string): string => `dynamesh-apps:${cluster}`

/**
 * Normalises the URL of the sessions, so that `mesh/session/`, `/shop/mesh/session` and the whole
 * URL have one spelling.
 */
export function appUrlOf(url: string = sessionPath): string {
  const base = globalThis.document?.baseURI ?? globalThis.location?.href
  const whole = URL.canParse(url, base) ? new URL(url, base) : undefined
  const isOwn = whole !== undefined && whole.origin === globalThis.location?.origin
  return (isOwn ? whole.pathname : (whole?.href ?? url)).replace(/\/$/, '')
}

export function appsOf(cluster: string): readonly App[] {
  const { apps } = fieldsOf(readItem(keyOf(cluster)) ?? '')
  return Array.isArray(apps) ? (apps as App[]) : []
}

/** Returns the name of a user's databases, and records this app in the stored list of apps. */
export async function storageOf(
  url: string,
  cluster: string,
  { user, authority }: Account
): Promise<string> {
  const plain = `${cluster}-${user}`
  const ownSuffix = `@${url}`
  // The list of apps is in `localStorage`, and `localStorage.clear()` deletes it but leaves the
  // databases. An app that had a suffix would then take the plain name, which belongs to another
  // app. So an app that is not listed first looks in IndexedDB for a database with its suffix.
  const hasSuffixedDatabase =
    !appsOf(cluster).some(app => app.url === url) && (await exists(plain + ownSuffix))
  const apps = appsOf(cluster)
  const known = apps.find(app => app.url === url) ?? apps.find(app => app.authority === authority)
  const isPlainNameTaken = apps.some(app => app.suffix === '')
  const newSuffix = hasSuffixedDatabase || isPlainNameTaken ? ownSuffix : ''
  const suffix = known?.suffix ?? newSuffix
  const all = [...apps.filter(app => app !== known), { url, authority, suffix }]
  if (known?.url !== url || known.authority !== authority)
    writeItem(keyOf(cluster), JSON.stringify({ apps: all.slice(-appsMax) }))
  return plain + suffix
}

/**
 * Called after a sign-out. Deletes the stored list of apps if it has only this app, under the plain
 * name. The list is not needed then, and a sign-out should leave nothing behind.
 */
export function forgetLoneApp(url: string, cluster: string): void {
  if (appsOf(cluster).every(app => app.url === url && app.suffix === ''))
    writeItem(keyOf(cluster), undefined)
}

async function exists(storage: string): Promise<boolean> {
  try {
    return (await indexedDB.databases()).some(({ name }) => name === `dynamesh:${storage}`)
  } catch {
    // The peer will report what is wrong with IndexedDB.
    return false
  }
}

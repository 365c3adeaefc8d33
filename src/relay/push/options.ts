/**
 * Reads the relay's option `push`, on Node.js and on Cloudflare, and decides which endpoints it
 * allows. A *notice* is a member's request to notify her group's other devices by Web Push. An
 * *endpoint* is the URL at which a push service takes the messages for one device.
 */
import { OptionReader } from '../../store/support/option-reader.ts'
import { limitsOption } from '../limits/policy.ts'

/** Past a limit of pushes, a notice waits on its sender's device. One push reaches one device. */
export interface PushLimits {
  /** Subscribed devices of one mailbox. @default 48 */
  readonly mailboxSubscriptionsMax: number
  /**
   * Pushes an hour for the notices of one mailbox. A notice takes one push for each device. Past
   * the limit, a notice waits on its sender's device. On Cloudflare the count is approximate.
   * @default 1000
   */
  readonly mailboxHourlyPushesMax: number
  /**
   * Pushes an hour for the notices from one address. On Cloudflare the count is approximate.
   * @default 2000
   */
  readonly addressHourlyPushesMax: number
}

/** How a relay sends Web Push. */
export interface RelayPushOptions {
  /**
   * The only hosts that the relay posts to, by HTTPS. `*.` stands for any subdomain. The relay
   * follows no redirect. To test with a service of your own, name it with its port, as in
   * `127.0.0.1:8443`, and trust its certificate by `NODE_EXTRA_CA_CERTS`.
   * @default `fcm.googleapis.com`, `jmt17.google.com`, `*.push.services.mozilla.com`,
   * `*.push.apple.com` and `*.notify.windows.com`
   */
  readonly services?: readonly string[] | undefined
  /**
   * A `mailto:` or `https:` URL, at which a push service can reach the operator. Apple refuses a
   * local site such as `localhost`, so for a page on such a site the default is
   * `https://example.com`.
   * @default the site of the page that has subscribed
   */
  readonly contact?: string | undefined
  /**
   * A notice is pushed when no other has followed it for this long, and at the latest after five
   * times as long. Of such a burst, only the last notice is pushed.
   * @default 3000
   */
  readonly quietMs?: number | undefined
  /** The limits that differ from their defaults. @default none */
  readonly limits?: { readonly [Name in keyof PushLimits]?: number | undefined } | undefined
}

export interface PushSettings {
  readonly services: readonly string[]
  readonly contact: string | undefined
  readonly quietMs: number
  readonly limits: PushLimits
}

export const pushLimitDefaults: PushLimits = {
  // A notice makes one request for each subscribed device, and Cloudflare's free plan allows only
  // 50 such subrequests.
  mailboxSubscriptionsMax: 48,
  mailboxHourlyPushesMax: 1000,
  addressHourlyPushesMax: 2000
}

/** Builds of Chromium other than Google's get their endpoints from `jmt17.google.com`. */
const knownServices = [
  'fcm.googleapis.com',
  'jmt17.google.com',
  '*.push.services.mozilla.com',
  '*.push.apple.com',
  '*.notify.windows.com'
]
const servicesMax = 64
const contactBytesMax = 256
const quietMs = { default: 3000, max: 10_000 } as const

/** Returns the settings, or `undefined` if push is off. Throws `ERR_OPTIONS`. */
export function pushSettings(given: unknown): PushSettings | undefined {
  if (given === undefined || given === false) return undefined
  const names = ['services', 'contact', 'quietMs', 'limits']
  const reader = new OptionReader('the option push', given === true ? {} : given, names)
  const services = reader.texts('services', knownServices, servicesMax)
  if (!services.every(isHostPattern))
    reader.problem('ERR_OPTIONS', 'a service is a host in lower case, like *.push.example')
  const contact = reader.text('contact', '', contactBytesMax) || undefined
  if (contact !== undefined && !/^(mailto:|https:\/\/)\S+$/.test(contact))
    reader.problem('ERR_OPTIONS', 'contact must be a URL, like mailto:ada@example.com')
  const quiet = reader.integer('quietMs', quietMs.default, 0, quietMs.max)
  reader.finish()
  const limits = limitsOption('the limits of push', reader.get('limits'), pushLimitDefaults)
  return { services, contact, quietMs: quiet, limits }
}

/**
 * Returns the entry of `services` that allows this endpoint, if there is any. Anybody can choose an
 * endpoint, so this check keeps the relay from posting to arbitrary hosts.
 */
export function serviceOf(endpoint: string, services: readonly string[]): string | undefined {
  const url = URL.parse(endpoint)
  if (url?.protocol !== 'https:' || url.username !== '' || url.password !== '') return undefined
  return services.find(service =>
    service.startsWith('*.') ? url.host.endsWith(service.slice(1)) : url.host === service
  )
}

/**
 * Returns the default contact for a page's host name. Apple refuses a contact that is not on the
 * internet, so a page on a developer's machine or network gets the domain that is kept for examples.
 */
export function contactOf(site: string): string {
  const isLocal = /^[^.]*$|\.(\d+|localhost|local|internal|lan|home\.arpa|test|invalid)$/.test(site)
  return `https://${isLocal ? 'example.com' : site}`
}

function isHostPattern(service: string): boolean {
  const host = service.replace(/^\*\./, '')
  return !host.includes('*') && URL.parse(`https://${host}`)?.host === host
}

/**
 * Manages the browser's push subscription. A service worker can have only one, so all groups and
 * all relays share it.
 *
 * In Web Push, a subscription accepts only the pushes that are signed with one *VAPID key*, which
 * is normally the key of the app's server. But Ada's two groups may use relays of different
 * operators, and both must reach her. So the browser makes the key pair itself, and gives it to
 * each relay together with the subscription.
 *
 * A subscription with another key is the app's own, for the pushes of its server. Nothing here ends
 * such a subscription, since those pushes would stop without a word.
 */
import { resultOf } from '../../../adapters/indexeddb/requests.ts'
import { toBase64Url } from '../../../dynamo/core/bytes/bytes.ts'
import { atMost } from '../../../store/support/wait.ts'
import type { Subscription } from '../../../relay-formats/push.ts'
import { realEnvironment } from '../../../store/support/environment.ts'
import { reasonOf } from '../../../store/support/text.ts'
import { writing } from '../device/record-database.ts'
import { entriesOfOrigin } from './entries.ts'
import { databaseName } from './entry.ts'

type VapidPair = Pick<Subscription, 'vapidPublicKey' | 'vapidPrivateKey'>

type KeyRecord =
  | { readonly id: 'vapid'; readonly format: 1; readonly pair: VapidPair }
  | { readonly id: 'endpoint'; readonly format: 1; readonly endpoint: string }

export type Subscribed =
  | { readonly scope: string; readonly subscription: Subscription; readonly problem?: undefined }
  | { readonly scope?: undefined; readonly subscription?: undefined; readonly problem: string }

const keyDatabaseName = `${databaseName}-key`
const keyStore = 'keys'
/** Subscribing needs a timeout, because an offline Chromium waits for its push service forever. */
const subscribeMsMax = 15_000
const foreignProblem =
  "This app's service worker is subscribed to other pushes, and can have only one subscription. " +
  'Give those pushes a service worker of another scope, or end their subscription, as by ' +
  "resetting this site's permission for notifications."

export function hasPush(): boolean {
  return ['PushManager', 'Notification', 'ServiceWorker'].every(name => name in globalThis)
}

/**
 * True if the user allows notifications. In a page that a tap on a notification has opened, an
 * iPhone may report the permission as `'default'` although she has granted it. So with `'default'`,
 * an existing subscription counts as the permission: the browser would have ended the subscription
 * if she had taken the permission back.
 */
export async function isPermitted(): Promise<boolean> {
  if (!hasPush() || Notification.permission === 'denied') return false
  return Notification.permission === 'granted' || (await existingSubscription()) !== undefined
}

/**
 * Resolves to the browser's subscription, or to the reason why there is none. It subscribes if
 * necessary. It never rejects.
 */
export async function browserSubscription(): Promise<Subscribed> {
  try {
    const subscribed = await atMost(realEnvironment, subscribeMsMax, withLock(subscribe))
    return subscribed ?? { problem: "The browser's push service does not answer. Try later." }
  } catch (error) {
    return { problem: `The browser cannot subscribe at its push service: ${reasonOf(error)}` }
  }
}

/**
 * Ends the subscription if it still has this endpoint. It is called when the push service has ended
 * the endpoint, and the browser has not noticed.
 */
export function endIfAt(endpoint: string): Promise<void> {
  return endIf(async subscription => subscription.endpoint === endpoint)
}

/**
 * Ends the subscription if no group wants notifications. Then not even a relay that has missed the
 * request to unsubscribe can wake the device.
 */
export function endIfUnused(): Promise<void> {
  return endIf(async () => !(await entriesOfOrigin()).some(({ isWanted }) => isWanted))
}

async function endIf(
  shouldEnd: (subscription: PushSubscription) => Promise<boolean>
): Promise<void> {
  if (!hasPush()) return
  await withLock(async () => {
    const subscription = await existingSubscription()
    if (subscription && (await isOwn(subscription)) && (await shouldEnd(subscription)))
      await subscription.unsubscribe()
  })
}

async function subscribe(): Promise<Subscribed> {
  const registration = await activeRegistration()
  if (registration === undefined)
    return { problem: 'The page has no service worker yet. Register one that calls showNotices.' }
  const { pushManager, scope } = registration
  const existing = await pushManager.getSubscription()
  if (existing !== null && !(await isOwn(existing))) return { problem: foreignProblem }
  const pair = await vapidPair()
  // Without the permission, `pushManager.subscribe` would ask the user for it. She should be asked
  // only in response to a tap of hers, and this function also runs without one.
  if (existing === null && Notification.permission !== 'granted')
    return { problem: 'The browser needs the permission again. Switch notifications off and on.' }
  const subscription =
    existing ??
    (await pushManager.subscribe({
      userVisibleOnly: true,
      applicationServerKey: pair.vapidPublicKey
    }))
  if (existing === null) await store({ id: 'endpoint', format: 1, endpoint: subscription.endpoint })
  const keys = {
    p256dh: base64UrlOf(subscription.getKey('p256dh')),
    auth: base64UrlOf(subscription.getKey('auth'))
  }
  return { scope, subscription: { endpoint: subscription.endpoint, ...keys, ...pair } }
}

/**
 * True if the subscription was made with the stored VAPID key. Firefox on Android does not tell the
 * key of a subscription, so the endpoint of the last subscription that was made here is stored.
 */
async function isOwn({ options, endpoint }: PushSubscription): Promise<boolean> {
  const key = base64UrlOf(options.applicationServerKey)
  if (key !== '') return key === (await readKeyRecord('vapid'))?.pair.vapidPublicKey
  return (await readKeyRecord('endpoint'))?.endpoint === endpoint
}

async function existingSubscription(): Promise<PushSubscription | undefined> {
  return (await (await activeRegistration())?.pushManager.getSubscription()) ?? undefined
}

async function activeRegistration(): Promise<ServiceWorkerRegistration | undefined> {
  const registration = await navigator.serviceWorker.getRegistration()
  return registration?.active ? registration : undefined
}

/** Returns the browser's VAPID pair, which the first call makes. The caller holds the lock. */
async function vapidPair(): Promise<VapidPair> {
  const known = await readKeyRecord('vapid')
  if (known !== undefined) return known.pair
  const { subtle } = crypto
  const keys = await subtle.generateKey({ name: 'ECDSA', namedCurve: 'P-256' }, true, ['sign'])
  const made = {
    vapidPublicKey: base64UrlOf(await subtle.exportKey('raw', keys.publicKey)),
    vapidPrivateKey: (await subtle.exportKey('jwk', keys.privateKey)).d ?? ''
  }
  await store({ id: 'vapid', format: 1, pair: made })
  return made
}

function readKeyRecord<Id extends KeyRecord['id']>(
  id: Id
): Promise<(KeyRecord & { id: Id }) | undefined> {
  return writing(keyDatabaseName, keyStore, transaction =>
    resultOf(
      transaction.objectStore(keyStore).get(id) as IDBRequest<(KeyRecord & { id: Id }) | undefined>
    )
  )
}

function store(record: KeyRecord): Promise<void> {
  return writing(keyDatabaseName, keyStore, async transaction => {
    transaction.objectStore(keyStore).put(record)
  })
}

/**
 * Runs `work` under a Web Lock, so that no tab ends a subscription that another tab is just making.
 */
function withLock<Result>(work: () => Promise<Result>): Promise<Result> {
  return navigator.locks.request(databaseName, work)
}

function base64UrlOf(bytes: ArrayBuffer | null | undefined): string {
  return toBase64Url(new Uint8Array(bytes ?? new ArrayBuffer(0)))
}

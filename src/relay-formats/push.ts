/**
 * Encodes and validates the signed requests for Web Push that a device sends to a relay. It can
 * subscribe, unsubscribe, or send a *notice*, which is an encrypted message that the relay pushes
 * to the other devices of its group. The device and the relay share this format.
 * `groups/notices/README.md` describes the route.
 */
import { fromBase64Url } from '../dynamo/core/bytes/bytes.ts'
import { encodeUtf8 } from '../dynamo/core/bytes/codec.ts'
import { sealedNoticeBytes } from './notice-size.ts'
import { signRequest, verifyRequest } from './signed-request.ts'

/**
 * A browser's push subscription (RFC 8291), with its VAPID pair (RFC 8292), the keys with which a
 * sender signs its pushes. Keys are in base64url. A subscription accepts pushes from only one VAPID
 * key, but a browser may use several relays. So the pair is the browser's, which gives it to each
 * of its relays.
 */
export interface Subscription {
  readonly endpoint: string
  readonly p256dh: string
  readonly auth: string
  readonly vapidPublicKey: string
  readonly vapidPrivateKey: string
}

/**
 * A request to a relay. `device`, `person` and `except` hold *pseudonyms*, which are keyed hashes
 * of the ids of devices and people, so the relay never learns the ids themselves. `number` is the
 * device's sequence number, by which a relay ignores a replay.
 */
export type PushRequest = { readonly device: string; readonly number: number } & (
  | { readonly action: 'subscribe'; readonly person: string; readonly subscription: Subscription }
  | { readonly action: 'unsubscribe' }
  | { readonly action: 'notify'; readonly except: readonly string[]; readonly notice: string }
)

export const pushActions = ['subscribe', 'unsubscribe', 'notify'] as const

/** The HTTP status of each refusal that only push has. The refusals of mailboxes apply too. */
export const pushStatuses = {
  off: 404,
  'no-mailbox': 409,
  gone: 410,
  service: 422,
  mailboxHourlyPushesMax: 429,
  addressHourlyPushesMax: 429,
  backlog: 503,
  mailboxSubscriptionsMax: 507
} as const

export type PushRefusal = keyof typeof pushStatuses

export const requestBytesMax = 8192
/**
 * `except` names who gets no push. If Ada sends a notice, it has one pseudonym for her device, and
 * one for each key that identifies her in the group. She can have up to 64 such keys.
 */
const exceptMax = 65
/** Web Push uses keys of the curve P-256, whose public keys are uncompressed points. */
const publicKeyBytes = 65
const privateKeyBytes = 32
const authSecretBytes = 16
const label = 'dynamesh push 1'
/**
 * An endpoint is visible ASCII without quotes and backslashes. The longest endpoints, which are
 * Microsoft's, have about 500 characters.
 */
const endpointPattern = /^[!#-[\]-~]{1,1024}$/

export function encodeRequest(
  keys: { readonly id: string; readonly signingKey: Uint8Array },
  { action, ...fields }: PushRequest
): Uint8Array {
  const payload = encodeUtf8(JSON.stringify(fields))
  return signRequest({ label, id: keys.id, action }, payload, keys.signingKey)
}

/**
 * Verifies and parses a request to the mailbox `id`, and drops its unknown fields. Returns
 * `'proof'` if the signature is wrong, and `'malformed'` if the payload is invalid.
 */
export function decodeRequest(
  id: string,
  action: string,
  body: Uint8Array
): PushRequest | 'proof' | 'malformed' {
  const payload = verifyRequest({ label, id, action }, body)
  if (payload === undefined) return 'proof'
  try {
    return requestIn(action, JSON.parse(new TextDecoder().decode(payload))) ?? 'malformed'
  } catch {
    return 'malformed'
  }
}

function requestIn(action: string, json: unknown): PushRequest | undefined {
  const { device, number, person, subscription, except, notice } = fieldsOf(json)
  if (!isPseudonym(device) || typeof number !== 'number' || !Number.isSafeInteger(number))
    return undefined
  if (action === 'unsubscribe') return { action, device, number }
  if (action === 'subscribe' && isPseudonym(person)) {
    const checked = subscriptionIn(subscription)
    return checked && { action, device, number, person, subscription: checked }
  }
  if (action !== 'notify' || !hasBytes(notice, sealedNoticeBytes)) return undefined
  if (!Array.isArray(except) || except.length > exceptMax || !except.every(isPseudonym))
    return undefined
  return { action, device, number, except, notice }
}

function subscriptionIn(json: unknown): Subscription | undefined {
  const { endpoint, p256dh, auth, vapidPublicKey, vapidPrivateKey } = fieldsOf(json)
  if (typeof endpoint !== 'string' || !endpointPattern.test(endpoint)) return undefined
  if (!hasBytes(p256dh, publicKeyBytes) || !hasBytes(auth, authSecretBytes)) return undefined
  if (!hasBytes(vapidPublicKey, publicKeyBytes) || !hasBytes(vapidPrivateKey, privateKeyBytes))
    return undefined
  return { endpoint, p256dh, auth, vapidPublicKey, vapidPrivateKey }
}

const fieldsOf = (json: unknown): Readonly<Record<string, unknown>> => ({ ...(json as object) })

const isPseudonym = (value: unknown): value is string =>
  typeof value === 'string' && /^[\da-f]{32}$/.test(value)

/** True if `value` is base64url for exactly this many bytes. */
const hasBytes = (value: unknown, bytes: number): value is string =>
  typeof value === 'string' && fromBase64Url(value)?.length === bytes

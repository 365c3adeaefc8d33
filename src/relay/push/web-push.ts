/** Sends one POST to a push service (RFC 8030), encrypted by RFC 8291 and signed by RFC 8292. */
import { encryptNotification } from '@block65/webcrypto-web-push'
import { toBase64Url } from '../../dynamo/core/bytes/bytes.ts'
import { encodeUtf8 } from '../../dynamo/core/bytes/codec.ts'
import { sha256 } from '../../dynamo/core/bytes/hash.ts'
import type { Clock } from '../../dynamo/ports/clock.ts'
import type { Subscription } from '../../relay-formats/push.ts'
import type { VapidTokens } from './vapid-tokens.ts'

export interface PushMessage {
  /** The id of the group's mailbox, which identifies the group at the relay. */
  readonly id: string
  readonly subscription: Subscription
  /** A URL at which the push service can reach the relay's operator. */
  readonly contact: string
  /** A member's encrypted message to her group, which the push delivers to one device. */
  readonly notice: string
}

export interface PushAnswer {
  /**
   * `'throttled'` and `'failed'` are worth another attempt. `'gone'` means that the subscription
   * has ended, or has invalid keys.
   */
  readonly result: 'sent' | 'gone' | 'throttled' | 'failed' | 'refused'
  /** The HTTP status. It is missing if the service has not answered. */
  readonly status?: number
  readonly retryAfterMs?: number
  /** The service's own name for a refusal, such as Apple's `BadJwtToken`. */
  readonly reason?: string | undefined
}

const answerMsMax = 10_000
/** How long a push service keeps a notice for a phone that is off. */
const lifetimeSeconds = 7 * 86_400
/** RFC 8030 allows 32 characters of base64url. */
const topicBytes = 24
/**
 * The hosts that get no `topic`, the header by which a push replaces an undelivered one. After
 * twenty pushes with a topic, Google gives a phone only one such push in three minutes.
 */
const hostsWithoutTopic = new Set(['fcm.googleapis.com', 'jmt17.google.com'])
const refusalBytesMax = 256

/**
 * Posts to an endpoint that the caller has checked against the allowed services. It never rejects.
 */
export async function postPush(
  message: PushMessage,
  tokens: VapidTokens,
  clock: Clock,
  stopped: AbortSignal
): Promise<PushAnswer> {
  // Encryption fails if the subscription's keys are invalid. Its device should then make new keys.
  const request = await requestOf(message, tokens).catch(() => undefined)
  if (request === undefined) return { result: 'gone' }
  if (stopped.aborted) return { result: 'failed' }
  const controller = new AbortController()
  const abort = (): void => controller.abort()
  const cancel = clock.schedule(answerMsMax, abort)
  stopped.addEventListener('abort', abort)
  try {
    const { signal } = controller
    const response = await fetch(message.subscription.endpoint, { ...request, signal })
    const { status, headers, body } = response
    const result = resultOf(status)
    const reason = result === 'refused' ? await reasonIn(body).catch(() => undefined) : undefined
    body?.cancel().catch(() => undefined)
    return { result, status, reason, retryAfterMs: retryAfterMsIn(headers, clock) }
  } catch {
    return { result: 'failed' }
  } finally {
    cancel()
    stopped.removeEventListener('abort', abort)
  }
}

async function requestOf(
  { id, subscription, contact, notice }: PushMessage,
  tokens: VapidTokens
): Promise<RequestInit> {
  const { endpoint, p256dh, auth } = subscription
  const target = { endpoint, expirationTime: null, keys: { p256dh, auth } }
  // The service keeps only the last undelivered push of a topic, so each group is one topic. The
  // subscription's secret `auth` is hashed in, which gives each device another topic. Otherwise the
  // service could tell which devices share a group.
  const topic = toBase64Url(sha256(encodeUtf8(`${auth} ${id}`)).subarray(0, topicBytes))
  return {
    method: 'POST',
    // A redirect could lead to a host that is not allowed.
    redirect: 'manual',
    headers: {
      authorization: await tokens.headerFor(subscription, contact),
      'content-encoding': 'aes128gcm',
      'content-type': 'application/octet-stream',
      ttl: String(lifetimeSeconds),
      // With the default urgency, a sleeping Android phone would get the notice only when it wakes.
      urgency: 'high',
      ...(!hostsWithoutTopic.has(new URL(endpoint).host) && { topic })
    },
    // Padding would hide nothing, because all sealed notices have the same size.
    body: await encryptNotification(target, new TextEncoder().encode(notice), { pad: false })
  }
}

function resultOf(status: number): PushAnswer['result'] {
  if (status >= 200 && status < 300) return 'sent'
  if (status === 404 || status === 410) return 'gone'
  // Microsoft throttles with 406.
  if (status === 429 || status === 406) return 'throttled'
  return status >= 500 ? 'failed' : 'refused'
}

/** Takes only one word from the start of an answer, since free text could repeat the endpoint. */
async function reasonIn(body: ReadableStream<Uint8Array> | null): Promise<string | undefined> {
  if (body === null) return undefined
  const reader = body.getReader()
  const { value } = await reader.read().finally(() => reader.releaseLock())
  const start = new TextDecoder().decode(value?.subarray(0, refusalBytesMax))
  return /"reason": ?"([A-Za-z]{1,32})"/.exec(start)?.[1]
}

/** Reads `Retry-After`, which has either seconds or a date. */
function retryAfterMsIn(headers: Headers, clock: Clock): number {
  const text = headers.get('retry-after') ?? ''
  if (/^\d+$/.test(text)) return 1000 * Number(text)
  const dateMs = Date.parse(text)
  return Number.isNaN(dateMs) ? 0 : dateMs - clock.wallMs()
}

/**
 * The state of a group's push notifications at a relay. Its *push record* lists the subscribed
 * devices. The functions here are its pure transitions, and each returns the same record if a
 * request changes nothing.
 *
 * Requests are signed, but can be repeated or arrive late. Ada subscribes and then unsubscribes,
 * and a replay of her first request must not subscribe her again. So each device numbers its
 * requests, and the record remembers the latest number, also of a subscription that has ended.
 */
import type { PushRequest, Subscription } from '../../relay-formats/push.ts'

export interface Subscriber {
  readonly device: string
  /** The sequence number of the request that has made this subscription. */
  readonly number: number
  readonly person: string
  readonly subscription: Subscription
  /**
   * The host name of the page that has subscribed. Each push tells the push service whom to contact
   * (VAPID), and names this site unless the relay's operator has set a contact.
   */
  readonly site: string
}

/**
 * A *watermark* is the latest sequence number of a device. A request that is not newer is a
 * repetition or a replay. `isGone` says that the push service has ended the device's subscription.
 */
type Watermark = readonly [device: string, number: number, isGone?: true]

export interface PushRecord {
  readonly format: 1
  readonly subscribers: readonly Subscriber[]
  /** The watermarks of the subscriptions that have ended, oldest first. */
  readonly ended: readonly Watermark[]
  /** The watermarks of the devices that have asked to notify the others, oldest first. */
  readonly notified: readonly Watermark[]
}

/** Keeps one record for each mailbox, and deletes it with that mailbox. */
export interface PushStorage {
  read(id: string): Promise<string | undefined>
  /** The text is durable when the promise resolves. */
  write(id: string, text: string): Promise<void>
}

type Request<Action> = Extract<PushRequest, { readonly action: Action }>

const watermarksMax = 128
const empty: PushRecord = { format: 1, subscribers: [], ended: [], notified: [] }

/** Parses a record. An unreadable record counts as empty, because the devices subscribe again. */
export function recordIn(text: string | undefined): PushRecord {
  try {
    const record = JSON.parse(text ?? '') as Partial<PushRecord>
    return record.format === 1 ? { ...empty, ...record } : empty
  } catch {
    return empty
  }
}

/** Returns the next record, or the reason for a refusal. */
export function subscribed(
  record: PushRecord,
  { device, number, person, subscription }: Request<'subscribe'>,
  site: string,
  subscribersMax: number
): PushRecord | 'gone' | 'mailboxSubscriptionsMax' {
  if (number <= subscriptionNumberOf(record, device)) {
    const [, , isGone] = watermarkOf(record.ended, device) ?? []
    return isGone === true ? 'gone' : record
  }
  // A subscription with the same endpoint is replaced too. A browser that has deleted the group and
  // joined it again has a new device id, and would otherwise get each push twice.
  const others = record.subscribers.filter(
    each => each.device !== device && each.subscription.endpoint !== subscription.endpoint
  )
  if (others.length >= subscribersMax) return 'mailboxSubscriptionsMax'
  return {
    ...record,
    subscribers: [...others, { device, number, person, subscription, site }],
    ended: record.ended.filter(([each]) => each !== device)
  }
}

export function unsubscribed(record: PushRecord, request: Request<'unsubscribe'>): PushRecord {
  const { device, number } = request
  return number <= subscriptionNumberOf(record, device) ? record : ended(record, [device, number])
}

/**
 * Removes a subscription that its push service has ended. The device learns of that when it repeats
 * its request.
 */
export function withoutGone(record: PushRecord, { device, number }: Subscriber): PushRecord {
  const isCurrent = record.subscribers.some(
    each => each.device === device && each.number === number
  )
  return isCurrent ? ended(record, [device, number, true]) : record
}

export function notified(record: PushRecord, { device, number }: Request<'notify'>): PushRecord {
  if (number <= latestNumberIn(record.notified, device)) return record
  return { ...record, notified: withWatermark(record.notified, [device, number]) }
}

export function recipientsOf(
  record: PushRecord,
  request: Request<'notify'>
): readonly Subscriber[] {
  return record.subscribers.filter(
    ({ device, person }) => device !== request.device && !request.except.includes(person)
  )
}

function ended(record: PushRecord, watermark: Watermark): PushRecord {
  const [endedDevice] = watermark
  const subscribers = record.subscribers.filter(({ device }) => device !== endedDevice)
  return { ...record, subscribers, ended: withWatermark(record.ended, watermark) }
}

function subscriptionNumberOf(
  { subscribers, ended: watermarks }: PushRecord,
  device: string
): number {
  const subscriber = subscribers.find(each => each.device === device)
  return subscriber?.number ?? latestNumberIn(watermarks, device)
}

/** Returns -1 for a device without a watermark, so that any of its requests counts as newer. */
function latestNumberIn(watermarks: readonly Watermark[], device: string): number {
  const [, number = -1] = watermarkOf(watermarks, device) ?? []
  return number
}

function watermarkOf(watermarks: readonly Watermark[], device: string): Watermark | undefined {
  return watermarks.find(([each]) => each === device)
}

function withWatermark(
  watermarks: readonly Watermark[],
  watermark: Watermark
): readonly Watermark[] {
  const [changedDevice] = watermark
  const others = watermarks.filter(([device]) => device !== changedDevice)
  return [...others, watermark].slice(-watermarksMax)
}

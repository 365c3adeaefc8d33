/**
 * Pure functions that compute a group's next `Entry`, which is what this device stores about the
 * group's push notifications. `subscriptions.ts` stores the results, and sends the requests in
 * them.
 *
 * A *registration* is this device's signed request to subscribe at the group's relays, and a
 * *withdrawal* is the signed request that ends it at one relay. Signing needs keys that derive from
 * the group's secret. So the withdrawal is signed in advance, together with the registration and
 * with the next sequence number. If Ada leaves a group while offline, her device can then delete
 * the secret at once, and still unsubscribe later.
 */
import { toHex } from '../../../dynamo/core/bytes/bytes.ts'
import { sha256 } from '../../../dynamo/core/bytes/hash.ts'
import { pseudonymOf, type NoticeKeys } from '../../notices/keys.ts'
import { encodeRequest, type Subscription } from '../../../relay-formats/push.ts'
import { utf8 } from '../../../store/support/text.ts'
import type { GroupRecord } from '../device/group-records.ts'
import { nextNumber } from './entries.ts'
import type { Entry } from './entry.ts'

/** The subscription that the group's relays should have. */
export interface Target {
  /** The keys that derive from the group's link. `keys.id` names the mailbox to subscribe at. */
  readonly keys: NoticeKeys
  readonly cluster: string
  readonly relays: readonly string[]
  readonly personIds: readonly string[]
  /** The scope of the service worker that holds the browser's push subscription. */
  readonly scope: string
  readonly subscription: Subscription
}

const withdrawalsMax = 64

/**
 * Returns the ids of the user's keys in this group. The list is empty in an app without the option
 * `people`, which gives each person a key.
 */
export function personIdsOf({ membership }: GroupRecord): readonly string[] {
  return (membership?.keys ?? []).map(({ id }) => id).toSorted()
}

/** Returns the entry with a signed registration for `target`, unless it has that one already. */
export function registered(entry: Entry, target: Target, wallMs: number): Entry {
  const { keys, cluster, relays, scope, subscription } = target
  const device = pseudonymOf(keys, entry.device)
  // In an app without the option `people`, the device's id stands in for the person's.
  const person = pseudonymOf(keys, target.personIds[0] ?? entry.device)
  const digest = toHex(sha256(utf8(JSON.stringify([keys.id, relays, scope, person, subscription]))))
  if (entry.registration?.digest === digest) return entry
  const number = nextNumber(entry)
  // `reader` is what the service worker needs to decrypt the group's notifications. Its `seen` has
  // each sender's latest sequence number, to drop replays, and starts empty under a new link.
  const readerState = entry.reader?.cluster === cluster ? entry.reader : { seen: [] }
  // The relays that get the new registration need no withdrawal of the old registration, since the
  // higher sequence number replaces it.
  const replacedAt = entry.registration?.mailbox === keys.id ? relays : []
  return {
    ...withdrawn(entry, wallMs, replacedAt),
    lastNumber: number + 1,
    reader: { ...readerState, cluster, noticeKey: keys.noticeKey, scope },
    registration: {
      mailbox: keys.id,
      relays,
      digest,
      request: encodeRequest(keys, { action: 'subscribe', device, number, person, subscription }),
      withdrawal: encodeRequest(keys, { action: 'unsubscribe', device, number: number + 1 }),
      endpoint: subscription.endpoint,
      confirmed: []
    }
  }
}

/**
 * Returns the entry without its registration, and without `reader`, which has the key by which the
 * service worker decrypts notifications. A withdrawal is queued for each relay that is not in
 * `except`.
 */
export function withdrawn(entry: Entry, wallMs: number, except: readonly string[] = []): Entry {
  if (entry.registration === undefined) return entry
  const { mailbox, relays, withdrawal: request } = entry.registration
  const added = relays
    .filter(relay => !except.includes(relay))
    .map(relay => ({ relay, mailbox, request, sinceWallMs: wallMs }))
  const withdrawals = [...entry.withdrawals, ...added].slice(-withdrawalsMax)
  return { ...entry, reader: undefined, registration: undefined, problem: undefined, withdrawals }
}

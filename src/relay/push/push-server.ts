/**
 * Answers the Web Push requests of a group's devices, on Node.js and on Cloudflare: subscribe,
 * unsubscribe and notify. It verifies each request, applies the limits, and updates the *record* of
 * the mailbox's subscribers (`subscribers.ts`). A *notice*, which is a member's encrypted message
 * to the others, goes on to `Deliveries`.
 */
import { Counts } from '../../dynamo/core/containers/counts.ts'
import type { Clock } from '../../dynamo/ports/clock.ts'
import {
  decodeRequest,
  pushStatuses,
  type PushRefusal,
  type PushRequest
} from '../../relay-formats/push.ts'
import { KeyedMutex } from '../../store/support/mutex.ts'
import { TokenBuckets } from '../limits/token-buckets.ts'
import { httpRefusal, jsonAnswer, type Answer } from '../transport/answers.ts'
import type { Caller } from '../transport/transfer.ts'
import { Deliveries } from './deliveries.ts'
import { serviceOf, type PushSettings } from './options.ts'
import type { PushRoute } from './route.ts'
import {
  notified,
  recipientsOf,
  recordIn,
  subscribed,
  unsubscribed,
  withoutGone,
  type PushRecord,
  type PushStorage
} from './subscribers.ts'
import { VapidTokens } from './vapid-tokens.ts'

/**
 * What all push servers of a process, or of a Cloudflare isolate, share: the settings, the rate
 * limiters, and the signed VAPID tokens by which the relay identifies itself to push services.
 */
export interface PushContext extends PushSettings {
  readonly mailboxPushes: TokenBuckets
  readonly addressPushes: TokenBuckets
  readonly tokens: VapidTokens
}

export interface PushDependencies {
  readonly context: PushContext
  readonly storage: PushStorage
  readonly hasMailbox: (id: string) => Promise<boolean>
  readonly clock: Clock
  /** How long the runtime can keep a push in memory for another attempt. */
  readonly waitMsMax: number
  readonly report: (failure: unknown) => void
}

type Refusal = Exclude<PushRefusal, 'off'>

const hourMs = 3_600_000
const hostNameLengthMax = 253
const messages = {
  'no-mailbox': "The relay does not have this group's mailbox yet. Open the group.",
  gone: 'The push service has ended this subscription. Subscribe again.',
  service: "The relay does not post to this browser's push service. Its operator can allow that.",
  backlog: 'Too many pushes are waiting for a push service. Try later.',
  malformed: 'The relay got a request that breaks the format of push. Update the relay.',
  proof: "The relay got a request without the signature of the mailbox's group."
} as const

export function pushContext(settings: PushSettings, clock: Clock): PushContext {
  const { mailboxHourlyPushesMax, addressHourlyPushesMax } = settings.limits
  return {
    ...settings,
    mailboxPushes: new TokenBuckets(mailboxHourlyPushesMax, hourMs, clock),
    addressPushes: new TokenBuckets(addressHourlyPushesMax, hourMs, clock),
    tokens: new VapidTokens(clock)
  }
}

export class PushServer implements PushRoute {
  readonly requests: Counts<PushRequest['action']> = new Counts()
  readonly refusals: Counts<Refusal> = new Counts()
  readonly deliveries: Deliveries
  readonly #dependencies: PushDependencies
  /**
   * A mutex for each mailbox's record of subscribers. It is not held while edits are appended to
   * the mailbox, nor while a push is posted to a push service.
   */
  readonly #changes = new KeyedMutex<string>()

  constructor(dependencies: PushDependencies) {
    this.#dependencies = dependencies
    this.deliveries = new Deliveries({
      ...dependencies,
      settings: dependencies.context,
      tokens: dependencies.context.tokens,
      gone: (id, subscriber) =>
        this.#withRecord(id, async (record, save) => save(withoutGone(record, subscriber)))
    })
  }

  async answer(id: string, action: string, body: Uint8Array, caller: Caller): Promise<Answer> {
    const request = decodeRequest(id, action, body)
    if (typeof request === 'string') throw httpRefusal(request, messages[request])
    // Only an existing mailbox gets a record, so the quota of mailboxes limits the records too.
    const reason = (await this.#dependencies.hasMailbox(id))
      ? await this.#withRecord(id, (record, save) => this.#apply(id, request, caller, record, save))
      : 'no-mailbox'
    if (reason === undefined) {
      this.requests.add(request.action, 1)
      return jsonAnswer(200, {})
    }
    this.refusals.add(reason, 1)
    return jsonAnswer(pushStatuses[reason], { reason, message: this.#messageOf(reason) })
  }

  /** Runs `work` while no request changes the record of this mailbox. */
  exclusively(id: string, work: () => Promise<void>): Promise<void> {
    return this.#changes.run(id, work)
  }

  async stop(timeoutMs: number): Promise<void> {
    await this.#changes.settled()
    // The last deliveries may remove ended subscriptions from a record, so the changes are awaited
    // once more afterwards.
    await this.deliveries.stop(timeoutMs)
    await this.#changes.settled()
  }

  #withRecord<Result>(
    id: string,
    use: (record: PushRecord, save: Save) => Promise<Result>
  ): Promise<Result> {
    const { storage } = this.#dependencies
    return this.#changes.run(id, async () => {
      const record = recordIn(await storage.read(id))
      return use(record, async changed => {
        if (changed !== record) await storage.write(id, JSON.stringify(changed))
      })
    })
  }

  async #apply(
    id: string,
    request: PushRequest,
    caller: Caller,
    record: PushRecord,
    save: Save
  ): Promise<Refusal | undefined> {
    const { services, limits } = this.#dependencies.context
    if (request.action === 'notify') return this.#notify(id, request, caller, record, save)
    if (request.action === 'unsubscribe') {
      const changed = unsubscribed(record, request)
      await save(changed)
      if (changed !== record) this.deliveries.cancel(id, request.device)
      return undefined
    }
    if (serviceOf(request.subscription.endpoint, services) === undefined) return 'service'
    const changed = subscribed(record, request, siteOf(caller), limits.mailboxSubscriptionsMax)
    if (typeof changed === 'string') return changed
    await save(changed)
    return undefined
  }

  async #notify(
    id: string,
    request: Extract<PushRequest, { readonly action: 'notify' }>,
    { address }: Caller,
    record: PushRecord,
    save: Save
  ): Promise<Refusal | undefined> {
    const { mailboxPushes, addressPushes } = this.#dependencies.context
    const { deliveries } = this
    const changed = notified(record, request)
    const recipients = recipientsOf(record, request)
    // An unchanged record means that the request is a replay, which is ignored. A notice without
    // recipients is dropped too, so a group in which nobody else has subscribed costs no write.
    if (changed === record || recipients.length === 0) return undefined
    const newPushes = recipients.filter(each => deliveries.needsNewPush(id, each))
    if (newPushes.length > 0) {
      if (!recipients.some(each => deliveries.hasCapacityFor(each))) return 'backlog'
      // A notice is admitted if the rate limiter has one token left. It then takes a token for each
      // new push, and may run into debt. If it needed all tokens in advance, a group with more
      // devices than the limit could never send a notice.
      if (!mailboxPushes.has(id, 1)) return 'mailboxHourlyPushesMax'
      if (!addressPushes.has(address, 1)) return 'addressHourlyPushesMax'
      mailboxPushes.take(id, newPushes.length)
      addressPushes.take(address, newPushes.length)
    }
    // Each device numbers its requests, and `changed` has this request's number. It is stored
    // before the push, so that a replay of the request is ignored even after a restart.
    await save(changed)
    for (const recipient of recipients) deliveries.add(id, recipient, request.notice)
    return undefined
  }

  #messageOf(reason: Refusal): string {
    if (reason in messages) return messages[reason as keyof typeof messages]
    const limit = this.#dependencies.context.limits[reason as keyof PushSettings['limits']]
    return `The relay is at its limit of ${limit} for ${reason}. Try later, or ask its operator to raise that.`
  }
}

type Save = (changed: PushRecord) => Promise<void>

/** Returns the host name of the caller's page, which is the default contact for push services. */
function siteOf({ headers }: Caller): string {
  const name = URL.parse(headers.origin ?? '')?.hostname ?? ''
  return name === '' || name.length > hostNameLengthMax ? 'localhost' : name
}

/**
 * Reconciles this device's push subscriptions at the relays with what the user wants. Each step is
 * idempotent, and a relay orders a device's requests by their sequence numbers. So any tab may
 * reconcile at any time, and the next visit repeats whatever was interrupted.
 *
 * A group's *entry* stores that state (`entry.ts`). Its *registration* is the signed request to
 * subscribe, and its *withdrawals* are signed requests to unsubscribe that have yet to reach a
 * relay.
 */
import { equalBytes } from '../../../dynamo/core/bytes/bytes.ts'
import { noticeKeys } from '../../notices/keys.ts'
import { realEnvironment } from '../../../store/support/environment.ts'
import type { FeatureDependencies } from '../device/features.ts'
import type { GroupRecord } from '../device/group-records.ts'
import { browserSubscription, endIfAt, endIfUnused, isPermitted } from './browser-subscription.ts'
import type { Entries } from './entries.ts'
import type { Entry, Registration, Withdrawal } from './entry.ts'
import { personIdsOf, registered, withdrawn } from './registration.ts'
import { askRelay } from './relay-client.ts'

/** A withdrawal is given up after this time, since its relay has probably gone for good. */
const withdrawalMsMax = 30 * 86_400_000

/**
 * Which relays get the subscription. `'all'` includes the relays that have confirmed it, since a
 * relay may have been restored from a backup.
 */
type Recipients = 'all' | 'unconfirmed'

export class Subscriptions {
  readonly #dependencies: FeatureDependencies
  readonly #entries: Entries
  #hasReplacedEndpoint = false

  constructor(dependencies: FeatureDependencies, entries: Entries) {
    this.#dependencies = dependencies
    this.#entries = entries
  }

  /**
   * Ends the group's subscription on this device, and resolves to true if there was one. The
   * service worker shows no notice of the group from then on. A later `renew` tells the relays.
   */
  async end(group: string): Promise<boolean> {
    let wasWanted = false
    await this.#entries.update(group, entry => {
      wasWanted = entry.isWanted
      return wasWanted ? { ...withdrawn(entry, realEnvironment.wallMs()), isWanted: false } : entry
    })
    return wasWanted
  }

  /**
   * Brings the group's entry up to date, and sends its registration and its withdrawals to the
   * relays. Resolves to true if another attempt may achieve more.
   */
  async renew(group: string, recipients: Recipients): Promise<boolean> {
    const known = await this.#entries.read(group)
    if (known === undefined) return false
    const record = await this.#recordOf(group)
    // The app of another folder renews its own groups, with its own service worker and relays.
    if (record !== undefined && !this.#dependencies.records.app.shows(record)) return false
    const isBlocked = await this.#updateDesiredState(known, record)
    const entry = await this.#entries.read(group)
    if (entry === undefined) return false
    const unfinished = await Promise.all([
      entry.registration !== undefined && this.#register(group, entry.registration, recipients),
      ...entry.withdrawals.map(withdrawal => this.#withdraw(group, withdrawal))
    ])
    // The entry of a forgotten group is deleted once its last withdrawal has been sent.
    if (record === undefined)
      await this.#entries.update(group, left => (left.withdrawals.length > 0 ? left : undefined))
    return isBlocked || unfinished.includes(true)
  }

  /**
   * Renews all groups, also those that nobody opens. The browser's endpoint may have changed, or a
   * group may have been forgotten.
   */
  async renewAll(except?: string): Promise<void> {
    const others = (await this.#entries.readAll()).filter(({ group }) => group !== except)
    await Promise.all(others.map(({ group }) => this.renew(group, 'unconfirmed')))
  }

  async #recordOf(group: string): Promise<GroupRecord | undefined> {
    return (await this.#dependencies.records.read()).find(({ id }) => id === group)
  }

  /**
   * Stores in the entry what the relays should have. Resolves to true if that must be tried again,
   * because the browser gives no subscription just now, or the link has just changed.
   */
  async #updateDesiredState(
    { group, isWanted }: Entry,
    record: GroupRecord | undefined
  ): Promise<boolean> {
    // The user may unsubscribe during any `await` below, so each change checks her wish again.
    const update = (change: (entry: Entry) => Entry): Promise<unknown> =>
      this.#entries.update(group, entry => (entry.isWanted ? change(entry) : entry))
    // The device has forgotten the group, so its notice and its subscription end.
    if (record === undefined) {
      await this.#entries.update(group, entry =>
        entry.notice ? { ...entry, notice: undefined } : entry
      )
      if (await this.end(group)) await endIfUnused()
      return false
    }
    if (!isWanted) return false
    const wallMs = realEnvironment.wallMs()
    const { secret, cluster, relays } = this.#dependencies.inviteOf(record.invite)
    const keys = noticeKeys(secret, cluster)
    const isRemoved = record.membership?.link.isRemoved === true
    if (keys === undefined || isRemoved || !(await isPermitted())) {
      await update(entry => withdrawn(entry, wallMs))
      return false
    }
    // `reader.cluster` names the link that the entry is subscribed under. If that link has been
    // replaced, its subscription is withdrawn now. That cannot wait for the new link's
    // registration, which is skipped below if the browser gives no subscription.
    await update(entry => (entry.reader?.cluster === cluster ? entry : withdrawn(entry, wallMs)))
    const { scope, subscription, problem } = await browserSubscription()
    if (problem !== undefined) {
      await update(entry => (entry.problem === problem ? entry : { ...entry, problem }))
      return true
    }
    // Subscribing may have taken seconds, in which another tab may have registered a newer link.
    const latest = await this.#recordOf(group)
    if (latest?.invite.cluster !== cluster) return true
    const target = { keys, cluster, relays, personIds: personIdsOf(latest), scope, subscription }
    await update(entry => registered(entry, target, wallMs))
    return false
  }

  /** Sends a registration to its relays. Resolves to true if some relay should be asked again. */
  async #register(
    group: string,
    registration: Registration,
    recipients: Recipients
  ): Promise<boolean> {
    const { mailbox, relays, request, confirmed, endpoint } = registration
    const ask = async (relay: string): Promise<string> => {
      const answer = await askRelay(relay, mailbox, 'subscribe', request)
      await this.#entries.update(group, entry => withAnswer(entry, request, relay, answer))
      return answer.result
    }
    const asked = relays.filter(relay => recipients === 'all' || !confirmed.includes(relay))
    const results = await Promise.all(asked.map(ask))
    // `'gone'` says that the push service no longer knows the browser's endpoint. A page replaces
    // its endpoint only once, or a dishonest relay could make it do so forever.
    if (results.includes('gone') && !this.#hasReplacedEndpoint) {
      this.#hasReplacedEndpoint = true
      await endIfAt(endpoint)
      await this.renewAll()
    }
    // Both answers may be temporary: the relay cannot serve now, or does not have the group's
    // mailbox yet.
    return results.includes('away') || results.includes('no-mailbox')
  }

  /** Sends a withdrawal to its relay. Resolves to true if the withdrawal must be sent again. */
  async #withdraw(group: string, withdrawal: Withdrawal): Promise<boolean> {
    const { relay, mailbox, request, sinceWallMs } = withdrawal
    const { result } = await askRelay(relay, mailbox, 'unsubscribe', request)
    const isRecent = Math.abs(realEnvironment.wallMs() - sinceWallMs) < withdrawalMsMax
    if (result === 'away' && isRecent) return true
    await this.#entries.update(group, entry => ({
      ...entry,
      withdrawals: entry.withdrawals.filter(
        each => each.relay !== relay || !equalBytes(each.request, request)
      )
    }))
    return false
  }
}

/**
 * Records a relay's answer to the registration `request`. The entry stays as it is if the answer
 * says nothing new, or if another registration has replaced that one meanwhile.
 */
function withAnswer(
  entry: Entry,
  request: Uint8Array,
  relay: string,
  { result, problem }: Awaited<ReturnType<typeof askRelay>>
): Entry {
  const latest = entry.registration
  if (latest === undefined || !equalBytes(latest.request, request)) return entry
  const wasConfirmed = latest.confirmed.includes(relay)
  // A relay that cannot be reached is assumed to keep the subscription that it had.
  const isConfirmed = result === 'done' || (result === 'away' && wasConfirmed)
  const hasNewProblem = !isConfirmed && problem !== entry.problem
  if (isConfirmed === wasConfirmed && !hasNewProblem) return entry
  const others = latest.confirmed.filter(each => each !== relay)
  const confirmed = isConfirmed ? [...others, relay] : others
  return { ...entry, problem, registration: { ...latest, confirmed } }
}

/**
 * Implements the option `notifications` of `openGroups`. `groups/api/notifications.ts` describes
 * its calls, and `groups/notices/README.md` has the design. A *notice* is an encrypted message that
 * a member sends to the group's other devices by Web Push, through a relay.
 *
 * Each call must work offline. So it only stores what the user wants in the group's `Entry`, which
 * is a row in IndexedDB, and two classes then tell the relays. `NoticeOutbox` sends the waiting
 * notice. `Subscriptions` *renews* a group: it subscribes or unsubscribes at each relay, as the
 * entry says. A `PeerCompanion` retries both while the group's peer runs.
 *
 * The public methods are the hooks of `../device/features.ts`, which says when each is called.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Notice, Notifications, NotificationsState } from '../../api/notifications.ts'
import type { Peer } from '../../../store/api/peer.ts'
import { readOnlyError } from '../../../store/engine/input/read-only.ts'
import { atMost, untilAborted } from '../../../store/support/wait.ts'
import { isReadOnly } from '../../../store/peer/derived-invites.ts'
import { realEnvironment } from '../../../store/support/environment.ts'
import { live, type Live } from '../../../store/support/live.ts'
import { Mutex } from '../../../store/support/mutex.ts'
import { OptionReader } from '../../../store/support/option-reader.ts'
import { reasonOf } from '../../../store/support/text.ts'
import type { AttachableFeature, FeatureDependencies, FeatureHooks } from '../device/features.ts'
import { recordWithId, type GroupRecord } from '../device/group-records.ts'
import { endIfUnused, hasPush } from './browser-subscription.ts'
import { Entries } from './entries.ts'
import { behindEditsProblem, NoticeOutbox } from './notice-outbox.ts'
import { PeerCompanion, type CompanionDependencies } from './peer-companion.ts'
import { Subscriptions } from './subscriptions.ts'
import { stateOf } from './switch-state.ts'
import { tellAddressOnRequest } from './tap.ts'
import { consoleLogger } from '../../../store/support/console-logger.ts'

/** A call waits at most this long for the relays. Its work then goes on in the background. */
const relayWaitMsMax = 5000
/**
 * `groups.sync()` repeats a subscription that the relays have confirmed, but at most once in this
 * time, because an app may call it whenever its page gets the focus.
 */
const repeatEveryMs = 3_600_000

export const browserNotifications: AttachableFeature<Notifications> & {
  readonly feature: 'notifications'
} = {
  feature: 'notifications',
  attach: dependencies => new BrowserNotifications(dependencies)
}

class BrowserNotifications implements FeatureHooks {
  readonly calls: Notifications = {
    subscribe: id => this.#subscribe(id),
    unsubscribe: id => this.#unsubscribe(id),
    state: id => this.#stateOf(id),
    notify: (peer, notice) => this.#notify(peer, notice)
  }
  readonly #dependencies: FeatureDependencies
  readonly #services: CompanionDependencies
  readonly #companions = new WeakMap<Peer, PeerCompanion>()
  /** For each group's id, the live state that an app shows in its switch for notifications. */
  readonly #states = new Map<string, Live<NotificationsState | undefined>>()
  /** When `needsPeer` last sent each group's subscription to all relays, by the group's id. */
  readonly #repeatedWallMs = new Map<string, number>()
  /**
   * The groups whose last call was `subscribe`. That call waits for the user's permission, and must
   * not undo an `unsubscribe` that came meanwhile.
   */
  readonly #lastCalledSubscribe = new Set<string>()
  #isWatching = false

  constructor(dependencies: FeatureDependencies) {
    const { records, options } = dependencies
    const entries = new Entries(records.name)
    this.#dependencies = dependencies
    this.#services = {
      entries,
      outbox: new NoticeOutbox(records, entries),
      subscriptions: new Subscriptions(dependencies, entries),
      warn: error =>
        (options.logger ?? consoleLogger).warn('notifications are not up to date', {
          reason: reasonOf(error)
        })
    }
    if (hasPush()) tellAddressOnRequest()
  }

  started({ id }: GroupRecord, peer: Peer): void {
    this.#companions.set(peer, new PeerCompanion(id, peer, this.#services))
    this.#watchBrowser(id)
  }

  relinked(_record: GroupRecord, peer: Peer): void {
    this.#companions.get(peer)?.relinked()
  }

  /**
   * `groups.sync()` calls this for each group. A subscription needs no peer, so it is renewed right
   * here. Only a waiting notice needs the peer, which must first send the edits that it announces.
   */
  async needsPeer({ id }: GroupRecord): Promise<boolean> {
    const { subscriptions, outbox } = this.#services
    const wallMs = realEnvironment.wallMs()
    const isDue = Math.abs(wallMs - (this.#repeatedWallMs.get(id) ?? 0)) > repeatEveryMs
    if (isDue) this.#repeatedWallMs.set(id, wallMs)
    this.#watchBrowser(id)
    await this.#waitBriefly(subscriptions.renew(id, isDue ? 'all' : 'unconfirmed'))
    return outbox.isWaiting(id)
  }

  async flush(peer: Peer, signal: AbortSignal): Promise<string | undefined> {
    const companion = this.#companions.get(peer)
    if (companion === undefined) return undefined
    await untilAborted([signal], () => companion.flush())
    const isWaiting = await this.#services.outbox.isWaiting(companion.group)
    return isWaiting ? (companion.problem ?? behindEditsProblem) : undefined
  }

  async beforeStop(peer: Peer): Promise<void> {
    const companion = this.#companions.get(peer)
    if (companion !== undefined) await this.#waitBriefly(companion.flush())
  }

  /**
   * Unsubscribes, and drops a notice that is still unsent, since a notice is no reason to keep a
   * group that the user wants gone. The entry stays only while it has *withdrawals*, which are
   * requests to unsubscribe that have yet to reach a relay.
   */
  async forget({ id }: GroupRecord): Promise<void> {
    await this.#unsubscribe(id)
    await this.#services.entries.update(id, entry =>
      entry.withdrawals.length > 0 ? { ...entry, notice: undefined } : undefined
    )
  }

  async #subscribe(id: string): Promise<NotificationsState> {
    const { entries, subscriptions } = this.#services
    // Safari and Firefox ask for the permission only during a tap, so nothing is awaited before
    // this line.
    const permission = hasPush() ? Notification.requestPermission() : undefined
    this.#lastCalledSubscribe.add(id)
    const record = recordWithId(await this.#dependencies.records.read(), id)
    // This asks what the group's status would be without an entry. `'off'` means that the device
    // could get the group's notices. Any other status means that it cannot, as with a read-only
    // link or after a removal.
    const isAllowed =
      (await permission) === 'granted' && stateOf(record, undefined).status === 'off'
    if (this.#lastCalledSubscribe.has(id) && isAllowed)
      await entries.update(id, entry => ({ ...entry, isWanted: true }))
    this.#watchBrowser(id)
    await this.#waitBriefly(subscriptions.renew(id, 'all'))
    return this.#readState(id)
  }

  async #unsubscribe(id: string): Promise<void> {
    const { subscriptions } = this.#services
    this.#lastCalledSubscribe.delete(id)
    if (!(await subscriptions.end(id))) return
    await this.#waitBriefly(Promise.all([subscriptions.renew(id, 'unconfirmed'), endIfUnused()]))
  }

  async #notify(peer: Peer, notice: Notice): Promise<void> {
    const reader = new OptionReader('a notice', notice ?? {}, ['title', 'body'])
    const [title, body = ''] = [reader.get('title'), reader.get('body')]
    if (typeof title !== 'string') reader.problem('ERR_OPTIONS', 'title must be a text')
    if (typeof body !== 'string') reader.problem('ERR_OPTIONS', 'body must be a text')
    reader.finish()
    const companion = this.#companions.get(peer)
    if (companion === undefined)
      throw new StoreError('ERR_OPTIONS', 'notifications.notify takes a peer from groups.open.')
    const record = recordWithId(await this.#dependencies.records.read(), companion.group)
    if (isReadOnly(record.invite)) throw readOnlyError()
    await this.#services.outbox.put(record.id, title as string, body as string)
  }

  #stateOf(id: string): Live<NotificationsState | undefined> {
    const state =
      this.#states.get(id) ??
      live<NotificationsState | undefined>(undefined, (set, signal) => {
        const reads = new Mutex()
        let lastJson = ''
        const read = async (): Promise<void> => {
          const latest = await this.#readState(id)
          if (JSON.stringify(latest) !== lastJson) set(latest)
          lastJson = JSON.stringify(latest)
        }
        const refresh = (): void => void reads.run(read).catch(this.#services.warn)
        this.#services.entries.onChange(id, refresh, signal)
        onPermissionChange(refresh, signal)
        signal.addEventListener('abort', this.#dependencies.list.live.subscribe(refresh))
        this.#watchBrowser()
      })
    this.#states.set(id, state)
    return state
  }

  async #readState(id: string): Promise<NotificationsState> {
    const record = (await this.#dependencies.records.read()).find(each => each.id === id)
    return stateOf(record, await this.#services.entries.read(id))
  }

  /**
   * Renews the subscriptions of all groups now, and whenever the browser comes online or its
   * permission changes. Only the first call does anything. `except` is the id of a group that the
   * first renewal skips, because the caller is about to renew that group.
   */
  #watchBrowser(except?: string): void {
    if (this.#isWatching || !hasPush()) return
    this.#isWatching = true
    const { subscriptions, warn } = this.#services
    const renewAll = (): void => void subscriptions.renewAll().catch(warn)
    subscriptions.renewAll(except).catch(warn)
    addEventListener('online', renewAll)
    onPermissionChange(renewAll)
    // At a first visit, the user may subscribe before the service worker is installed.
    const { serviceWorker } = navigator
    if (serviceWorker.controller === null) void serviceWorker.ready.then(renewAll)
  }

  async #waitBriefly(work: Promise<unknown>): Promise<void> {
    await atMost(realEnvironment, relayWaitMsMax, work.catch(this.#services.warn))
  }
}

/**
 * Calls `listener` when the user changes the permission in the browser's settings. Safari tells a
 * page of that change only when the page is shown again.
 */
function onPermissionChange(listener: () => void, signal?: AbortSignal): void {
  if (!hasPush()) return
  let known = Notification.permission
  const check = (): void => {
    if (Notification.permission === known) return
    known = Notification.permission
    listener()
  }
  const options = signal && { signal }
  addEventListener('focus', check, options)
  document.addEventListener('visibilitychange', check, options)
  navigator.permissions
    .query({ name: 'notifications' })
    .then(status => status.addEventListener('change', check, options))
    .catch(() => undefined)
}

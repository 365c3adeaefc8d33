/** The public types of `dynamesh/groups/notifications` and `dynamesh/groups/service-worker`. */
import type { Live } from '../../store/support/live.ts'
import type { GroupsFeature } from './groups.ts'
import type { Peer } from '../../store/api/peer.ts'

/** What the other people's devices show. Both texts are plain text, and longer ones are cut. */
export interface Notice {
  /** Up to 200 bytes of UTF-8, such as the name of the list. */
  readonly title: string
  /** Up to 750 bytes of UTF-8, such as "Ada: Pizza, 9.00". @default '' */
  readonly body?: string | undefined
}

/** Whether this device gets the notices of one group. */
export interface NotificationsState {
  /**
   * `'on'`: a relay has the subscription. `'waiting'`: the user has subscribed, and no relay has taken
   * that yet, as when the device is offline. Draw a switch as on for both. `'denied'`: the user has
   * blocked notifications in the browser's settings. `'unsupported'`: the browser has no Web Push, as
   * on an iPhone outside an installed app, or this device is a viewer or was removed.
   */
  readonly status: 'off' | 'waiting' | 'on' | 'denied' | 'unsupported'
  /** A message that says why notices do not arrive, and what to do about it. */
  readonly problem: string | undefined
}

/** The calls that the option `notifications` adds, as `groups.notifications`. */
export interface Notifications {
  /**
   * Subscribes this device to the group's notices. It asks for the permission, so call it directly
   * in the handler of a tap. It works offline, and the device renews the subscription at each
   * visit, also if the relay or the browser has lost it. Web Push on an iPhone or iPad needs iOS
   * 16.4 or later.
   *
   * @throws StoreError `ERR_NOT_FOUND` if this device has no such group
   * @example const { status } = await groups.notifications.subscribe(group.id)
   */
  subscribe(id: string): Promise<NotificationsState>
  /**
   * Stops the group's notices on this device, also while it is offline. `groups.forget` does
   * that too.
   *
   * If you call this offline, the relay does not know yet, and can send one more push. The service
   * worker shows nothing for that push, and tells the relay to stop. At the third push that shows
   * nothing, Safari ends the subscription of all groups. The next visit then subscribes again to
   * the groups that are still switched on, if the permission stands. Otherwise their status is
   * `'off'`.
   *
   * @example await groups.notifications.unsubscribe(group.id)
   */
  unsubscribe(id: string): Promise<void>
  /**
   * Returns the state for an on/off switch, which follows all tabs. It is `undefined` until it has
   * been read.
   *
   * @example groups.notifications.state(group.id).subscribe(state => console.log(state?.status))
   */
  state(id: string): Live<NotificationsState | undefined>
  /**
   * Attaches a notice to the edits made so far, and resolves when it is stored on this device. It is
   * pushed to the other people's devices once the mailbox has those edits. It replaces a notice that
   * still waits, so a burst makes one notification. The sender needs no permission.
   *
   * If the page closes first, the notice leaves with the next visit or `groups.sync()`. Without the
   * option `people`, the sender's other devices get it too.
   *
   * @throws StoreError `ERR_READ_ONLY` on a device that may only read
   * @example await groups.notifications.notify(peer, { title: 'Flat', body: 'Pizza, 9.00' })
   */
  notify(peer: Peer, notice: Notice): Promise<void>
}

/** The type of the export `notifications`, which is only for the option of that name. */
export type NotificationsFeature = GroupsFeature<'notifications', Notifications>

/** Options of `showNotices`. */
export interface ShowNoticesOptions {
  /**
   * The page that a tap opens, for a group's id. It is resolved against the service worker's scope.
   * In place of a page of another origin, the scope is opened.
   */
  readonly urlOf: (id: string) => string | URL
  /** The URL of a picture beside the text. @default the browser's */
  readonly icon?: string | undefined
  /** The URL of a monochrome picture for Android's status bar. @default the browser's */
  readonly badge?: string | undefined
}

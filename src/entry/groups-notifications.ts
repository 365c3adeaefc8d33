/**
 * `dynamesh/groups/notifications`: tells the closed apps of a group's other people of news.
 *
 * @packageDocumentation
 */
import { browserNotifications } from '../groups/browser/notifications/browser-notifications.ts'
import type { NotificationsFeature } from '../groups/api/notifications.ts'

export type {
  Notice,
  Notifications,
  NotificationsFeature,
  NotificationsState
} from '../groups/api/notifications.ts'

/**
 * The option `notifications` of `openGroups`. It needs a relay with push, and a service worker that
 * calls `showNotices`. That worker asks each page for its address, so let your own listeners ignore
 * the message `{ type: 'dynamesh:address' }`.
 *
 * @example const lists = openGroups({ name: 'lists', relays: 'https://relay.example', people, notifications })
 */
export const notifications: NotificationsFeature = browserNotifications

/**
 * `dynamesh/groups/service-worker`: shows the notices (push notifications) of groups while the app
 * is closed. It runs no peer.
 *
 * @packageDocumentation
 */
import { listenForNotices } from '../groups/browser/notifications/show-notices.ts'
import type { ShowNoticesOptions } from '../groups/api/notifications.ts'

export type { ShowNoticesOptions }

/**
 * Shows each pushed notice of a group that this device has subscribed to, and opens that group on a
 * tap. Call it once, at the top of the service worker. A group has one notification at a time.
 *
 * A group makes at most one sound a minute, except on an iPhone, an iPad and in Firefox before 132,
 * which cannot show a notification silently.
 *
 * A tap reloads no page. It focuses a window that shows the group. Failing that, it navigates a
 * window whose address differs from the group's only after the `#`. Otherwise it opens a new
 * window.
 *
 * @example showNotices({ urlOf: id => `./?list=${id}` })
 */
export function showNotices(options: ShowNoticesOptions): void {
  if (typeof options?.urlOf !== 'function')
    throw new TypeError("showNotices needs urlOf, which gives the page for a group's id.")
  listenForNotices(options)
}

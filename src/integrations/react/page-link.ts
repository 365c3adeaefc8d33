/**
 * Keeps the link that has opened the page out of the page's address.
 *
 * Ben opens Ada's invitation, and the page asks him whether to join. Meanwhile the app's error
 * tracker may send the address, and with it the link's secret. So the link moves into the state of
 * the browser's history entry. It outlasts a reload there, and goes when the app navigates on.
 */
import { readInvite } from '../../store/engine/invite/invite.ts'
import { isInvitationLink } from '../../store/engine/invite/link-fields.ts'

/**
 * Stands in the address in place of the link. Without a fragment, an app that leaves the link by
 * going to its bare address would only reload the page, and find the link again.
 */
const placeholder = '#link'

interface EntryState {
  readonly dynameshLink?: string
}

/**
 * Says what a link opens, or `undefined` for any other text. A damaged link keeps its kind, so that
 * opening it tells the user what is wrong.
 *
 * @example const isLink = linkKindOf(location.href) !== undefined
 */
export function linkKindOf(link: string): 'group' | 'invitation' | 'device' | undefined {
  if (/#(?:.*[/?&!])?keyring=/s.test(link)) return 'device'
  try {
    if (isInvitationLink(link)) return 'invitation'
    return readInvite(link) && 'group'
  } catch {
    return 'group'
  }
}

/** The link that the page is at, whether it is still in the address or already hidden. */
export function pageLink(): string | undefined {
  if (location.hash === placeholder) return (history.state as EntryState | null)?.dynameshLink
  return linkKindOf(location.href) && location.href
}

export function hidePageLink(): void {
  const { href, origin, pathname, search } = location
  if (linkKindOf(href) === undefined) return
  // A router may have fields of its own in the state.
  const state: EntryState = { ...(history.state as object | null), dynameshLink: href }
  history.replaceState(state, '', origin + pathname + search + placeholder)
}

/** Returns the hidden link if `link` is the page's address, and otherwise `link`. */
export function unhidden(link: string): string {
  const isAddress = link.endsWith(placeholder) && link === location.href
  return (isAddress ? pageLink() : undefined) ?? link
}

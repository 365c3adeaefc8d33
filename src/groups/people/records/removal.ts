/**
 * Tells the three kinds of person apart for whom a roster has no link. A page without the option
 * `people` loads this file too, so it imports only types.
 *
 * | who                                               | may edit | when she gets the new link |
 * | ------------------------------------------------- | -------- | -------------------------- |
 * | a guest whom an owner has yet to list (*awaited*) | yes      | her edits come along       |
 * | a newcomer of whom no owner knew                  | no       | her edits come along       |
 * | somebody whom an owner has removed (*shut out*)   | no       | her edits are set aside    |
 */
import type { KnownGroup, Membership } from './host.ts'

type StoredPlace = Pick<KnownGroup, 'invite' | 'membership'>

/** True if the group has gone on without this person, so that she may only read her copy. */
export function isOut({ invite, membership }: StoredPlace): boolean {
  const link = membership?.link
  return link?.cluster === invite.cluster && link.isRemoved === true && link.isAwaited !== true
}

/** True if the person is out although the owners knew of her, and so by their decision. */
export function isShutOut(group: StoredPlace): boolean {
  const { membership } = group
  if (membership === undefined || !isOut(group)) return false
  // A linked device may have sent her card, although this one has not.
  const isLinked = (membership.linkedCopies ?? []).length > 0
  return membership.invitation !== undefined || isLinked || !mayBeUnknown(membership)
}

/** True if an owner has made this person a viewer, which no link undoes. */
export function isListedViewer({ invite, membership }: StoredPlace): boolean {
  const { keys = [], link } = membership ?? {}
  if (link?.cluster !== invite.cluster || link.isRemoved) return false
  const own = link.roster?.people.filter(({ id }) => keys.some(key => key.id === id)) ?? []
  return own.length > 0 && own.every(({ role }) => role === 'viewer')
}

/** True if no roster lists the person, and no mailbox is known to have her card. */
export function mayBeUnknown({ keys, link }: Membership): boolean {
  const listed = link.roster?.people ?? []
  if (keys.some(key => listed.some(({ id }) => id === key.id))) return false
  if (link.card !== undefined) return link.card === 'unsent'
  // `link.announced` is set once the device has written a card. If the person is joining at that
  // moment, `link.card` is set to `'unsent'` with it, and becomes `'sent'` when a mailbox has the
  // card. Here `link.card` is not set, which leaves two cases:
  // - No card is written yet, so she is joining.
  // - A card was written while she was not joining, or by release 0.9.0. She does not count as
  //   joining, and that card is sent like any other edit.
  return link.announced === undefined
}

/**
 * Makes sure that a newcomer becomes a member.
 *
 * Ben opens the group's invite link. Ada, the owner, learns of him only by his *card*, his entry in
 * the group's list of people (`cards/directory.ts`). If she replaces the link before that card has
 * reached the group's mailbox at a relay, Ben does not get the new link. So until then he is
 * *joining*, which the app can show, and his device sends the card as early as it can.
 *
 * This code runs on Ben's device. `host` gives it the device's stored groups and its access to
 * relays. `membershipOf(group)` is what the device has stored about Ben in one group: the `keys`
 * that identify him, and his state under the present `link`.
 */
import { toHex } from '../../dynamo/core/bytes/bytes.ts'
import { isStoreError } from '../../dynamo/core/errors.ts'
import { isSignedFor } from '../../relay-formats/signature.ts'
import type { Invite } from '../../store/api/invite.ts'
import type { Peer } from '../../store/api/peer.ts'
import { portableCipher } from '../../store/mailbox/format/cipher.ts'
import { mailboxKeys } from '../../store/mailbox/format/keys.ts'
import { loneSegment } from '../../store/mailbox/member/lone-write.ts'
import { isReadOnly } from '../../store/peer/derived-invites.ts'
import { keyBytes } from '../../store/support/key-input.ts'
import { until } from '../../store/support/live.ts'
import { utf8 } from '../../store/support/text.ts'
import { cardItemOf, directoryList, ownCards } from './cards/directory.ts'
import { signCard } from './cards/signed-cards.ts'
import { farewellsIn } from './former-ids.ts'
import type { Card, KnownGroup, PeopleHost } from './records/host.ts'
import {
  groupWithId,
  isOwner,
  membershipOf,
  updateGroup,
  withLinkState,
  withSomeKey
} from './records/membership.ts'
import { mayBeUnknown } from './records/removal.ts'
import { attemptsMax } from './formats/register.ts'
import { linkIdOf } from './formats/roster.ts'

/**
 * True while this device's person might be left out if the owner replaced the link now, because the
 * owner may not know of her yet.
 */
export function isJoining(group: KnownGroup): boolean {
  const { link } = membershipOf(group)
  // `isAwaited` means that this device's person has accepted an invitation just as the link
  // changed, and so has got the old link. She waits until an owner adds her to the *roster*, the
  // signed list of those who get the new one.
  if (link.isAwaited) return true
  if (isReadOnly(group.invite) || link.isRemoved || isOwner(group)) return false
  return mayBeUnknown(membershipOf(group))
}

/**
 * Call this after `peer` has written the newcomer's card. It waits until a mailbox has all writes
 * of that peer, and then marks the card as sent, which ends the joining.
 */
export async function awaitCardSent(
  host: PeopleHost,
  group: KnownGroup,
  peer: Peer
): Promise<void> {
  const stopped = new AbortController()
  const unsubscribe = peer.stopped().subscribe(reason => reason && stopped.abort())
  let isSent = false
  await until(peer.group(), ({ isInMailbox }) => (isSent ||= isInMailbox === true), stopped.signal)
  unsubscribe()
  if (isSent) await markSent(host, group)
}

/**
 * Sends the newcomer's card straight to the mailbox, without a running peer. On a slow connection,
 * Ben's first visit shows the group's data seconds before the peer's code has loaded. If he only
 * took a quick look, he would otherwise leave without having joined.
 *
 * A mailbox is a log of encrypted *segments*, and the card gets a segment of its own. Nothing is
 * sent if the peer has already written a card.
 */
export async function sendEarlyCard(
  host: PeopleHost,
  started: KnownGroup,
  device: string
): Promise<void> {
  const { invite } = started
  const isNeededBy = (group: KnownGroup): boolean =>
    group.invite.cluster === invite.cluster &&
    isJoining(group) &&
    membershipOf(group).link.announced === undefined
  if (!isNeededBy(started)) return
  await updateGroup(host, started, latest => withSomeKey(latest, host.environment))
  const [group, person] = await Promise.all([groupWithId(host, started.id), host.person.read()])
  const shared = { name: person.name, device, link: linkIdOf(invite) }
  const cards = ownCards(group, shared, farewellsIn(group, person))
  // A person with several keys has a card for each. Only her main card, which has no `sameAs`, is
  // sent early.
  const card = cards.find(({ sameAs }) => sameAs === undefined)
  if (card === undefined || !isNeededBy(group)) return
  const isNeeded = async (): Promise<boolean> => isNeededBy(await groupWithId(host, group.id))
  if (await sendLoneCard(host, invite, await signCard(host, group, card), isNeeded))
    await markSent(host, group)
}

/** Appends a card to the link's mailbox without a peer. Resolves to true if the mailbox has it. */
export async function sendLoneCard(
  host: PeopleHost,
  invite: Invite,
  card: Card,
  isNeeded: () => Promise<boolean> = async () => true
): Promise<boolean> {
  const { environment, isSigned = isSignedFor } = host
  const [relay] = host.relays ?? invite.relays
  if (relay === undefined) return false
  const keys = mailboxKeys(invite.secret, invite.cluster)
  const writer = {
    environment,
    port: host.mailbox(relay, keys.id),
    cipher: portableCipher(keys),
    isSigned: (segment: Uint8Array) => isSigned(keys.id, segment)
  }
  // The peer will write its own card. A random suffix gives this one another key, so they never
  // conflict.
  const key = keyBytes([directoryList, `${cardItemOf(card)} ${toHex(environment.randomBytes(4))}`])
  const text = JSON.stringify(card)
  try {
    // A segment signs the names of the segments before it. Another member may have appended one
    // since the last attempt, so each attempt reads the mailbox again and builds a new segment.
    for (let attempt = 0; attempt < attemptsMax; attempt++) {
      const segment = await loneSegment(writer, key, utf8(text))
      if (segment === undefined || !(await isNeeded())) return false
      const { status } = await writer.port.append(segment)
      if (status === 'stored' || status === 'full') return status === 'stored'
    }
  } catch (error) {
    // A newcomer's peer sends its own card later, and an owner writes that of a leaver.
    if (!isStoreError(error)) throw error
  }
  return false
}

function markSent(host: PeopleHost, group: KnownGroup): Promise<void> {
  return updateGroup(host, group, latest => withLinkState(latest, { card: 'sent' }))
}

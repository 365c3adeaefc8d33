/**
 * Implements `files.checkSwitchOff(relay)`. Ada has moved her app to a new relay, and wants to know
 * whether her group would lose anything if she switched the `old` one off now.
 *
 * At each relay, a group has a *mailbox* with its entries, and for each of its invite links an
 * *album* with its files. Both are checked: `missingEntries` and `missingFiles` return what only
 * the old relay may have.
 */
import type { Invite } from '../../store/api/invite.ts'
import type { MailboxState } from '../../store/api/mailbox.ts'
import type { Peer } from '../../store/api/peer.ts'
import { reasonOf } from '../../store/support/text.ts'
import type { EarlierLink } from './earlier-links.ts'
import { keptFiles, type KeptFilesDependencies, type RelayAlbum } from './kept-files.ts'
import { askAlbums, relayAlbumsOf } from './sweeper.ts'
import type { MissingPart } from './types.ts'

export const isSameRelay = (one: string, other: string): boolean =>
  one.replace(/\/+$/, '') === other.replace(/\/+$/, '')

/**
 * In these states, a mailbox has no entry that this device lacks. A `full` mailbox has reached a
 * quota, which only keeps it from taking more. An `erased` one was emptied by a member.
 */
const fetchedStates: ReadonlySet<MailboxState> = new Set(['synced', 'full', 'erased'])

/**
 * The entries are safe if this device has read the old mailbox, and has synced with another one.
 */
export function missingEntries(peer: Peer, old: string): readonly MissingPart[] {
  const { mailboxes = [], droppedMailboxes = [] } = peer.status()
  // The old mailbox may have entries that no other has, because a member whose app does not know
  // the new relay yet writes only there. So this device must have read all of the old mailbox.
  const unread = [...mailboxes, ...droppedMailboxes].find(
    ({ url, state }) => isSameRelay(url, old) && !fetchedStates.has(state)
  )
  if (unread !== undefined) {
    const why = unread.problem ?? 'This device is still syncing.'
    return [{ kind: 'entries', message: `The old relay may have further entries. ${why}` }]
  }
  const others = mailboxes.filter(({ url }) => !isSameRelay(url, old))
  const { firstSync } = peer.group().snapshot()
  if (firstSync === 'complete' && others.some(({ state }) => state === 'synced')) return []
  const reason =
    others.length === 0
      ? 'The group has no other relay.'
      : (others[0]?.problem ?? 'This device is still syncing.')
  return [{ kind: 'entries', message: `No other relay is known to have all entries. ${reason}` }]
}

const unchecked = (error: unknown): MissingPart => ({
  kind: 'files',
  message: `The files cannot be checked. ${reasonOf(error)}`
})

interface GroupLinks {
  readonly invite: Invite
  readonly earlierLinks: readonly EarlierLink[]
}

/**
 * Counts the files that the group needs and that only the old relay has. It asks the relays
 * themselves, so the answer does not depend on which files this device has copied between them.
 */
export async function missingFiles(
  dependencies: KeptFilesDependencies,
  links: GroupLinks,
  old: string,
  signal: AbortSignal
): Promise<readonly MissingPart[]> {
  const { oldAlbums, otherAlbums, replacedAlbums } = classifyAlbums(links, old)
  try {
    const [atOld, atOthers] = await Promise.all([
      askAlbums(oldAlbums, signal),
      askAlbums(otherAlbums, signal)
    ])
    // `keptFiles` works out which files the group needs. It searches the entries for references to
    // files, and `'always search'` forbids it to skip that search. To be safe, it also counts each
    // other file in the albums that it is given, unless this device has evidence that the file's
    // reference is gone.
    //
    // That is why it is not given the `replacedAlbums`. Say that Ada's group got a new link, its
    // photos were copied to the new album, and Ben then deleted one. The earlier link's album still
    // lists that photo, so it would count as needed, and be reported as missing at the new relay.
    const liveAlbums = [...atOld.seen, ...atOthers.seen].filter(
      ({ album }) => !replacedAlbums.has(album)
    )
    const needed = await keptFiles(dependencies, liveAlbums, 'always search', signal)
    const [oldNames, otherNames] = await Promise.all([
      namesIn(atOld.seen, signal),
      namesIn(atOthers.seen, signal)
    ])
    const notAtOthers = needed.names.filter(name => !otherNames.has(name))
    const [oldRelayFailure] = atOld.failures
    // A file that the old relay lacks too is not lost by the switch-off.
    if (oldRelayFailure === undefined)
      return reportFiles(notAtOthers.filter(name => oldNames.has(name)))
    // An album at the old relay has not answered, so it may have any of these files.
    if (notAtOthers.length > 0) return reportFiles(notAtOthers)
    // The other relays have each file that is known to be needed. But if some entries could not be
    // searched for references, those may need further files, which only the silent album has.
    return needed.mayLackNames ? [unchecked(oldRelayFailure)] : []
  } catch (error) {
    return [unchecked(error)]
  }
}

interface ClassifiedAlbums {
  /** The albums at the old relay, of the current link and of earlier links. */
  readonly oldAlbums: readonly RelayAlbum[]
  /** The current link's albums at the other relays. */
  readonly otherAlbums: readonly RelayAlbum[]
  /** Those of `oldAlbums` whose needed files the current link's album has got already. */
  readonly replacedAlbums: ReadonlySet<RelayAlbum['album']>
}

function classifyAlbums({ invite, earlierLinks }: GroupLinks, old: string): ClassifiedAlbums {
  const isAtOld = ({ relay }: RelayAlbum): boolean => isSameRelay(relay, old)
  const currentAlbums = relayAlbumsOf(invite)
  const oldAlbums = currentAlbums.filter(isAtOld)
  const replacedAlbums = new Set<RelayAlbum['album']>()
  for (const { invite: earlierInvite, isPending: hasFilesToCopy } of earlierLinks) {
    const albums = relayAlbumsOf(earlierInvite).filter(isAtOld)
    oldAlbums.push(...albums)
    if (!hasFilesToCopy) for (const { album } of albums) replacedAlbums.add(album)
  }
  return { oldAlbums, otherAlbums: currentAlbums.filter(album => !isAtOld(album)), replacedAlbums }
}

async function namesIn(
  albums: readonly RelayAlbum[],
  signal: AbortSignal
): Promise<ReadonlySet<string>> {
  return new Set((await Promise.all(albums.map(({ album }) => album.names(signal)))).flat())
}

function reportFiles({ length: count }: readonly string[]): readonly MissingPart[] {
  if (count === 0) return []
  return [{ kind: 'files', count, message: `Files that no other relay has yet: ${count}.` }]
}

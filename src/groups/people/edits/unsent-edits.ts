/**
 * Finds and keeps the edits of this device that its group never got. A removed person has them in
 * her storage. When that storage is deleted (`set-aside.ts`), they are *set aside* in the group's
 * record, until the group has them or she discards them.
 *
 * A removed person cannot ask the group, so she goes by what the old mailbox had acknowledged
 * (`uploaded-entries.ts`). In doubt an edit is listed, and the owner's preview leaves out
 * what the group has (`accept-edits.ts`).
 */
import { fromHex, toBase64Url, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { writerOf } from '../../../dynamo/core/identifiers.ts'
import { partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import { formatDot } from '../../../dynamo/core/versions/dot.ts'
import { wallTimeMs } from '../../../dynamo/core/versions/hybrid-clock.ts'
import { recordHashBytes } from '../../../dynamo/core/versions/record-hash.ts'
import { maximalSiblings, type Sibling } from '../../../dynamo/core/versions/record.ts'
import type { Invite } from '../../../store/api/invite.ts'
import type { PeerOptions } from '../../../store/api/options.ts'
import type { Peer } from '../../../store/api/peer.ts'
import { isForgotten } from '../../../store/engine/runtime/stop-reason.ts'
import { isReadOnly } from '../../../store/peer/derived-invites.ts'
import type { LeftStorage } from '../../../store/peer/left-links.ts'
import { PublicPeer } from '../../../store/peer/peer.ts'
import { formerLinks } from '../../../store/support/link-change.ts'
import { startsFrozen } from '../../../store/support/starts-frozen.ts'
import { textOf } from '../../../store/support/text.ts'
import { isIdleDelete, missingEdits, receiptList } from './accept-edits.ts'
import { directoryList } from '../cards/directory.ts'
import { editIdOf, isReserved, type StoredEdit } from '../formats/edits-file.ts'
import type { KnownGroup, PeopleHost } from '../records/host.ts'
import { groupWithId, membershipOf } from '../records/membership.ts'
import { receiptsIn } from './uploaded-entries.ts'
import { acrossLeaders, replicaEntries, type ReplicaEntry } from './replica-entries.ts'
import { hasUploaded } from '../rosters/link-cleanup.ts'

export const hasSetAsideEdits = ({ setAsideEdits = [] }: KnownGroup): boolean =>
  setAsideEdits.length > 0

/** Resolves to all edits of this device that the group lacks, as far as the device can tell. */
export async function unsentEditsOf(host: PeopleHost, id: string): Promise<readonly StoredEdit[]> {
  // The peer's start finishes setting an earlier storage aside.
  return host.during(id, async peer => {
    const isRemoved = membershipOf(await groupWithId(host, id)).link.isRemoved === true
    if (!isRemoved) await dropArrivedEdits(host, id, peer)
    const inStorage = isRemoved ? await acrossLeaders(() => editsIn(peer)) : []
    return withEdits(await groupWithId(host, id), inStorage).setAsideEdits ?? []
  })
}

/** Gives up the edits. Those in a removed person's storage are only no longer listed. */
export async function discardEdits(host: PeopleHost, id: string): Promise<void> {
  const ids = (await unsentEditsOf(host, id)).map(editIdOf)
  if (ids.length === 0) return
  await change(host, id, group => ({
    ...withoutEdits(group, new Set(ids)),
    ...(membershipOf(group).link.isRemoved && {
      discardedEdits: [...(group.discardedEdits ?? []), ...ids]
    })
  }))
}

/** Once the peer has synced, drops the set-aside edits that the group has got after all. */
export async function dropArrivedEditsWhenSynced(
  host: PeopleHost,
  id: string,
  peer: Peer
): Promise<void> {
  if (hasSetAsideEdits(await groupWithId(host, id)) && (await hasUploaded(host, peer)))
    await dropArrivedEdits(host, id, peer)
}

async function dropArrivedEdits(host: PeopleHost, id: string, peer: Peer): Promise<void> {
  const { setAsideEdits = [] } = await groupWithId(host, id)
  const arrived = new Set(setAsideEdits.map(editIdOf))
  // No owner is shown an idle delete, so it would stay listed for good. Before the first sync, though,
  // the replica lacks every entry.
  const hasGroup = peer.group({ progress: true }).snapshot().firstSync === 'complete'
  for (const missing of await missingEdits(peer, setAsideEdits))
    if (!hasGroup || !isIdleDelete(missing)) arrived.delete(missing.id)
  if (arrived.size > 0) await change(host, id, group => withoutEdits(group, arrived))
}

/**
 * Freezes a storage that `movedAside` has marked, stores its unsent edits in the group's record, and
 * only then deletes it. After a crash the steps are repeated, and add no edit twice.
 */
export async function setStorageAside(
  host: PeopleHost,
  id: string,
  { setAsideLinks: links = [], ...storage }: LeftStorage,
  open: (link: Invite, storage: Invite, more: Partial<PeerOptions>) => Promise<Peer>
): Promise<void> {
  const options = {
    [startsFrozen]: true,
    [formerLinks]: [storage, ...links].map(({ cluster, secret }) => ({ cluster, secret }))
  }
  const old = await open(links[0] ?? storage, storage, options as Partial<PeerOptions>)
  try {
    // The old mailbox of a person who comes back may be a thief's, or one that an owner has given up
    // by force. So she keeps all her edits, until she sees them in the group.
    const trustsReceipts = isReadOnly((await groupWithId(host, id)).invite)
    const edits = await acrossLeaders(async () => {
      await PublicPeer.internalsOf(old).engineLink.call('freeze', {})
      return editsIn(old, trustsReceipts)
    })
    await change(host, id, group => withEdits(group, edits))
    await old.forget({ force: true, timeoutMs: 0 })
  } catch (error) {
    // Another tab may have finished first.
    if (!isForgotten(old.stopped().snapshot())) throw error
  } finally {
    await old.stop()
  }
}

/** Lists the current values and deletes of this device that are in no settled segment. */
async function editsIn(peer: Peer, trustsReceipts = true): Promise<readonly StoredEdit[]> {
  const rows = await PublicPeer.internalsOf(peer).engineLink.call('mailboxRows', {})
  const receipts = receiptsIn(trustsReceipts ? rows : undefined)
  const entries = await replicaEntries(peer)
  const otherWriters = otherWritersIn(entries.values(), peer.peerId)
  otherWriters.delete(peer.replicaId)
  return [...entries].flatMap(([place, { key, record }]) => {
    const own = maximalSiblings(record).filter(
      ({ request }) => !otherWriters.has(writerOf(request))
    )
    if (own.length === 0 || (key !== undefined && isReserved(key))) return []
    const receipt = toMapKey(fromHex(place) as Uint8Array) + toMapKey(recordHashBytes(record))
    const isSettled = receipts.isSettled.get(receipt)
    if (isSettled === true) return []
    const mayHaveArrived = isSettled === false || !receipts.isKnown
    const shared = { place, key: key && toBase64Url(key), mayHaveArrived }
    return own.map(sibling => ({ ...shared, ...fieldsOf(sibling) }))
  })
}

/**
 * Returns the replica ids of the other devices, each of which has written its own card. Any other
 * writer may be this device, since a storage gets a new replica id when it is restored. An edit that
 * an owner has accepted has a writer of its own, which it shares with its receipt.
 */
function otherWritersIn(entries: Iterable<ReplicaEntry>, ownDevice: string): Set<string> {
  const writers = new Set<string>()
  for (const { key, record } of entries) {
    const [list, item] = (key && partsOf(key)) ?? []
    if (list === undefined || item === undefined) continue
    const [, device = ownDevice] = textOf(item)?.split(' ') ?? []
    const isOthersCard = textOf(list) === directoryList && device !== ownDevice
    if (!isOthersCard && textOf(list) !== receiptList) continue
    for (const { request } of record.siblings.flatMap(each => [each, ...each.superseded]))
      writers.add(writerOf(request))
  }
  return writers
}

function fieldsOf(
  sibling: Sibling<Uint8Array>
): Omit<StoredEdit, 'place' | 'key' | 'mayHaveArrived'> {
  return {
    value: sibling.value && toBase64Url(sibling.value),
    dot: formatDot(sibling.dot),
    request: sibling.request,
    superseded: sibling.superseded.map(({ request }) => request),
    wallTimeMs: Math.floor(wallTimeMs(sibling.wallTime)),
    expiresAtMs: sibling.expiresAtMs
  }
}

/** Adds the edits that the record neither has nor has discarded, and sorts all by their times. */
function withEdits(group: KnownGroup, more: readonly StoredEdit[]): KnownGroup {
  const { setAsideEdits = [], discardedEdits = [] } = group
  const byId = new Map([...setAsideEdits, ...more].map(edit => [editIdOf(edit), edit]))
  for (const id of discardedEdits) byId.delete(id)
  const sorted = [...byId.values()].sort((a, b) => a.wallTimeMs - b.wallTimeMs)
  return { ...group, setAsideEdits: sorted }
}

function withoutEdits(group: KnownGroup, ids: ReadonlySet<string>): KnownGroup {
  const setAsideEdits = (group.setAsideEdits ?? []).filter(edit => !ids.has(editIdOf(edit)))
  return { ...group, setAsideEdits }
}

/** Unlike `updateGroup`, this also changes a group that has moved to another link meanwhile. */
async function change(
  host: PeopleHost,
  id: string,
  changed: (group: KnownGroup) => KnownGroup
): Promise<void> {
  await host.groups.update(groups => groups.map(each => (each.id === id ? changed(each) : each)))
}

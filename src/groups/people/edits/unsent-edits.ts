/**
 * Finds and keeps the edits of this device that its group never got.
 *
 * Cy edits offline, and Ada removes her meanwhile. Cy's edits are then only in her peer's storage.
 * Cy can no longer ask the group which of them it has. So this file compares her storage with what
 * her device knows that it has uploaded (`uploaded-entries.ts`), and lists the rest. An owner of
 * the group can then review these edits, and *accept* them into the group (`accept-edits.ts`).
 * Accepting skips the edits that the group has already, so in doubt an edit is listed.
 *
 * If Cy is invited again or becomes a viewer, her device starts with an empty storage. Before it
 * deletes the old one, it *sets the edits aside*: it copies them into its *group record*
 * (`KnownGroup`), which the device keeps outside the peer's storage. They stay there until the
 * group has them, or she discards them.
 */
import { isAddressList } from '../../../dynamo/core/move-traces.ts'
import { fromHex, toBase64Url, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { epochOf, writerOf, type PeerId } from '../../../dynamo/core/identifiers.ts'
import { partsOf } from '../../../dynamo/core/ring/two-part-key.ts'
import { backupDot } from '../../../dynamo/core/versions/client-dots.ts'
import { compareDots, formatDot } from '../../../dynamo/core/versions/dot.ts'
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
import {
  isDeleteOfUnknownEntry,
  missingEdits,
  receiptList,
  type MissingEdit
} from './accept-edits.ts'
import { isReserved } from '../../../store/support/reserved-keys.ts'
import { editIdOf, type StoredEdit } from '../formats/edits-file.ts'
import type { KnownGroup, PeopleHost } from '../records/host.ts'
import { groupWithId, membershipOf } from '../records/membership.ts'
import { uploadedEntriesIn } from './uploaded-entries.ts'
import { replicaEntries, retryIfLeaderCloses, type ReplicaEntry } from './replica-entries.ts'
import { hasUploaded } from '../rosters/link-cleanup.ts'

export const hasSetAsideEdits = ({ setAsideEdits = [] }: KnownGroup): boolean =>
  setAsideEdits.length > 0

/** Resolves to all edits of this device that the group lacks, as far as the device can tell. */
export async function unsentEditsOf(host: PeopleHost, id: string): Promise<readonly StoredEdit[]> {
  // `during` starts the group's peer. If the edits of an earlier storage have yet to be set aside,
  // that start does it.
  return host.during(id, async peer => {
    const isRemoved = membershipOf(await groupWithId(host, id)).link.isRemoved === true
    if (!isRemoved) await dropArrivedEdits(host, id, peer)
    const inStorage = isRemoved ? await retryIfLeaderCloses(() => editsIn(peer)) : []
    return withEdits(await groupWithId(host, id), inStorage).setAsideEdits ?? []
  })
}

/**
 * Gives up the edits. A removed person's storage still has them afterwards, so their ids are stored
 * in order to keep them off the list.
 */
export async function discardEdits(host: PeopleHost, id: string): Promise<void> {
  const ids = (await unsentEditsOf(host, id)).map(editIdOf)
  if (ids.length === 0) return
  await updateRecord(host, id, group => ({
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
  // Cy may have created an entry and deleted it again. The group has never had that entry, so no
  // owner is shown the delete, and it would stay on her list for good. It therefore counts as
  // arrived. That rule waits for the first sync, because until then her new replica has no entry at
  // all, and each delete would look like this.
  const hasSynced = peer.group().snapshot().firstSync === 'complete'
  const isPointless = (edit: MissingEdit): boolean => hasSynced && isDeleteOfUnknownEntry(edit)
  const arrived = new Set(setAsideEdits.map(editIdOf))
  for (const missing of await missingEdits(peer, setAsideEdits))
    if (!isPointless(missing)) arrived.delete(missing.id)
  if (arrived.size > 0) await updateRecord(host, id, group => withoutEdits(group, arrived))
}

/**
 * Sets the edits of an old storage aside. It freezes the storage against further writes, copies its
 * unsent edits into the group record, and only then deletes the storage. After a crash the steps
 * are repeated, and add no edit twice. `open` starts a peer on that storage.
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
  // The storage is named after the link `storage`. `links` are those under which a peer may have
  // run on it, newest first, and it is opened under the newest.
  const old = await open(links[0] ?? storage, storage, options as Partial<PeerOptions>)
  try {
    // The group's current invite tells why the storage is set aside. If it is read-only, Cy is a
    // viewer, and the edits that she has uploaded well before the link changed count as being in
    // the group.
    //
    // Otherwise Cy is back after a removal, and an upload proves nothing. Ada may have changed the
    // link with `force`, which skips reading the mailbox that Cy uploaded to. Or a thief who has
    // Cy's other device may have moved this device to a link of his own, so that her uploads never
    // went to the group. So all her edits are kept until she sees them in the group.
    const trustsUploads = isReadOnly((await groupWithId(host, id)).invite)
    const edits = await retryIfLeaderCloses(async () => {
      await PublicPeer.internalsOf(old).engineLink.call('freeze', {})
      return editsIn(old, trustsUploads)
    })
    await updateRecord(host, id, group => withEdits(group, edits))
    await old.forget({ force: true, timeoutMs: 0 })
  } catch (error) {
    // Another tab may have finished first.
    if (!isForgotten(old.stopped().snapshot())) throw error
  } finally {
    await old.stop()
  }
}

/**
 * An entry that was moved to another list leaves a forwarding address. The library writes that
 * address, so it is no edit that anybody would review.
 */
const isAddress = (key: Uint8Array): boolean => isAddressList(toMapKey(partsOf(key)?.[0] ?? key))

/**
 * Lists this device's current values and deletes, except those that are sure to have reached the
 * group. Without `trustsUploads`, it lists all of them.
 *
 * An entry is named by its `place`, the hash of its key, because a delete that was reaped has no
 * key any more. For each version of an entry, `uploaded.isSettled` has one of three answers:
 * - `true`: it was uploaded well before the link changed, so the group has it.
 * - `false`: it was uploaded, but perhaps after the owner had last read the old mailbox.
 * - `undefined`: it was never uploaded, as far as the device knows.
 */
async function editsIn(peer: Peer, trustsUploads = true): Promise<readonly StoredEdit[]> {
  const rows = await PublicPeer.internalsOf(peer).engineLink.call('mailboxRows', {})
  const uploaded = uploadedEntriesIn(trustsUploads ? rows : undefined)
  const entries = await replicaEntries(peer)
  const isOwnEdit = await ownEditTest(peer, entries.values())
  return [...entries].flatMap(([place, { key, record }]) => {
    const own = maximalSiblings(record).filter(isOwnEdit)
    if (own.length === 0 || (key !== undefined && (isReserved(key) || isAddress(key)))) return []
    const version = toMapKey(fromHex(place) as Uint8Array) + toMapKey(recordHashBytes(record))
    const isSettled = uploaded.isSettled.get(version)
    if (isSettled === true) return []
    const mayHaveArrived = isSettled === false || !uploaded.isKnown
    const shared = { place, key: key && toBase64Url(key), mayHaveArrived }
    return own.map(sibling => ({ ...shared, ...fieldsOf(sibling) }))
  })
}

/**
 * Resolves to a predicate for the edits that were made on this device. A request id alone cannot
 * tell: an app may choose any id, and a restored storage has made edits under an earlier replica id.
 * So the write's dot decides. It has an epoch of this device (`store/peer/service/own-epochs.ts`),
 * or it stands in for the dot of a write that is still in the outbox.
 *
 * An edit that this device has accepted from a removed person is not its own.
 */
async function ownEditTest(
  peer: Peer,
  entries: Iterable<ReplicaEntry>
): Promise<(sibling: Sibling) => boolean> {
  const ranges = await PublicPeer.internalsOf(peer).engineLink.call('ownEpochs', {})
  const accepted = acceptedWritersIn(entries)
  return ({ request, dot }) => {
    if (writerOf(request) === peer.replicaId) return true
    if (accepted.has(writerOf(request))) return false
    const epoch = epochOf(dot.actor)
    return (
      ranges.some(([first, last]) => first <= epoch && epoch <= last) ||
      compareDots(dot, backupDot(peer.peerId as PeerId, request)) === 0
    )
  }
}

/** An accepted edit has the same writer id as its *receipt*, the item that records the acceptance. */
function acceptedWritersIn(entries: Iterable<ReplicaEntry>): ReadonlySet<string> {
  const writers = new Set<string>()
  for (const { key, record } of entries) {
    const [list] = (key && partsOf(key)) ?? []
    if (list === undefined || textOf(list) !== receiptList) continue
    for (const { request } of record.siblings) writers.add(writerOf(request))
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

/** Adds edits to the group record, except duplicates and discarded ones, and sorts all by time. */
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
async function updateRecord(
  host: PeopleHost,
  id: string,
  changed: (group: KnownGroup) => KnownGroup
): Promise<void> {
  await host.groups.update(groups => groups.map(each => (each.id === id ? changed(each) : each)))
}

/**
 * Finds and keeps the edits of this device that its group never got.
 *
 * Cy edits offline, and Ada removes her meanwhile. Cy's edits are then only in her peer's storage.
 * An owner of the group can review these edits, and *accept* them into the group
 * (`accept-edits.ts`). Accepting skips the edits that the group has already, so in doubt an edit is
 * listed. While Cy is out, she keeps her storage, and goes by what Ada has told her of the group's
 * data (`last-writes.ts`).
 *
 * If Cy comes back or becomes a viewer, her device starts with an empty storage. Before it deletes
 * the old one, it *sets the edits aside*: whatever the new storage lacks, whoever has written it, is
 * copied into the *group record* (`KnownGroup`), which the device keeps outside the peer's storage.
 * The edits stay there until the group has them, or she discards them.
 */
import { isAddressList } from '../../../dynamo/core/forwarding-address.ts'
import { fromHex, toBase64Url, toMapKey } from '../../../dynamo/core/bytes/bytes.ts'
import { writerOf, type PeerId } from '../../../dynamo/core/identifiers.ts'
import { epochOf } from '../../../dynamo/core/actor-names.ts'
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
import { storageLinkOf, type LeftStorage } from '../../../store/peer/left-links.ts'
import { PublicPeer } from '../../../store/peer/peer.ts'
import { formerLinks } from '../../../store/support/link-change.ts'
import { startsFrozen } from '../../../store/support/starts-frozen.ts'
import { until } from '../../../store/support/live.ts'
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
import type { LastWrite } from '../formats/roster.ts'
import { isCoveredBy } from './last-writes.ts'
import { uploadedEntriesIn } from './uploaded-entries.ts'
import { replicaEntries, retryIfLeaderCloses, type ReplicaEntry } from './replica-entries.ts'
import { hasUploaded } from '../rosters/link-cleanup.ts'

/** A start waits this long for the group's data before it sets the edits of an old storage aside. */
const firstSyncMsMax = 10_000

const hasSynced = (peer: Peer): boolean => peer.group().snapshot().firstSync === 'complete'

export const hasSetAsideEdits = ({ setAsideEdits = [] }: KnownGroup): boolean =>
  setAsideEdits.length > 0

/** Resolves to all edits of this device that the group lacks, as far as the device can tell. */
export async function unsentEditsOf(host: PeopleHost, id: string): Promise<readonly StoredEdit[]> {
  // `during` starts the group's peer. If the edits of an earlier storage have yet to be set aside,
  // that start does it.
  return host.during(id, async peer => {
    const group = await groupWithId(host, id)
    const { isRemoved, lastWrites = [] } = membershipOf(group).link
    if (!isRemoved) await dropArrivedEdits(host, id, peer)
    const inStorage = isRemoved
      ? await retryIfLeaderCloses(() => editsIn(host, peer, storageLinkOf(group), lastWrites))
      : []
    const edits = withEdits(await groupWithId(host, id), inStorage).setAsideEdits ?? []
    if (isRemoved || !hasSynced(peer)) return edits
    return edits.map(edit => ({ ...edit, mayHaveArrived: false }))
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

/**
 * After each sync, drops the set-aside edits that the group has got after all, as when an owner has
 * accepted them. It ends when none is left, or when `stopped` aborts.
 */
export async function dropArrivedEditsWhenSynced(
  host: PeopleHost,
  id: string,
  peer: Peer,
  stopped: AbortSignal
): Promise<void> {
  while (!stopped.aborted && hasSetAsideEdits(await groupWithId(host, id))) {
    const hasSyncedWhole = await hasUploaded(host, peer)
    const { syncedAt } = peer.group().snapshot()
    if (hasSyncedWhole) await dropArrivedEdits(host, id, peer)
    await until(peer.group(), state => state.syncedAt !== syncedAt, stopped)
  }
}

async function dropArrivedEdits(host: PeopleHost, id: string, peer: Peer): Promise<void> {
  const { setAsideEdits = [] } = await groupWithId(host, id)
  const arrived = new Set(setAsideEdits.map(editIdOf))
  for (const { id: editId } of await lackedBy(peer, setAsideEdits)) arrived.delete(editId)
  if (arrived.size > 0) await updateRecord(host, id, group => withoutEdits(group, arrived))
}

/** Resolves to those of the edits that would change the group's data, as the peer has it. */
async function lackedBy(peer: Peer, edits: readonly StoredEdit[]): Promise<readonly MissingEdit[]> {
  // Cy may have created an entry and deleted it again. The group has never had that entry, so no
  // owner is shown the delete, and it would stay on her list for good. It therefore counts as
  // arrived. That rule waits for the first sync, because until then her new replica has no entry at
  // all, and each delete would look like this.
  const isWhole = hasSynced(peer)
  const missing = await missingEdits(peer, edits)
  return missing.filter(edit => !(isWhole && isDeleteOfUnknownEntry(edit)))
}

/**
 * Waits a little for the group's data. That only saves work: without the data, all of the old
 * storage is copied into the record, and is dropped from there after the first sync.
 */
async function awaitFirstSync({ environment }: PeopleHost, peer: Peer): Promise<void> {
  const givenUp = new AbortController()
  const cancel = environment.schedule(firstSyncMsMax, () => givenUp.abort())
  await until(
    peer.group(),
    ({ firstSync, mailbox }) =>
      firstSync === 'complete' || mailbox === 'away' || mailbox === 'erased',
    givenUp.signal
  )
  cancel()
}

/**
 * Sets the edits of an old storage aside. It freezes the storage against further writes, copies its
 * edits into the group record if `peer`, which runs under the new link, lacks them, and only then
 * deletes the storage. After a crash the steps are repeated, and add no edit twice. `open` starts a
 * peer on the old storage.
 */
export async function setStorageAside(
  host: PeopleHost,
  id: string,
  peer: Peer,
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
    const stored = await retryIfLeaderCloses(async () => {
      await PublicPeer.internalsOf(old).engineLink.call('freeze', {})
      return editsIn(host, old, storage)
    })
    await awaitFirstSync(host, peer)
    const edits = (await lackedBy(peer, stored)).map(({ edit }) => edit)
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
 * Lists the current values and deletes in the peer's storage, which is named after the link
 * `storage`. With `lastWrites`, it lists only this device's own, and leaves out those that the group
 * has. An entry is named by its `place`, the hash of its key, because a delete that was reaped has
 * no key any more.
 */
async function editsIn(
  host: PeopleHost,
  peer: Peer,
  storage: Invite,
  lastWrites?: readonly LastWrite[]
): Promise<readonly StoredEdit[]> {
  const rows = await PublicPeer.internalsOf(peer).engineLink.call('mailboxRows', {})
  const uploaded = uploadedEntriesIn(rows)
  const entries = await replicaEntries(peer)
  const isOwnEdit = await ownEditTest(peer, entries.values())
  const refersToUnsentFile = await host.unsentFileTest?.(storage)
  return [...entries].flatMap(([place, { key, record }]) => {
    if (key !== undefined && (isReserved(key) || isAddress(key))) return []
    const version = toMapKey(fromHex(place) as Uint8Array) + toMapKey(recordHashBytes(record))
    const isUploaded = uploaded.versions.has(version)
    return maximalSiblings(record).flatMap(sibling => {
      const isOwn = isOwnEdit(sibling)
      const hasUnsentFile = sibling.value !== undefined && refersToUnsentFile?.(sibling.value)
      if (lastWrites !== undefined) {
        const hasArrived = isUploaded && isCoveredBy(lastWrites, sibling)
        if (!isOwn || (hasArrived && !hasUnsentFile)) return []
      }
      return {
        place,
        key: key && toBase64Url(key),
        mayHaveArrived: isUploaded || !uploaded.isKnown || !isOwn,
        ...fieldsOf(sibling),
        ...(!isOwn && { isOfOthers: true }),
        ...(hasUnsentFile && { hasUnsentFile })
      }
    })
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

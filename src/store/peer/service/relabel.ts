/**
 * Moves a group's storage over to the group's new invite link, in one commit. Each link has a
 * cluster of its own, and a storage's *label* names its cluster. The data, its indexes and the
 * outbox do not depend on the cluster. So they stay, with the peer's identity and its counters, and
 * no entry is copied. Only the rows that describe the old cluster are deleted or rewritten.
 *
 * A *seal* is the key that authenticates the contexts which callers get. An open page may still
 * have contexts of the old link, so the old seals are kept.
 *
 * `../../engine/disk/README.md` says what becomes of each meta row.
 */
import { sealWithKey, type ContextSeal } from '../../../dynamo/core/versions/context-seal.ts'
import type { Storage, StorageOperation } from '../../../dynamo/ports/storage.ts'
import { cutoffKey } from '../../../dynamo/protocol/access/cutoffs.ts'
import { revocationKey } from '../../../dynamo/protocol/access/revocations.ts'
import { settledRingKey, unreceivedKey } from '../../../dynamo/protocol/machine/meta-rows.ts'
import {
  mailboxCheckpointPrefix,
  metaKey,
  prefixes,
  unsharedKey
} from '../../../dynamo/protocol/machine/storage-layout.ts'
import {
  contactKey,
  decodeCheckpoint,
  encodeCheckpoint
} from '../../../dynamo/protocol/membership/contact-checkpoint.ts'
import type { ClusterConfiguration } from '../../../dynamo/protocol/membership/hello.ts'
import { idleMembersKey } from '../../../dynamo/protocol/serverless/idle-members.ts'
import { frozenKey } from '../../engine/disk/frozen-mark.ts'
import { firstIntact, intactRows } from '../../engine/disk/intact-rows.ts'
import { lastRunKey } from '../../engine/disk/last-run-key.ts'
import { joinKey } from '../../engine/disk/remembered-join.ts'
import { withShare } from '../../engine/disk/reserve-share.ts'
import { labelRows, someRows, storedCluster } from '../../engine/disk/storage-state.ts'
import type { FormerLink } from '../../support/link-change.ts'
import { textOf, utf8 } from '../../support/text.ts'

/** This row has the keys that sealed the contexts of earlier links, newest first, as JSON. */
const formerSealsKey = metaKey('former-seals/1')
const formerSealsMax = 16

/** These rows describe the old link's members, its ring, its mailboxes or its backup. */
const outdatedKeys: readonly Uint8Array[] = [
  settledRingKey,
  unreceivedKey,
  idleMembersKey,
  joinKey,
  lastRunKey,
  frozenKey,
  metaKey('ticket'),
  metaKey('stream')
]
const outdatedPrefixes: readonly Uint8Array[] = [
  prefixes.member,
  prefixes.hint,
  metaKey(mailboxCheckpointPrefix),
  metaKey('partial-mailbox/'),
  revocationKey(),
  cutoffKey()
]

/** This is the form of the field `seal` in the row of the last run (`../tabs/last-run.ts`). */
type StoredSeal = readonly [tag: number, key: readonly number[]]

/**
 * Relabels the storage if its label is that of a former link. A storage with the label of an
 * unrelated cluster is not touched, and the peer then refuses to start on it. Resolves to the seals
 * of the former links.
 */
export async function relabel(
  storage: Storage,
  configuration: ClusterConfiguration,
  former: readonly FormerLink[]
): Promise<readonly ContextSeal[]> {
  const label = await storedCluster(storage)
  if (label !== configuration.cluster && former.some(({ cluster }) => cluster === label))
    // A storage keeps some space in reserve, which ordinary writes may not use. `withShare` lets
    // this commit use it, so that the move also works on a full disk.
    await storage.write(withShare(await relabelling(storage, configuration)))
  const seals = await formerSeals(storage)
  return seals.map(([tag, key]) => sealWithKey(configuration.cluster, tag, Uint8Array.from(key)))
}

async function relabelling(
  storage: Storage,
  configuration: ClusterConfiguration
): Promise<readonly StorageOperation[]> {
  const outdated = [...outdatedKeys]
  const add = (key: Uint8Array): void => void outdated.push(key.slice())
  for (const prefix of outdatedPrefixes)
    for await (const { key } of intactRows(storage, { prefix }, add)) add(key)
  return [
    ...outdated.map(key => ({ type: 'delete', key }) as const),
    ...labelRows(configuration),
    ...(await unsharedRows(storage)),
    ...(await contactRows(storage)),
    ...(await sealRows(storage))
  ]
}

/**
 * Marks this device's entries as not yet shared under the new link. The row has three dirty flags
 * of one byte each, which say that the other members, the servers and the mailbox may lack entries.
 * An empty storage needs no such row. If the check for entries fails, the row is written to be
 * safe.
 */
async function unsharedRows(storage: Storage): Promise<readonly StorageOperation[]> {
  if ((await someRows(storage, prefixes.row).catch(() => 1)) === 0) return []
  return [{ type: 'put', key: unsharedKey, value: Uint8Array.of(1, 1, 1) }]
}

/**
 * Rewrites the row about this peer's last contact with the cluster. The cluster time in it stays,
 * because the stored tombstones and change logs are dated in that time. Its *vouchers* are cleared.
 * Those are the members known to hold all of this peer's copies, and they were members of the old
 * link's cluster.
 */
async function contactRows(storage: Storage): Promise<readonly StorageOperation[]> {
  const contact = decodeCheckpoint(await firstIntact(storage, [contactKey]))
  if (contact === undefined) return []
  const value = encodeCheckpoint({ ...contact, vouchers: new Map() })
  return [{ type: 'put', key: contactKey, value }]
}

/**
 * Adds the old link's seal to the former seals. The seal is read from the row of the last run,
 * which only a browser's peer has. That is enough, because only an open page keeps contexts through
 * a move.
 */
async function sealRows(storage: Storage): Promise<readonly StorageOperation[]> {
  const lastRun = (await jsonAt(storage, lastRunKey)) as { readonly seal: StoredSeal } | undefined
  if (lastRun === undefined) return []
  const seals = [lastRun.seal, ...(await formerSeals(storage))].slice(0, formerSealsMax)
  return [{ type: 'put', key: formerSealsKey, value: utf8(JSON.stringify(seals)) }]
}

async function formerSeals(storage: Storage): Promise<readonly StoredSeal[]> {
  return ((await jsonAt(storage, formerSealsKey)) as readonly StoredSeal[] | undefined) ?? []
}

async function jsonAt(storage: Storage, key: Uint8Array): Promise<unknown> {
  const row = await firstIntact(storage, [key])
  return row && JSON.parse(textOf(row) ?? '')
}

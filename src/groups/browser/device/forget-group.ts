/**
 * Deletes a group's data from this device, which the API calls *forgetting* the group.
 *
 * `peer.forget()` alone refuses while no other member is online to take over the data, and among
 * phones that is nearly always. So this file forces that call, and makes a check of its own: it
 * refuses only if an edit or a file of this user exists nowhere else.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { PartWork } from '../../../store/api/parts.ts'
import type { Peer } from '../../../store/api/peer.ts'
import { leftLinksOf, storageLinkOf, usesLink } from '../../../store/peer/left-links.ts'
import { cell } from '../../../store/support/live.ts'
import type { FeatureHooks } from './features.ts'
import { recordWithId, type GroupRecord, type GroupRecords } from './group-records.ts'
import { untilSettled } from './settled-peer.ts'
import { databaseOf, storedProgress } from './stored-group.ts'

const sendingMsMax = 10_000

/**
 * Tries to send what is unsent, and then deletes the data. Unless `isForced`, it rejects with
 * `ERR_UNSENT_WRITES` if something would be lost. `features` are the options that store data of
 * their own, such as `files`.
 */
export async function forgetData(
  peer: Peer,
  records: GroupRecords,
  record: GroupRecord,
  features: readonly FeatureHooks[],
  isForced: boolean
): Promise<void> {
  await untilSettled(peer, sendingMsMax)
  const signal = AbortSignal.timeout(sendingMsMax)
  await Promise.all(features.map(feature => feature.flush(peer, signal)))
  const hasUnsentFiles = async (): Promise<boolean> =>
    (await records.read()).some(each => each.id === record.id && each.hasUnsentFiles === true)
  const { isShared, online } = peer.group().snapshot()
  if (!isForced) {
    // *Set-aside* edits are those from before the user's removal that the group never got. The
    // group's stored record, which lists them, is read again, because the peer's start may have
    // just put them there.
    if (recordWithId(await records.read(), record.id).setAsideEdits?.length)
      throw new StoreError(
        'ERR_UNSENT_WRITES',
        'Nothing was deleted: the group never got some edits of this device. ' +
          'Save them with people.unsentEdits, and give them up with force: true.'
      )
    if (!isShared || (await hasUnsentFiles())) throw unsentError(record)
    // Another tab may still edit, so the check is repeated at the last moment. `peer.forget` calls
    // the `erase` of each *part*, a component with data of its own, when no write can follow, and
    // gives up if that throws. So this adds a part that only checks.
    peer.addPart({
      kind: 'group',
      work: cell<PartWork>({ state: 'on the server', unsent: 0, refused: 0, problems: [] }),
      erase: async () => {
        const { hasUnsentEdits } = await storedProgress(records, record)
        if (hasUnsentEdits || (await hasUnsentFiles())) throw unsentError(record)
      }
    })
  }
  await peer.forget({ force: true, timeoutMs: online.length > 0 ? sendingMsMax : 0 })
  // The features get the caller's record, completed by any fields that only the stored one has.
  const latest = (await records.read()).find(({ id }) => id === record.id) ?? record
  for (const feature of features) await feature.forget({ ...latest, ...record }, isForced)
}

/**
 * Deletes the databases that are named after the group's later links. A group that moves to a new
 * link goes on using the database of its first link, so these should not exist. But release 0.9.0
 * had a fault: it created a database for the current link, might download the group into it, and
 * then failed to open the group. Such a database has no edits, and no record lists it.
 *
 * A database is spared if it is the one that this group uses, or if another group on the device
 * uses its link.
 */
export async function deleteStrayDatabases(
  records: GroupRecords,
  record: GroupRecord
): Promise<void> {
  const others = (await records.read()).filter(({ id }) => id !== record.id)
  for (const invite of [record.invite, ...leftLinksOf(record)]) {
    const isInUse = [...others, { invite: storageLinkOf(record), movingFrom: [] }].some(group =>
      usesLink(group, invite)
    )
    // The request is not awaited, because a suspended tab could block it for ever.
    if (!isInUse) indexedDB.deleteDatabase(databaseOf(records, { invite, movingFrom: [] }))
  }
}

function unsentError({ membership }: GroupRecord): StoreError {
  const remedy = membership?.link.isRemoved
    ? 'This person was removed, so save them with people.unsentEdits, and'
    : 'Try again when it is online, or'
  return new StoreError(
    'ERR_UNSENT_WRITES',
    `Nothing was deleted: some edits of this group are only on this device. ${remedy} give them up with force: true.`
  )
}

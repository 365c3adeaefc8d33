/**
 * Implements `groups.sync()`. It checks the mailboxes of all groups at once, and then runs the
 * peers that have something to fetch or to send, one at a time.
 *
 * A *mailbox* is a group's encrypted log at a relay. A *feature* is the option `files` or
 * `notifications`, which may have work of its own to send. A *problem* is a sentence for the user
 * that says why a group is not in sync.
 */
import { readOnlyRows } from '../../../adapters/indexeddb/read-only-rows.ts'
import type { UnsyncedGroup } from '../../api/groups.ts'
import type { Peer } from '../../../store/api/peer.ts'
import { storagesToMerge } from '../../../store/peer/left-links.ts'
import { Mutex } from '../../../store/support/mutex.ts'
import type { FeatureHooks } from './features.ts'
import type { GroupList } from './group-list.ts'
import type { GroupPeers, Hooks } from './group-peers.ts'
import type { GroupRecord, GroupRecords } from './group-records.ts'
import { checkDroppedMailboxes, checkMailboxes } from './mailbox-check.ts'
import { isLocked, isRunning } from './other-tabs.ts'
import type { PeopleHooks } from './people-hooks.ts'
import { untilSettled } from './settled-peer.ts'
import { databaseOf, storedProgress } from './stored-group.ts'

/**
 * A peer gets this long to sync, so that one large download does not keep the other groups waiting.
 * The next call resumes that download.
 */
const peerRunMsMax = 60_000

const problems = {
  erased: 'A member has erased the mailbox, perhaps to replace the link. Ask for the new link.',
  joining: 'A tab is opening a link. Sync again when it has finished.',
  unfinished: 'The exchange with the mailbox has not ended. Sync again, or open the group.'
} as const

export class GroupSync {
  readonly #records: GroupRecords
  readonly #peers: GroupPeers
  readonly #list: GroupList
  readonly #people: PeopleHooks | undefined
  readonly #features: readonly FeatureHooks[]
  readonly #peerRuns = new Mutex()
  /** The running syncs, by the id of the group. Calls that overlap share a group's sync. */
  readonly #underWay = new Map<string, Promise<string | undefined>>()

  constructor(
    records: GroupRecords,
    peers: GroupPeers,
    list: GroupList,
    { people, features }: Hooks
  ) {
    this.#people = people
    this.#features = features
    this.#records = records
    this.#peers = peers
    this.#list = list
  }

  async all(): Promise<readonly UnsyncedGroup[]> {
    const unsyncedOf = async (record: GroupRecord): Promise<readonly UnsyncedGroup[]> => {
      const { id } = record
      const sync =
        this.#underWay.get(id) ?? this.#sync(record).finally(() => this.#underWay.delete(id))
      this.#underWay.set(id, sync)
      const problem = await sync.catch((error: unknown) => (error as Error).message)
      return problem === undefined ? [] : [{ id, problem }]
    }
    await this.#people?.syncKeyring()
    return (await Promise.all((await this.#records.readShown()).map(unsyncedOf))).flat()
  }

  /** Syncs one group, unless a tab has it open. Resolves to the problem, if there is one. */
  async #sync(record: GroupRecord): Promise<string | undefined> {
    const invite = this.#peers.inviteOf(record.invite)
    const database = databaseOf(this.#records, record)
    if (await isRunning(database)) return undefined
    const rows = readOnlyRows(database)
    const progress = await storedProgress(this.#records, record, rows)
    // The list gets the stored progress, since a tab that was killed has not reported its last
    // edit.
    await this.#list.changed({ cluster: invite.cluster, progress })
    const dropped = await checkDroppedMailboxes(invite, rows, this.#peers.droppedRelaysOf(record))
    const runPeer = (): Promise<string | undefined> =>
      this.#peerRuns.run(() => this.#runPeer(record.id, dropped.answering))
    if ((await this.#people?.needsPeer(record.id)) || dropped.hasNews) return runPeer()
    // `syncedRelays` are the relays that have all of this device's edits. While an edit is unsent,
    // there are none.
    const syncedRelays = progress.isInMailbox ? (record.syncedRelays ?? invite.relays) : []
    const mailboxes = await checkMailboxes(invite, rows, syncedRelays)
    const hasWork =
      mailboxes !== 'erased' &&
      (record.endingLinks !== undefined || (await this.#hasFeatureWork(record, dropped.answering)))
    // `storagesToMerge` are the group's storages from other links, which have yet to be merged.
    const needsPeer = mailboxes === 'different' || storagesToMerge(record).length > 0 || hasWork
    if (needsPeer) return runPeer()
    return mailboxes === 'erased' ? problems.erased : undefined
  }

  async #hasFeatureWork(record: GroupRecord, droppedRelays: readonly string[]): Promise<boolean> {
    const needs = await Promise.all(
      this.#features.map(feature => feature.needsPeer(record, droppedRelays))
    )
    return needs.includes(true)
  }

  async #runPeer(id: string, droppedRelays: readonly string[]): Promise<string | undefined> {
    // Ada may just be opening the link that replaces this group's. Her offline edits must then not
    // go to the old link, which a removed person can read.
    if (await isLocked(this.#records.joiningLock)) return problems.joining
    const record = (await this.#records.read()).find(each => each.id === id)
    if (record === undefined || (await isRunning(databaseOf(this.#records, record))))
      return undefined
    return this.#peers.during(record, async peer => {
      const linkProblem = await this.#peers.endLinks(record, peer)
      await untilSettled(peer, peerRunMsMax, droppedRelays)
      await this.#peers.saveSyncedRelays(record, peer)
      // Only received changes count as news. A changed mailbox may hold just a compaction, or an
      // edit that this device has seen.
      if ((peer.metrics()['changes.received'] ?? 0) > 0) await this.#markNews(record)
      const signal = AbortSignal.timeout(peerRunMsMax)
      const featureProblems = await Promise.all(
        this.#features.map(feature => feature.flush(peer, signal))
      )
      return (
        problemOf(peer) ?? linkProblem ?? featureProblems.find(problem => problem !== undefined)
      )
    })
  }

  /** Sets `hasNews`, unless the user has opened the group meanwhile and so has seen the changes. */
  async #markNews({ id, lastUse }: GroupRecord): Promise<void> {
    await this.#records.write(records => {
      const unopened = records.find(each => each.id === id && each.lastUse === lastUse)
      return unopened && { ...unopened, hasNews: true }
    })
  }
}

function problemOf(peer: Peer): string | undefined {
  const { mailbox, isInMailbox } = peer.group().snapshot()
  if (mailbox === 'synced' && isInMailbox === true) return undefined
  if (mailbox === 'erased') return problems.erased
  // With several relays, `mailbox` is the best of their states. That relay's problem is reported.
  const best = peer.status().mailboxes?.find(({ state }) => state === mailbox)
  return best?.problem ?? problems.unfinished
}

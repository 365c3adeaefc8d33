/**
 * Holds a group's *notice*, a push notification for its other members, until it may be sent.
 *
 * Ada adds "milk" in a tunnel, and her app notifies the group. If that notice overtook her edit,
 * Ben would tap it and find no milk. So it is stored on her device, and leaves only when a relay's
 * *mailbox*, which is the group's log of edits, has all edits that came before it. Each group has
 * at most one waiting notice, which lies in its `Entry` (`entry.ts`).
 */
import { noticeKeys, pseudonymOf } from '../../notices/keys.ts'
import { encodeRequest } from '../../../relay-formats/push.ts'
import { fitted, sealNotice } from '../../notices/sealed-notice.ts'
import { storagesToMerge } from '../../../store/peer/left-links.ts'
import type { GroupRecords } from '../device/group-records.ts'
import { storedProgress } from '../device/stored-group.ts'
import { nextNumber, type Entries } from './entries.ts'
import { personIdsOf } from './registration.ts'
import { askRelay } from './relay-client.ts'

export const behindEditsProblem = 'A notice waits until the mailbox has its edit. Sync again later.'

export class NoticeOutbox {
  readonly #records: GroupRecords
  readonly #entries: Entries

  constructor(records: GroupRecords, entries: Entries) {
    this.#records = records
    this.#entries = entries
  }

  /**
   * Stores a notice in place of the waiting notice. It is encrypted only when it is sent, because
   * the group may have another link by then.
   */
  async put(group: string, title: string, body: string): Promise<void> {
    await this.#entries.update(group, entry => {
      const number = nextNumber(entry)
      return { ...entry, lastNumber: number, notice: { number, ...fitted(title, body) } }
    })
  }

  async isWaiting(group: string): Promise<boolean> {
    return (await this.#entries.read(group))?.notice !== undefined
  }

  /**
   * Sends the notice to the first of `relays` that accepts it. One relay is enough, since each
   * device subscribes at all relays. `cluster` names the link at which the caller's peer runs. If
   * the notice still waits afterwards, this resolves to the reason.
   */
  async send(
    group: string,
    cluster: string,
    relays: readonly string[]
  ): Promise<string | undefined> {
    const entry = await this.#entries.read(group)
    if (entry?.notice === undefined) return undefined
    const { notice } = entry
    const record = (await this.#records.read()).find(({ id }) => id === group)
    // While the group moves to a new link, some edits may still be in the storage of the old one.
    const isSettledAtLink =
      record?.invite.cluster === cluster && storagesToMerge(record).length === 0
    if (relays.length === 0 || !isSettledAtLink) return behindEditsProblem
    // The group's database tells whether the mailbox has all edits. The running peer is not asked,
    // because it may not know yet of an edit in another tab. The notice was read first, above, so
    // this read sees each edit that came before the notice.
    if (!(await storedProgress(this.#records, record)).isInMailbox) return behindEditsProblem
    const keys = noticeKeys(record.invite.secret, cluster)
    // The link has become read-only, and a viewer cannot notify.
    if (keys === undefined) return this.#remove(group, notice.number)
    const device = pseudonymOf(keys, entry.device)
    const request = encodeRequest(keys, {
      action: 'notify',
      device,
      number: notice.number,
      // The sender's own device and her other devices are not notified.
      except: [device, ...personIdsOf(record).map(id => pseudonymOf(keys, id))],
      notice: await sealNotice(keys.noticeKey, { device, ...notice })
    })
    let transientProblem: string | undefined
    for (const relay of relays) {
      const { result, problem } = await askRelay(relay, keys.id, 'notify', request)
      if (result === 'done') return this.#remove(group, notice.number)
      if (result === 'away') transientProblem ??= problem
    }
    // If every relay has refused for good, no subscription waits for this notice, and it is
    // dropped.
    return transientProblem ?? this.#remove(group, notice.number)
  }

  /** Removes the notice with this number, unless a later notice has replaced it. */
  async #remove(group: string, number: number): Promise<undefined> {
    await this.#entries.update(group, entry =>
      entry.notice?.number === number ? { ...entry, notice: undefined } : entry
    )
    return undefined
  }
}

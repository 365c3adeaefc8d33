/**
 * Implements `groups.live()`, the list of this browser's groups that a home screen shows.
 *
 * Each group has a stored *record*, with its name and link, and a *progress*: whether its first
 * download has ended, and whether it has unsent edits. Tabs tell each other of changes over a
 * BroadcastChannel. A running peer sends its progress along, so a group's own database is read only
 * if the group is not open.
 */
import { webOrigin } from '../../../adapters/system/web-origin.ts'
import type { Channel } from '../../../dynamo/ports/origin.ts'
import type { Group, GroupsState } from '../../api/groups.ts'
import { live, type Live } from '../../../store/support/live.ts'
import { Mutex } from '../../../store/support/mutex.ts'
import type { GroupRecord, GroupRecords } from './group-records.ts'
import { storedProgress, type Progress } from './stored-group.ts'

/**
 * The message that tabs broadcast. `cluster` names the group whose progress has changed, by the
 * cluster name in its link. Without `cluster`, only records have changed. With `cluster` and
 * without `progress`, the receiver reads the progress from that group's database.
 */
interface Change {
  readonly cluster?: string
  readonly progress?: Progress
}

/** The state that the list keeps while it has a subscriber. */
interface Subscription {
  readonly channel: Channel<Change>
  readonly progressByCluster: Map<string, Promise<Progress>>
  readonly set: (state: GroupsState) => void
}

type Describe = (record: GroupRecord, progress: Progress) => Group

const unread: GroupsState = { groups: undefined, error: undefined }

export class GroupList {
  readonly live: Live<GroupsState> = live(
    unread,
    (set, signal) => this.#follow(set, signal),
    () => this.#state
  )
  readonly #records: GroupRecords
  readonly #describe: Describe
  readonly #mutex = new Mutex()
  #state = unread
  #subscription: Subscription | undefined

  constructor(records: GroupRecords, describe: Describe) {
    this.#records = records
    this.#describe = describe
  }

  /**
   * Broadcasts a change to all tabs. Resolves when this tab's list shows the change, so that the
   * caller can navigate to a new group.
   */
  async changed(change: Change = {}): Promise<void> {
    const channel =
      this.#subscription?.channel ?? webOrigin.openChannel(this.#records.name, () => undefined)
    channel.post(change)
    if (this.#subscription !== undefined) return this.#apply(this.#subscription, change)
    channel.close()
    this.#state = unread
  }

  /** Calls `listener` whenever any tab, this one included, may have changed a record. */
  onRecordsChanged(listener: () => void, until: AbortSignal): void {
    const channel = webOrigin.openChannel<Change, Change>(this.#records.name, ({ cluster }) =>
      cluster === undefined ? listener() : undefined
    )
    until.addEventListener('abort', () => channel.close())
    // WebKit drops the messages for a page in its back/forward cache.
    globalThis.addEventListener?.('pageshow', listener, { signal: until })
  }

  #follow(set: Subscription['set'], signal: AbortSignal): void {
    const receive = (change: Change): void => void this.#apply(subscription, change)
    const channel = webOrigin.openChannel<Change, Change>(this.#records.name, receive)
    const subscription: Subscription = { channel, set, progressByCluster: new Map() }
    this.#subscription = subscription
    signal.addEventListener('abort', () => {
      channel.close()
      this.#subscription = undefined
      // The next subscriber tries again, as after the reset of an error boundary.
      if (this.#state.error !== undefined) this.#state = unread
    })
    // WebKit drops the messages for a page in its back/forward cache, so a page that returns reads
    // everything again.
    const readAgain = ({ persisted }: PageTransitionEvent): void => {
      if (!persisted) return
      subscription.progressByCluster.clear()
      receive({})
    }
    globalThis.addEventListener?.('pageshow', readAgain, { signal })
    set(this.#state)
    receive({})
  }

  /** Updates the cached progress, reads the records again, and shows the list if it differs. */
  #apply(subscription: Subscription, { cluster = '', progress }: Change): Promise<void> {
    if (progress === undefined) subscription.progressByCluster.delete(cluster)
    else subscription.progressByCluster.set(cluster, Promise.resolve(progress))
    return this.#mutex.run(async () => {
      const state = await this.#read(subscription).then(
        groups => ({ groups, error: undefined }),
        (error: unknown) => ({ groups: this.#state.groups, error: error as Error })
      )
      if (subscription !== this.#subscription) return
      if (JSON.stringify(state) !== JSON.stringify(this.#state))
        subscription.set((this.#state = state))
    })
  }

  async #read({ progressByCluster }: Subscription): Promise<readonly Group[]> {
    const groupOf = async (record: GroupRecord): Promise<Group> => {
      const progress =
        progressByCluster.get(record.invite.cluster) ?? storedProgress(this.#records, record)
      progressByCluster.set(record.invite.cluster, progress)
      return this.#describe(record, await progress)
    }
    return Promise.all((await this.#records.readShown()).map(groupOf))
  }
}

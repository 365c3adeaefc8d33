/**
 * A device's *inbox*: its queue of actions, the commands that it sends to the back ends. The whole
 * queue is one entry. It is written like any other entry, so the peer's outbox stores it offline
 * and sends it later.
 *
 * An action may depend on earlier work of the device, such as a photo that is still being uploaded.
 * Its `waitsFor` then names the kinds of that work, such as `'file'`, and the outbox holds the
 * inbox's write back until that work is sent (`earlier-work.ts`). An action can also reach the
 * servers ahead of that work, as when a backup of the device is imported. It is then *blocked*:
 * back ends leave it alone until the device calls `unblock`.
 *
 * Some earlier work, such as text that Ada has just typed, is still only in this tab's memory. So
 * before an action is written, a *flush* waits for that work to reach the outbox.
 *
 * Each write has the whole entry, so actions are added in batches, with one flush and one write for
 * each batch. Flushes run one at a time. Actions that are added during a flush form the next batch.
 */
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import { actionsBytesMax, actionsMax } from '../../dynamo/core/limits.ts'
import type { Codec, CodecCollection, LiveEntry } from '../../store/api/collections.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { SyncState } from '../../store/api/sync.ts'
import { actionsName, inboxScopeOf, inboxList } from '../keys/action-keys.ts'
import { keyBytes } from '../../store/support/key-input.ts'
import { until, type Live } from '../../store/support/live.ts'
import type { Environment } from '../../store/support/environment.ts'
import { EarlierWork } from './earlier-work.ts'
import { mergedInbox, pageCodec, removalCodec } from './inbox-value.ts'
import { anyJson, retriesMax, unblocked, type StoredAction } from './stored.ts'

type List = readonly StoredAction[]

/** An action on its way into the inbox. */
export interface Addition {
  readonly action: StoredAction
  /** The id of a refused action whose place it takes. It is not added if that one has gone. */
  readonly replaces: string | undefined
}

export class Inbox {
  readonly key: Uint8Array
  readonly live: Live<LiveEntry<List>>
  readonly earlierWork: EarlierWork
  readonly #entries: CodecCollection<List>
  /**
   * The same entry, opened with the codec for writes that only remove actions. That codec marks
   * them, so that a server with a nearly full disk still takes them.
   */
  readonly #removals: CodecCollection<List>
  readonly #sender: string
  readonly #sync: Live<SyncState>
  readonly #signal: AbortSignal
  /** The batch that `add` appends to. `stored` resolves to the inbox that was written with it. */
  #nextBatch: { readonly additions: Addition[]; readonly stored: Promise<List> } | undefined
  #lastFlush: Promise<unknown> = Promise.resolve()

  constructor(peer: Peer, environment: Environment, sender: string, signal: AbortSignal) {
    const scope = inboxScopeOf(sender)
    const open = (codec: Codec<List>): CodecCollection<List> =>
      peer.collection<List>(actionsName, { codec, merge: mergedInbox }).in(scope)
    this.#entries = open(pageCodec)
    this.#removals = open(removalCodec)
    this.#sender = sender
    this.key = keyBytes([inboxList(scope), sender])
    this.live = this.#entries.liveEntry(sender)
    this.earlierWork = new EarlierWork(peer, environment)
    this.#sync = peer.sync({ key: this.key })
    this.#signal = signal
  }

  /** True if the server has every write of the inbox, so no action waits on the device. */
  get isSent(): boolean {
    return this.#sync.snapshot() === 'on the server'
  }

  /** Resolves when the action is stored. */
  async add(addition: Addition): Promise<void> {
    this.#nextBatch ??= { additions: [], stored: this.#writeBatch(this.#lastFlush) }
    this.#nextBatch.additions.push(addition)
    const ids = new Set((await this.#nextBatch.stored).map(({ id }) => id))
    const { action, replaces } = addition
    // A retry is left out on purpose if another tab has retried or dismissed the refused action.
    // Any other action that is missing did not fit.
    const isObsoleteRetry = replaces !== undefined && !ids.has(replaces)
    if (!ids.has(action.id) && !isObsoleteRetry)
      throw new StoreError(
        'ERR_OVERLOADED',
        `A device keeps at most ${actionsMax} actions with ${actionsBytesMax} bytes. Send this ` +
          'one when others are answered, and dismiss those that were refused.'
      )
  }

  /**
   * Removes the actions, but none that has been put back since the caller saw it: the answer on
   * which the caller acts is then from before a restore.
   */
  async remove(actions: readonly Pick<StoredAction, 'id' | 'putBackMs'>[]): Promise<void> {
    const seen = new Map(actions.map(({ id, putBackMs }) => [id, putBackMs ?? 0]))
    const stays = ({ id, putBackMs = 0 }: StoredAction): boolean => seen.get(id) !== putBackMs
    const without = (list: List): List => (list.every(stays) ? list : list.filter(stays))
    await this.#change([], without, this.#removals)
  }

  /**
   * Writes the inbox again once the device is online. The new value has no action marked as
   * blocked. That is safe, because the outbox sends this write only after the work that those
   * actions wait for.
   */
  async unblock(): Promise<void> {
    const isConnected = (state: SyncState): boolean =>
      state === 'saved here' || state === 'on the server'
    await until(this.#sync, isConnected, this.#signal)
    await this.#change([], list => (list.some(isBlocked) ? list.map(unblocked) : list))
  }

  get #currentActions(): List {
    return this.live.snapshot().value ?? []
  }

  /**
   * Writes the actions that are added until `previousFlush` resolves, and resolves to the written
   * inbox.
   */
  async #writeBatch(previousFlush: Promise<unknown>): Promise<List> {
    const additions: Addition[] = []
    // The flushes of earlier work are serialised, so that actions are written in call order.
    const flush = previousFlush.then(async () => {
      // This closes the batch, so the next `add` opens another.
      const batched = this.#nextBatch?.additions ?? []
      this.#nextBatch = undefined
      const kinds = await this.earlierWork.handedOver(this.#signal)
      for (const { action, replaces } of batched) {
        const waitsFor = [...(action.waitsFor ?? []), ...kinds]
        additions.push({ action: kinds.length > 0 ? { ...action, waitsFor } : action, replaces })
      }
    })
    this.#lastFlush = flush
    await flush
    const added = additions.map(({ action }) => action)
    let written: List = []
    try {
      await this.#change(added, list => (written = withActions(list, additions)))
    } catch (error) {
      if (!isStoreError(error) || error.code !== 'ERR_NOT_KNOWN_YET') throw error
      // The device is offline, and has never read its inbox. The write has no context, so whatever
      // the servers have stays beside it, and is merged later.
      written = withActions(this.#currentActions, additions)
      await this.#entries.put(this.#sender, null, written, optionsFor(written))
    }
    return written
  }

  /**
   * Updates the inbox. `change` returns its argument if there is nothing to write. `added` are the
   * actions that `change` is to add. They only help to decide how long the call waits
   * (`optionsFor`).
   *
   * The write also removes `waitsFor` from the actions that have reached the server. Say that Ada's
   * first action waited for a photo, and both were sent. She then adds a video. If her first action
   * still waited for `'file'`, each further write of the inbox would wait for the video.
   */
  async #change(added: List, change: (list: List) => List, entries = this.#entries): Promise<void> {
    const sent = new Set(
      this.isSent ? this.#currentActions.filter(hasWaited).map(({ id }) => id) : []
    )
    const unsent = [...this.#currentActions.filter(({ id }) => !sent.has(id)), ...added]
    const write = (list: List = []): List | undefined => {
      const changed = change(list)
      if (changed === list) return undefined
      return changed.map(action => (sent.has(action.id) ? withoutWait(action) : action))
    }
    await entries.update(this.#sender, write, optionsFor(unsent))
  }
}

export const isBlocked = (action: StoredAction): boolean => action.isBlocked === true
const waitsForEarlierWork = ({ waitsFor }: StoredAction): boolean => waitsFor !== undefined
/**
 * True if the outbox has held this action back for its earlier work, so that the work is sent once
 * the action is. That does not hold for a blocked action, which has reached the server ahead of
 * that work, and so must keep its `waitsFor`.
 */
const hasWaited = (action: StoredAction): boolean =>
  waitsForEarlierWork(action) && !isBlocked(action)
const withoutWait = ({
  waitsFor: _kinds,
  uploads: _uploads,
  ...action
}: StoredAction): StoredAction => action

/**
 * If an action waits for earlier work, the write resolves once it is saved on the device. That work
 * may be an upload of an hour, and no call should wait so long for the server's acknowledgement.
 */
function optionsFor(list: List): { readonly until: 'saved here' } | undefined {
  return list.some(waitsForEarlierWork) ? { until: 'saved here' } : undefined
}

/** Adds actions until one does not fit. Those behind it may depend on it, so they stay out too. */
function withActions(list: List, additions: readonly Addition[]): List {
  const longer = [...list]
  let isChanged = false
  let bytes = anyJson.encode(list).length
  for (const { action, replaces } of additions) {
    // `order` is the action's place among the device's actions, so it must exceed the last one's.
    const order = Math.max(action.order, (longer.at(-1)?.order ?? 0) + 1)
    const replacedAt = replaces === undefined ? -1 : longer.findIndex(({ id }) => id === replaces)
    const replaced = longer[replacedAt]
    // Another tab has already retried or dismissed the refused action.
    if (replaces !== undefined && replaced === undefined) continue
    // A retry lists the ids of the refused actions that it tries again, the latest last.
    const retries = replaces && [...(replaced?.retries ?? []), replaces].slice(-retriesMax)
    const added = { ...action, ...(retries && { retries }) }
    bytes += anyJson.encode(added).length
    // A new element needs a comma, and a replacement frees the bytes of the old one.
    if (replaced === undefined) bytes += 1
    else bytes -= anyJson.encode(replaced).length
    const isTooMany = replaced === undefined && longer.length >= actionsMax
    if (isTooMany || bytes > actionsBytesMax) break
    if (replaced !== undefined) longer.splice(replacedAt, 1)
    longer.push({ ...added, order })
    isChanged = true
  }
  return isChanged ? longer : list
}

/**
 * A device's inbox: the one entry that has all its actions, in order. It is written like any other
 * entry, so the outbox does the offline work.
 */
import { isStoreError, StoreError } from '../../core/errors.ts'
import { actionsBytesMax, actionsMax } from '../../core/limits.ts'
import type { CodecCollection, LiveEntry } from '../../store/api/collections.ts'
import type { Peer } from '../../store/api/peer.ts'
import { actionsName, inboxGroupOf } from '../../support/action-keys.ts'
import type { Live } from '../../support/live.ts'
import { actionsIn, anyJson, inOrder, type StoredAction } from './stored.ts'

type List = readonly StoredAction[]

export class Inbox {
  readonly live: Live<LiveEntry<List>>
  readonly #entries: CodecCollection<List>
  readonly #sender: string
  /** The actions of this task, which share one write, because each write has the whole entry. */
  #next: { readonly actions: StoredAction[]; readonly stored: Promise<List> } | undefined

  constructor(peer: Peer, sender: string) {
    const codec = { encode: anyJson.encode, decode: actionsIn }
    this.#entries = peer
      .collection<List>(actionsName, { codec, merge: inOrder })
      .in(inboxGroupOf(sender))
    this.#sender = sender
    this.live = this.#entries.liveEntry(sender)
  }

  /** Resolves when the action is stored. */
  async add(action: StoredAction): Promise<void> {
    this.#next ??= { actions: [], stored: Promise.resolve().then(() => this.#addNext()) }
    this.#next.actions.push(action)
    if (!(await this.#next.stored).some(({ id }) => id === action.id))
      throw new StoreError(
        'ERR_OVERLOADED',
        `A device keeps at most ${actionsMax} actions with ${actionsBytesMax} bytes. Send this ` +
          'one when others are answered, and dismiss those that were refused.'
      )
  }

  async remove(ids: ReadonlySet<string>): Promise<void> {
    await this.#entries.update(this.#sender, list =>
      list?.some(({ id }) => ids.has(id)) === true
        ? list.filter(({ id }) => !ids.has(id))
        : undefined
    )
  }

  async #addNext(): Promise<List> {
    const actions = this.#next?.actions ?? []
    this.#next = undefined
    let written: List = []
    try {
      await this.#entries.update(this.#sender, (list = []) => {
        written = withActions(list, actions)
        return written.length > list.length ? written : undefined
      })
    } catch (error) {
      if (!isStoreError(error) || error.code !== 'ERR_NOT_KNOWN_YET') throw error
      // Offline, on a device that has never read its entry. Whatever that has becomes a sibling.
      written = withActions(this.live.snapshot().value ?? [], actions)
      await this.#entries.put(this.#sender, null, written)
    }
    return written
  }
}

/** Adds actions until one has no room. Those behind it may depend on it, so they stay out too. */
function withActions(list: List, actions: List): List {
  const longer = [...list]
  let bytes = anyJson.encode(list).length
  for (const action of actions) {
    const order = Math.max(action.order, (longer.at(-1)?.order ?? 0) + 1)
    bytes += anyJson.encode(action).length + 1
    if (longer.length >= actionsMax || bytes > actionsBytesMax) break
    longer.push({ ...action, order })
  }
  return longer
}

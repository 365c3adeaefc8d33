/**
 * A device's inbox: the one entry that has all its actions, in order. It is written like any other
 * entry, so the outbox does the offline work.
 */
import { isStoreError, StoreError } from '../../core/errors.ts'
import { actionsBytesMax, actionsMax } from '../../core/limits.ts'
import type { CodecCollection, LiveEntry } from '../../store/api/collections.ts'
import type { Peer } from '../../store/api/peer.ts'
import { actionsName, inboxGroupOf, inboxList } from '../../support/action-keys.ts'
import { keyBytes } from '../../support/key-input.ts'
import type { Live } from '../../support/live.ts'
import type { Surroundings } from '../../support/surroundings.ts'
import { EarlierWork } from './earlier-work.ts'
import { mergedInbox, pageCodec } from './inbox-value.ts'
import { anyJson, lifted, retriesMax, type StoredAction } from './stored.ts'

type List = readonly StoredAction[]

/** An action on its way into the inbox. */
export interface Addition {
  readonly action: StoredAction
  /** The kinds of parts whose unsent work it waits for. */
  readonly kinds: readonly string[]
  /** The id of a refused action whose place it takes. It is not added if that one has gone. */
  readonly replaces: string | undefined
}

export class Inbox {
  readonly key: Uint8Array
  readonly live: Live<LiveEntry<List>>
  readonly earlierWork: EarlierWork
  readonly #entries: CodecCollection<List>
  readonly #sender: string
  /** The actions that share the next write, because each write has the whole entry. */
  #next: { readonly additions: Addition[]; readonly stored: Promise<List> } | undefined
  #lastLook: Promise<unknown> = Promise.resolve()

  constructor(peer: Peer, surroundings: Surroundings, sender: string) {
    const group = inboxGroupOf(sender)
    this.#entries = peer
      .collection<List>(actionsName, { codec: pageCodec, merge: mergedInbox })
      .in(group)
    this.#sender = sender
    this.key = keyBytes([inboxList(group), sender])
    this.live = this.#entries.liveEntry(sender)
    this.earlierWork = new EarlierWork(peer, surroundings, this.key)
  }

  /** Resolves when the action is stored. */
  async add(addition: Addition): Promise<void> {
    this.#next ??= { additions: [], stored: this.#addNext(this.#lastLook) }
    this.#next.additions.push(addition)
    const ids = new Set((await this.#next.stored).map(({ id }) => id))
    const { action, replaces } = addition
    if (!ids.has(action.id) && (replaces === undefined || ids.has(replaces)))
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

  /** Takes the marks off these held actions. */
  async lift(ids: ReadonlySet<string>): Promise<void> {
    const isMeant = ({ id, held }: StoredAction): boolean => held !== undefined && ids.has(id)
    await this.#entries.update(this.#sender, list =>
      list?.some(isMeant) === true
        ? list.map(action => (isMeant(action) ? lifted(action) : action))
        : undefined
    )
  }

  async #addNext(before: Promise<unknown>): Promise<List> {
    const additions: Addition[] = []
    // The looks take turns, so that the actions are written in the order of their calls.
    const look = before.then(async () => {
      additions.push(...(this.#next?.additions ?? []))
      this.#next = undefined
      const isBehindHeld = this.live.snapshot().value?.at(-1)?.held !== undefined
      return !isBehindHeld && this.earlierWork.areWritesSent()
    })
    this.#lastLook = look
    const areWritesSent = await look
    const marked = additions.map(({ action, kinds, replaces }) => ({
      action: areWritesSent && kinds.length === 0 ? action : { ...action, held: kinds },
      replaces
    }))
    let written: List = []
    try {
      await this.#entries.update(this.#sender, (list = []) => {
        written = withActions(list, marked)
        return written === list ? undefined : written
      })
    } catch (error) {
      if (!isStoreError(error) || error.code !== 'ERR_NOT_KNOWN_YET') throw error
      // Offline, on a device that has never read its entry. Whatever that has becomes a sibling.
      written = withActions(this.live.snapshot().value ?? [], marked)
      await this.#entries.put(this.#sender, null, written)
    }
    return written
  }
}

/** Adds actions until one has no room. Those behind it may depend on it, so they stay out too. */
function withActions(list: List, additions: readonly Omit<Addition, 'kinds'>[]): List {
  const longer = [...list]
  let isChanged = false
  let bytes = anyJson.encode(list).length
  for (const { action, replaces } of additions) {
    const order = Math.max(action.order, (longer.at(-1)?.order ?? 0) + 1)
    const at = replaces === undefined ? -1 : longer.findIndex(({ id }) => id === replaces)
    // Another tab has tried it again, or dismissed it.
    if (replaces !== undefined && at < 0) continue
    const retries = replaces && [...(longer[at]?.retries ?? []), replaces].slice(-retriesMax)
    const added = { ...action, ...(retries && { retries }) }
    bytes += anyJson.encode(added).length - (at < 0 ? -1 : anyJson.encode(longer[at]).length)
    if ((at < 0 && longer.length >= actionsMax) || bytes > actionsBytesMax) break
    if (at >= 0) longer.splice(at, 1)
    longer.push({ ...added, order })
    isChanged = true
  }
  return isChanged ? longer : list
}

/** The page's side: it adds actions to the device's inbox, shows their state, and tidies up. */
import { isStoreError, StoreError } from '../../core/errors.ts'
import { actionsBytesMax, actionsMax } from '../../core/limits.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { SyncState } from '../../store/api/sync.ts'
import { cell, type Live } from '../../support/live.ts'
import { OptionReader } from '../../support/option-reader.ts'
import { endingWith } from '../../support/stopping.ts'
import { pause, type Surroundings } from '../../support/surroundings.ts'
import { following, until } from '../parts/work.ts'
import { workOfActions } from './actions-part.ts'
import { Answers } from './answers.ts'
import { Inbox } from './inbox.ts'
import { anyJson, isId, nameLengthMax, newId, type StoredAction } from './stored.ts'
import type { ActionAnswer, Actions, ActionsState, SendOptions } from './types.ts'

/** The pause after an attempt to lift marks has failed. */
const liftAgainMs = 1000

export class PageActions implements Actions {
  readonly #surroundings: Surroundings
  readonly #inbox: Inbox
  readonly #answers: Answers
  /** The actions of this tab whose `send` is under way. The inbox may not show them yet. */
  readonly #sending = new Map<string, StoredAction>()
  /** Dismissed refusals, until they have left the inbox. */
  readonly #dismissed = new Set<string>()
  readonly #live = cell<ActionsState>({ waiting: [], refused: [], error: undefined })
  readonly #isKnown = cell(false)
  readonly #sync: Live<SyncState>
  readonly #signal: AbortSignal
  #isLifting = false
  #lastMs = 0
  #isRemoving = false
  #isUpdateDue = false

  constructor(surroundings: Surroundings, peer: Peer, sender: string) {
    this.#surroundings = surroundings
    this.#inbox = new Inbox(peer, surroundings, sender)
    const { signal } = endingWith(peer)
    this.#signal = signal
    this.#answers = new Answers({ peer, surroundings, signal }, sender, this.#update)
    const work = workOfActions({
      peer,
      inboxKey: this.#inbox.key,
      state: this.#live,
      isKnown: this.#isKnown,
      retry: async ({ id, name, input }) => void (await this.#add(name, input, true, id)),
      dismiss: id => this.dismiss(id)
    })
    const verify = (): Promise<void> => until(this.#isKnown, isKnown => isKnown, signal)
    peer.addPart({ kind: 'action', name: sender, work, verify })
    const writes = peer.sync()
    this.#sync = following([work, writes], () => {
      const { state, unsent } = work.snapshot()
      const isOwn = state === 'refused' || (unsent > 0 && writes.snapshot() === 'on the server')
      return isOwn ? state : writes.snapshot()
    })
    // It follows without a subscriber too, or answered actions would fill the inbox.
    this.#inbox.live.subscribe(this.#update)
  }

  get #state(): ActionsState {
    return this.#live.snapshot()
  }

  async send(name: string, input: unknown, options?: SendOptions): Promise<string> {
    const reader = new OptionReader('send options', options, ['waitForFiles'])
    const waitsForFiles = reader.boolean('waitForFiles', true)
    reader.finish()
    return this.#add(name, input, waitsForFiles, undefined)
  }

  async #add(
    name: string,
    input: unknown,
    waitsForFiles: boolean,
    replaces: string | undefined
  ): Promise<string> {
    if (typeof name !== 'string' || name === '' || name.length > nameLengthMax)
      throw new StoreError('ERR_OPTIONS', `An action needs a name of 1..${nameLengthMax} letters.`)
    this.#lastMs = Math.max(Math.floor(this.#surroundings.wallMs()), this.#lastMs + 1)
    const id = newId(this.#lastMs, this.#surroundings.randomBytes(8))
    const bytes = anyJson.encode([{ id, order: this.#lastMs, name, input }])
    if (bytes.length > actionsBytesMax)
      throw new StoreError(
        'ERR_VALUE_TOO_LARGE',
        `An action may have ${actionsBytesMax} bytes. Store the large part, and send its key.`
      )
    const [action] = anyJson.decode(bytes) as [StoredAction]
    this.#sending.set(id, action)
    this.#show({ ...this.#state, waiting: [...this.#state.waiting, action] })
    try {
      const kinds = this.#inbox.earlierWork
        .kindsWithWork()
        .filter(kind => waitsForFiles || kind !== 'file')
      await this.#inbox.add({ action, kinds, replaces })
      return id
    } finally {
      this.#sending.delete(id)
      this.#updateSoon()
    }
  }

  async answer(id: string, options?: Parameters<Actions['answer']>[1]): Promise<ActionAnswer> {
    const reader = new OptionReader('answer', options, ['signal'])
    const signal = reader.signal('signal')
    if (!isId(id)) reader.problem('ERR_OPTIONS', 'the id must be one that send has resolved to')
    reader.finish()
    return this.#answers.waitFor(id, signal)
  }

  live(): Live<ActionsState> {
    return this.#live
  }

  sync(): Live<SyncState> {
    return this.#sync
  }

  async dismiss(id: string): Promise<void> {
    if (!this.#state.refused.some(action => action.id === id)) return
    this.#dismissed.add(id)
    this.#update()
    try {
      await this.#inbox.remove(new Set([id]))
    } finally {
      this.#dismissed.delete(id)
      this.#update()
    }
  }

  /** A thousand sends of one task end together, and need one update. */
  #updateSoon(): void {
    if (this.#isUpdateDue) return
    this.#isUpdateDue = true
    queueMicrotask(this.#update)
  }

  readonly #update = (): void => {
    this.#isUpdateDue = false
    const { value: stored = [], isKnown, error } = this.#inbox.live.snapshot()
    const ids = new Set(stored.map(({ id }) => id))
    const unstored = [...this.#sending.values()].filter(({ id }) => !ids.has(id))
    const all = [...stored, ...unstored]
    this.#answers.follow(all.map(({ id }) => id))
    const waiting = all.filter(({ id }) => this.#answers.shown(id) === undefined)
    const refused = stored.flatMap(action => {
      const refusal = this.#answers.shown(action.id)?.refusal
      return refusal === undefined || this.#dismissed.has(action.id)
        ? []
        : { ...action, ...refusal }
    })
    this.#show({
      waiting,
      refused,
      error: unlessOffline(error ?? this.#answers.error) ?? this.#errorIfUnknown(waiting[0])
    })
    this.#isKnown.set(isKnown || error !== undefined)
    this.#removeAccepted(stored)
    if (!this.#isLifting) void this.#liftMarks()
  }

  /** Any tab lifts the marks, so they also go after a reload. */
  async #liftMarks(): Promise<void> {
    const signal = this.#signal
    const heldNow = (): readonly StoredAction[] =>
      (this.#inbox.live.snapshot().value ?? []).filter(({ held }) => held !== undefined)
    this.#isLifting = true
    for (let held = heldNow(); held.length > 0 && !signal.aborted; held = heldNow()) {
      // A like that waits for no file must not wait for the video of the action behind it.
      const kinds = held[0]?.held ?? []
      const ready = held.filter(action => action.held?.every(kind => kinds.includes(kind)))
      const ids = new Set(ready.map(({ id }) => id))
      try {
        await this.#inbox.earlierWork.sent(kinds, signal)
        await this.#inbox.lift(ids)
      } catch {
        // The state has the inbox's errors, and an action that stays held has lost nothing.
      }
      if (heldNow().some(({ id }) => ids.has(id)))
        await pause(this.#surroundings, liftAgainMs, signal)
    }
    this.#isLifting = false
  }

  /** Actions run in order, so only the first can be held up by its name. */
  #errorIfUnknown(first: StoredAction | undefined): StoreError | undefined {
    if (first === undefined || !this.#answers.isUnknown(first.id)) return undefined
    const { error } = this.#state
    if (error?.details['id'] === first.id) return error
    return new StoreError(
      'ERR_NOT_FOUND',
      `A back end does not know the action ${JSON.stringify(first.name)}. Unless a newer one ` +
        'starts, it is refused in a few minutes. Later actions wait until then.',
      { details: { id: first.id } }
    )
  }

  #show(state: ActionsState): void {
    const old = this.#state
    const kept = <List extends readonly { id: string }[]>(was: List, is: List): List =>
      was.length === is.length && was.every(({ id }, at) => id === is[at]?.id) ? was : is
    const [waiting, refused] = [kept(old.waiting, state.waiting), kept(old.refused, state.refused)]
    if (waiting === old.waiting && refused === old.refused && state.error === old.error) return
    this.#live.set({ waiting, refused, error: state.error })
  }

  /**
   * Each write has the whole entry. Removing each of 500 actions at its answer would upload a
   * hundred times as much as waiting until the accepted ones outnumber those that wait.
   */
  #removeAccepted(stored: readonly StoredAction[]): void {
    const accepted = stored.filter(({ id }) => {
      const answer = this.#answers.shown(id)
      return answer !== undefined && answer.refusal === undefined
    })
    const isDue = accepted.length >= this.#state.waiting.length || stored.length >= actionsMax
    if (this.#isRemoving || accepted.length === 0 || !isDue) return
    this.#isRemoving = true
    this.#inbox.remove(new Set(accepted.map(({ id }) => id))).then(
      () => {
        this.#isRemoving = false
        if (this.#inbox.live.snapshot().value !== stored) this.#update()
      },
      // They do no harm in the inbox, and the next answer brings another attempt.
      () => (this.#isRemoving = false)
    )
  }
}

/** A device that has never been online has no actions but those that it shows. */
function unlessOffline(error: unknown): StoreError | undefined {
  return isStoreError(error) && error.code !== 'ERR_NOT_KNOWN_YET' ? error : undefined
}

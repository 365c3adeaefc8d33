/**
 * The client side of actions: adds them to the device's inbox, shows their state, and removes the
 * accepted ones. An *action* is a command for a back end, and an *answer* is the back end's result.
 * The *inbox* is one entry that holds the device's whole queue, so each write of it uploads all its
 * actions. A back end may take the input out of an answered action, and what stays in the inbox is
 * a *stub* (`inbox-value.ts`).
 *
 * Each change of the inbox or of the answers runs `#update`, which computes the whole shown state
 * again. An action without an answer is *waiting*, and a refused one stays until it is dismissed or
 * retried.
 *
 * An action may depend on earlier work of its device, such as the upload of a photo that it names.
 * Its `waitsFor` then lists the kinds of that work, and the outbox holds the inbox's write back
 * until the work is sent. The import of a device's backup can still bring the action to the servers
 * before the photo. The action is then marked as *blocked*, and back ends leave it alone.
 * `#unblock` writes the inbox again without that mark. This is safe, because the outbox holds that
 * write back too, until the photo is sent.
 */
import type { Milestones } from '../../store/extension/policy.ts'
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import { actionsBytesMax, actionsMax } from '../../dynamo/core/limits.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { SyncState } from '../../store/api/sync.ts'
import { teamsActionName } from '../keys/action-keys.ts'
import { cell, until, type Live } from '../../store/support/live.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { pause } from '../../store/support/pause.ts'
import { isRemoval, removalMark } from '../keys/removal-keys.ts'
import { abortOnStop } from '../runtime/stopping.ts'
import type { Environment } from '../../store/support/environment.ts'
import { following } from '../runtime/work.ts'
import { workOfActions } from './actions-part.ts'
import { Answers } from './answers.ts'
import { foundingsAmong } from './earlier-work.ts'
import { Inbox, isBlocked } from './inbox.ts'
import {
  anyJson,
  isId,
  lostReason,
  nameLengthMax,
  newId,
  retryIdOf,
  stuckMarkerId,
  unknownMarkerId,
  type StoredAction
} from './stored.ts'
import type { ActionAnswer, Actions, ActionsState, SendOptions } from './types.ts'

/** The delay after a failed attempt to unblock or to remove actions. */
const retryMs = 1000
/**
 * While another answer is expected soon, accepted actions of up to this many bytes in all are left
 * in the inbox, so that a later write removes them together (`#isWorthRemoving`).
 */
const lingeringBytesMax = 1024

export class PageActions implements Actions {
  readonly #environment: Environment
  readonly #inbox: Inbox
  readonly #answers: Answers
  /** The actions of this tab whose `send` is under way. The inbox may not show them yet. */
  readonly #sending = new Map<string, StoredAction>()
  /** The actions that this tab has seen with their inputs, which their stubs lack. */
  #seenWithInputs: ReadonlyMap<string, StoredAction> = new Map()
  /** Dismissed refusals, until they have left the inbox. */
  readonly #dismissed = new Set<string>()
  readonly #live = cell<ActionsState>({ waiting: [], refused: [], error: undefined })
  /** True once the inbox has been read, or its read has failed. */
  readonly #isKnown = cell(false)
  readonly #isSaving = cell(false)
  readonly #sync: Live<SyncState>
  readonly #signal: AbortSignal
  #isUnblocking = false
  /** The time in the newest action's id. It rises with each action, also if the clock does not. */
  #newestActionMs = 0
  #isRemoving = false
  #isUpdateDue = false

  constructor(environment: Environment, peer: Peer, sender: string) {
    this.#environment = environment
    const { signal } = abortOnStop(peer)
    this.#inbox = new Inbox(peer, environment, sender, signal)
    this.#signal = signal
    this.#answers = new Answers({ peer, environment, signal }, sender, this.#update)
    const work = workOfActions({
      peer,
      inboxKey: this.#inbox.key,
      state: this.#live,
      isKnown: this.#isKnown,
      isSaving: this.#isSaving,
      // A retry is a new action that replaces the refused one, and waits for earlier files
      // (`true`).
      retry: async ({ id, name, input }) => void (await this.#add(name, input, true, id)),
      dismiss: id => this.dismiss(id)
    })
    const verify = (): Promise<void> => until(this.#isKnown, isKnown => isKnown, signal)
    // Other work of this device can wait for an action that creates a team. This resolves when that
    // action is answered and, if it was accepted, the ticket is renewed to grant the new team.
    const reached: Milestones['reached'] = async (id, ended) => {
      const { refusal } = await this.#answers.waitFor(id, ended)
      if (refusal === undefined) await peer.renewTicket()
    }
    // As a *part* of the peer, the actions count in its state of sync and among its unsent work.
    const part = { kind: 'action', name: sender, work, verify, reached }
    peer.addPart(part)
    const writes = peer.sync()
    // The peer's state of sync is shown, unless the actions are worse off: one is refused, or some
    // are unsent although all other writes are on the server.
    this.#sync = following([work, writes], () => {
      const { state, unsent } = work.snapshot()
      const areActionsWorse =
        state === 'refused' || (unsent > 0 && writes.snapshot() === 'on the server')
      return areActionsWorse ? state : writes.snapshot()
    })
    // The inbox is followed even if the app has no subscriber, or answered actions would fill it.
    this.#inbox.live.subscribe(this.#update)
    peer.parts().subscribe(this.#update)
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

  /**
   * Stores an action in the inbox, and resolves to its id. `replaces` is the id of a refused action
   * of which this one is the retry.
   */
  async #add(
    name: string,
    input: unknown,
    waitsForFiles: boolean,
    replaces: string | undefined
  ): Promise<string> {
    if (typeof name !== 'string' || name === '' || name.length > nameLengthMax)
      throw new StoreError('ERR_OPTIONS', `An action needs a name of 1..${nameLengthMax} letters.`)
    this.#newestActionMs = Math.max(
      Math.floor(this.#environment.wallMs()),
      this.#newestActionMs + 1
    )
    const id = this.#idFor(name, input, replaces)
    if (this.#sending.has(id)) return id
    // Encoding checks the size, and decoding below takes a copy that the caller cannot change.
    const bytes = anyJson.encode([{ id, order: this.#newestActionMs, name, input }])
    if (bytes.length > actionsBytesMax)
      throw new StoreError(
        'ERR_VALUE_TOO_LARGE',
        `An action may have ${actionsBytesMax} bytes. Store the large part, and send its key.`
      )
    const [action] = anyJson.decode(bytes) as [StoredAction]
    this.#sending.set(id, action)
    this.#isSaving.set(true)
    this.#publish({ ...this.#state, waiting: [...this.#state.waiting, action] })
    try {
      const kinds = this.#earlierWorkOf(name, waitsForFiles)
      const waitsFor = kinds.length > 0 && { waitsFor: kinds }
      const uploads = waitsForFiles && this.#inbox.earlierWork.pendingUploads()
      await this.#inbox.add({
        action: { ...action, ...waitsFor, ...(uploads && { uploads }) },
        replaces
      })
      return id
    } finally {
      this.#sending.delete(id)
      this.#updateSoon()
    }
  }

  #idFor(name: string, input: unknown, replaces: string | undefined): string {
    const plainId =
      replaces === undefined
        ? newId(this.#newestActionMs, this.#environment.randomBytes(8))
        : retryIdOf(replaces)
    // An action that removes something from a team gets a marker in its id, so that a server whose
    // disk is nearly full still stores it, since such an action frees space. An id is a time, a
    // dash and random digits. The marker replaces the dash and six of those digits, so the id keeps
    // its format.
    return isRemoval(name, input) ? plainId.replace(/-.{6}/, removalMark) : plainId
  }

  /**
   * Returns the kinds of the device's earlier work that must reach the server before a new action
   * does: the creations of teams, and unsent work such as files.
   */
  #earlierWorkOf(name: string, waitsForFiles: boolean): string[] {
    // The creation of a team is an action too, and it is left out while it is still being stored.
    // It would share one write of the inbox with the new action. The outbox would hold that write
    // back until the creation is answered, but no back end can answer before the write is sent.
    const stored = this.#state.waiting.filter(each => !this.#sending.has(each.id))
    return [
      ...(name === teamsActionName ? [] : foundingsAmong(stored)),
      ...this.#inbox.earlierWork.kindsWithWork().filter(kind => waitsForFiles || kind !== 'file')
    ]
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
    const seen = this.#seenWithInputs.get(id)
    if (seen === undefined || !this.#state.refused.some(action => action.id === id)) return
    this.#dismissed.add(id)
    this.#update()
    try {
      await this.#inbox.remove([seen])
    } finally {
      this.#dismissed.delete(id)
      this.#update()
    }
  }

  /**
   * Schedules one `#update` as a microtask, which serves all calls until it runs. A thousand sends
   * that share a write also end together, and need only one.
   */
  #updateSoon(): void {
    if (this.#isUpdateDue) return
    this.#isUpdateDue = true
    queueMicrotask(this.#update)
  }

  /**
   * Computes the shown state from the inbox and the answers, and starts the clean-ups that are due.
   */
  readonly #update = (): void => {
    this.#isUpdateDue = false
    const { value: stored = [], isKnown, error } = this.#inbox.live.snapshot()
    const ids = new Set(stored.map(({ id }) => id))
    const unstored = [...this.#sending.values()].filter(({ id }) => !ids.has(id))
    this.#answers.follow([...stored, ...unstored])
    const all = [...stored.flatMap(action => this.#withInput(action) ?? []), ...unstored]
    this.#seenWithInputs = new Map(all.map(action => [action.id, action]))
    const waiting = all.filter(({ id }) => this.#answers.shown(id) === undefined)
    const refused = all.flatMap(action => {
      const refusal = this.#answers.shown(action.id)?.refusal
      if (refusal === undefined || this.#dismissed.has(action.id)) return []
      return { ...action, ...refusal, ...(refusal.reason === lostReason && { isLost: true }) }
    })
    const blockingError = this.#blockingErrorOf(waiting[0]) ?? this.#errorIfNotOpen(waiting[0])
    this.#publish({
      waiting,
      refused,
      stuck: blockingError?.code === 'ERR_ACTION_STUCK' ? waiting[0] : undefined,
      error: unlessOffline(error ?? this.#answers.error) ?? blockingError
    })
    this.#isSaving.set(this.#sending.size > 0)
    this.#isKnown.set(isKnown || error !== undefined)
    this.#removeAccepted(stored)
    if (!this.#isUnblocking && stored.some(isBlocked)) void this.#unblock()
  }

  /**
   * Restores the input of a stub. This tab may have seen the action while it still had its input.
   * Otherwise the answer may have it: a back end puts the input of a refused action there, as
   * `moved`. Returns `undefined` if neither has it. The action is then on no screen, and only waits
   * to be removed.
   */
  #withInput(action: StoredAction): StoredAction | undefined {
    const { stub, ...rest } = action
    if (stub === undefined)
      // `lost` is set if a restore of the servers has lost the action's answer, and the device has
      // queued the action again. It holds the action's name, because 0.10.0 and earlier left `name`
      // empty in that case.
      return action.lost === undefined ? action : { ...action, name: action.lost }
    const seen = this.#seenWithInputs.get(action.id) ?? this.#answers.shown(action.id)?.moved
    return seen && { ...rest, input: seen.input }
  }

  async #unblock(): Promise<void> {
    const hasBlocked = (): boolean => this.#inbox.live.snapshot().value?.some(isBlocked) === true
    this.#isUnblocking = true
    while (hasBlocked() && !this.#signal.aborted) {
      // A failure can be ignored here. The shown state reports the inbox's errors already, and a
      // blocked action just waits for the next attempt.
      await this.#inbox.unblock().catch(() => undefined)
      if (hasBlocked()) await pause(this.#environment, retryMs, this.#signal)
    }
    this.#isUnblocking = false
  }

  /**
   * Returns an error if a back end has reported that the first waiting action keeps failing, or
   * that it does not know its name. Actions run in order, so only the first can hold up the others.
   */
  #blockingErrorOf(first: StoredAction | undefined): StoreError | undefined {
    if (first === undefined) return undefined
    const { id } = first
    const isUnknown = this.#answers.hasMarker(id, unknownMarkerId)
    if (!isUnknown && !this.#answers.hasMarker(id, stuckMarkerId)) return undefined
    const code = isUnknown ? 'ERR_NOT_FOUND' : 'ERR_ACTION_STUCK'
    const { error } = this.#state
    // The error that is shown already is reused, so that no view renders again.
    if (error?.details['id'] === id && error.code === code) return error
    const name = JSON.stringify(first.name)
    const message = isUnknown
      ? `A back end does not know the action ${name}. Unless a newer one starts, it is refused in ` +
        'a few minutes. Later actions wait until then.'
      : `The action ${name} keeps failing at the server. Later actions wait until it succeeds, or ` +
        'an operator abandons it.'
    return new StoreError(code, message, { details: { id } })
  }

  /**
   * Returns an error if the action waits for a component, such as files, that this page has not
   * opened. After a reload, an app may open its files only on the screen that adds them.
   */
  #errorIfNotOpen(first: StoredAction | undefined): StoreError | undefined {
    const kind = this.#inbox.earlierWork.notOpen(first?.waitsFor ?? [])
    if (first === undefined || kind === undefined || this.#inbox.isSent) return undefined
    const { id, name } = first
    const { error } = this.#state
    if (error?.details['id'] === id && error.code === 'ERR_USAGE') return error
    const message =
      `The action ${JSON.stringify(name)} waits for an earlier ${kind}, and this page has not ` +
      `opened its ${kind}s. Open them with the option peer.`
    return new StoreError('ERR_USAGE', message, { details: { id } })
  }

  /**
   * Publishes a state. Its unchanged lists keep their identity, so that no view renders in vain.
   */
  #publish(state: ActionsState): void {
    const old = this.#state
    const reuseIfEqual = <List extends readonly { id: string }[]>(was: List, is: List): List =>
      was.length === is.length && was.every(({ id }, at) => id === is[at]?.id) ? was : is
    const waiting = reuseIfEqual(old.waiting, state.waiting)
    const refused = reuseIfEqual(old.refused, state.refused)
    const stuck = state.stuck?.id === old.stuck?.id ? old.stuck : state.stuck
    const isSame = waiting === old.waiting && refused === old.refused && stuck === old.stuck
    if (isSame && state.error === old.error) return
    this.#live.set({ waiting, refused, ...(stuck && { stuck }), error: state.error })
  }

  /**
   * Decides whether to remove the accepted actions now, or later together with others. Each removal
   * uploads all that is left of the inbox, so with 500 queued actions, a removal after each answer
   * would be very costly. There are two reasons to wait:
   * - Fewer actions are accepted than are still waiting. Putting the removal off in this case
   *   cuts the total upload for those 500 actions to about a hundredth.
   * - The accepted actions are small, and the next answer is expected soon, because the next action
   *   waits for no earlier work and no error is shown.
   */
  #isWorthRemoving(accepted: readonly StoredAction[]): boolean {
    const { waiting, error } = this.#state
    if (accepted.length < waiting.length) return false
    const next = this.#seenWithInputs.get(waiting[0]?.id ?? '')
    const isNextOnItsWay = next !== undefined && next.waitsFor === undefined && error === undefined
    return !isNextOnItsWay || anyJson.encode(accepted).length > lingeringBytesMax
  }

  #removeAccepted(stored: readonly StoredAction[]): void {
    const accepted = stored.filter(({ id }) => {
      const answer = this.#answers.shown(id)
      return answer !== undefined && answer.refusal === undefined
    })
    if (this.#isRemoving || accepted.length === 0) return
    if (stored.length < actionsMax && !this.#isWorthRemoving(accepted)) return
    this.#isRemoving = true
    this.#inbox.remove(accepted).then(
      () => {
        this.#isRemoving = false
        if (this.#inbox.live.snapshot().value !== stored) this.#update()
      },
      // The removal has failed. Accepted actions do no harm in the inbox, and the next `#update`
      // tries again. But that may come at once: when a server whose disk is full refuses the write,
      // the device rolls it back, which changes the inbox and so runs `#update`. The pause after
      // `ERR_QUOTA` keeps that from becoming a busy loop.
      async (error: unknown) => {
        if (isStoreError(error) && error.code === 'ERR_QUOTA')
          await pause(this.#environment, retryMs, this.#signal)
        this.#isRemoving = false
      }
    )
  }
}

/**
 * Returns a store's error, unless it is `ERR_NOT_KNOWN_YET`. That one only says that the device has
 * never been online. Its inbox then has no actions but those that it shows already.
 */
function unlessOffline(error: unknown): StoreError | undefined {
  return isStoreError(error) && error.code !== 'ERR_NOT_KNOWN_YET' ? error : undefined
}

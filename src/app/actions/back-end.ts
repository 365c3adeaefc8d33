/**
 * The consumer of actions, the commands that devices queue for a back end (`README.md`). It keeps a
 * FIFO queue for each device that has work, and fills the queues from three kinds of change feed:
 *
 * - The *inboxes* have each device's actions. They are spread over several lists (`inboxScopes`).
 * - The list `begun` has *copies* of the actions in progress. A device can take an action out of
 *   its inbox at any time, and the copy lets the back ends finish one that is half done.
 * - The list `stuck` has the actions that keep failing, and the operator's orders to retry or
 *   abandon them.
 *
 * A *sender* is one user on one device. Several back ends form a *group*, and share the senders
 * among themselves (`back-end-group.ts`).
 *
 * Each queue works through its own actions (`sender-queue.ts`). The *collector* later cleans up the
 * inboxes and answers of finished actions (`garbage-collector.ts`).
 */
import type { Peer } from '../../store/api/peer.ts'
import type { RangeEntry } from '../../store/api/requests.ts'
import {
  begunList,
  inboxScopes,
  inboxList,
  partsOfSender,
  pauseKey,
  stuckList
} from '../keys/action-keys.ts'
import { pause } from '../../store/support/pause.ts'
import { addBeforeStopHook } from '../../store/extension/hooks.ts'
import { by, metric } from '../../store/support/prometheus-text.ts'
import { abortOnStop } from '../runtime/stopping.ts'
import type { Environment } from '../../store/support/environment.ts'
import { majorityOf } from '../agree/paxos.ts'
import type { Sender } from './attempt.ts'
import type { ActionDefinition } from './definition.ts'
import { followList } from './follow-list.ts'
import { inboxIn } from './inbox-value.ts'
import { BackEndGroup } from './back-end-group.ts'
import { SenderQueue, type QueueDependencies } from './sender-queue.ts'
import { StuckActions } from './stuck-actions.ts'
import { GarbageCollector } from './garbage-collector.ts'
import { FairSemaphore } from './fair-semaphore.ts'
import type { ActionFailure, ActionServer, RefusalCode } from './types.ts'

type Gauge = 'waiting' | 'failing' | 'stuck' | 'paused' | 'stalledMs' | 'current'

export class BackEnd implements ActionServer {
  readonly #dependencies: QueueDependencies
  /** Aborts when the back end has stopped altogether, which also ends the requests under way. */
  readonly #lifetime: AbortController
  /** Aborts when the back end is to begin nothing new. The actions under way may still finish. */
  readonly #stopping = new AbortController()
  readonly #collector: GarbageCollector
  readonly #queues = new Map<string, SenderQueue>()
  readonly #drains = new Set<Promise<void>>()
  readonly #feeds: readonly Promise<void>[]
  /** The lists whose feeds have caught up. */
  readonly #currentLists = new Set<string>()
  // The counters start at 0, because Prometheus sees no increase in the first sample of a series.
  readonly #answers: Record<'accepted' | RefusalCode, number> = {
    accepted: 0,
    rule: 0,
    input: 0,
    unknown: 0,
    failed: 0,
    conflict: 0,
    old: 0,
    abandoned: 0
  }
  readonly #errors: Record<ActionFailure['stage'], number> = { decide: 0, apply: 0, store: 0 }
  #isPaused = false
  #stopped: Promise<void> | undefined

  constructor(
    environment: Environment,
    peer: Peer,
    definitions: ReadonlyMap<string, ActionDefinition>,
    onError: (failure: ActionFailure) => unknown
  ) {
    this.#lifetime = abortOnStop(peer)
    const { signal } = this.#lifetime
    const basics = { peer, environment, signal }
    const wake = (): void => this.#queues.forEach(queue => queue.wake())
    this.#dependencies = {
      ...basics,
      stopping: this.#stopping.signal,
      definitions,
      group: new BackEndGroup(basics, wake),
      stuck: new StuckActions(basics),
      semaphore: new FairSemaphore(environment),
      isPaused: async () => {
        const { values } = await peer.get(pauseKey, { ...majorityOf(peer).read, signal })
        return (this.#isPaused = values.length > 0)
      },
      answered: (sender, id, written) => {
        this.#answers[written.answer.refusal?.code ?? 'accepted'] += 1
        this.#collector.onAnswer(sender, id, written)
      },
      failed: failure => {
        this.#errors[failure.stage] += 1
        // An `onError` that throws or rejects must not end the queue that reports the failure.
        void (async () => onError(failure))().catch(() => undefined)
      }
    }
    this.#collector = new GarbageCollector({
      ...this.#dependencies,
      isBusy: sender => (sender === undefined ? this.#queues.size > 0 : this.#queues.has(sender))
    })
    this.#stopping.signal.addEventListener('abort', wake)
    signal.addEventListener('abort', () => this.#stopping.abort())
    // If the app stops only its peer, the back end still shuts down gracefully.
    const removeStopHook = addBeforeStopHook(peer, ({ timeoutMs }) => {
      void this.stop()
      return pause(environment, timeoutMs, signal)
    })
    signal.addEventListener('abort', removeStopHook)
    this.#feeds = [
      ...inboxScopes.map(inboxScope =>
        this.#follow(inboxList(inboxScope), (item, entry, isLive) =>
          this.#onInbox(item, entry, isLive)
        )
      ),
      this.#follow(begunList, (item, entry) => this.#onCopy(item, entry)),
      this.#follow(stuckList, (item, entry) => {
        const update = this.#dependencies.stuck.applyChange(item, entry)
        if (update !== undefined) this.#queues.get(update.sender)?.onStuckChange(update.isOrder)
      })
    ]
  }

  metrics(): Readonly<Record<string, number>> {
    const named = (prefix: string, counts: Record<string, number>): Record<string, number> =>
      Object.fromEntries(Object.entries(counts).map(([name, count]) => [prefix + name, count]))
    return {
      ...named('actions.', this.#gauges()),
      ...named('actions.answers.', this.#answers),
      ...named('actions.errors.', this.#errors)
    }
  }

  metricsText(): string {
    const { waiting, failing, stuck, paused, stalledMs, current } = this.#gauges()
    return [
      metric('actions_waiting', 'gauge', 'Actions without a known answer.', waiting),
      metric('actions_failing', 'gauge', 'Devices whose next action has failed here.', failing),
      metric('actions_stuck', 'gauge', 'Actions that keep failing, at any back end.', stuck),
      metric('actions_paused', 'gauge', '1 while actions wait because of a pause.', paused),
      metric(
        'actions_stalled_seconds',
        'gauge',
        'The longest time for which a device has waited without getting any answer.',
        stalledMs / 1000
      ),
      metric('actions_current', 'gauge', '1 while this back end hears of all actions.', current),
      metric(
        'actions_answers_total',
        'counter',
        'Answers that this back end has written.',
        by('answer', Object.entries(this.#answers))
      ),
      metric(
        'actions_errors_total',
        'counter',
        'Failed attempts of this back end.',
        by('stage', Object.entries(this.#errors))
      )
    ].join('')
  }

  stop(): Promise<void> {
    return (this.#stopped ??= this.#stop())
  }

  /**
   * Announces the stop first, so that the other back ends take over this one's senders. The others
   * still wait for the actions that are running here. This back end leaves the group, by aborting
   * `#lifetime`, only when those actions have ended. So no other back end takes over an action that
   * is still running.
   */
  async #stop(): Promise<void> {
    this.#dependencies.group.announceStop()
    this.#stopping.abort()
    await Promise.all(this.#drains)
    await this.#collector.stop()
    this.#lifetime.abort()
    await Promise.all(this.#feeds)
  }

  #gauges(): Record<Gauge, number> {
    const nowMs = this.#dependencies.environment.monotonicMs()
    const current = Number(this.#currentLists.size === this.#feeds.length)
    const paused = Number(this.#isPaused && this.#queues.size > 0)
    const stuck = this.#dependencies.stuck.count
    const gauges = { waiting: 0, failing: 0, stuck, paused, stalledMs: 0, current }
    for (const queue of this.#queues.values()) {
      gauges.waiting += queue.waiting().length
      gauges.failing += Math.min(queue.failures, 1)
      gauges.stalledMs = Math.max(gauges.stalledMs, Math.round(nowMs - queue.stalledSinceMs))
    }
    return gauges
  }

  /**
   * Follows a list's change feed. `isLive` is false for the entries that the list had before this
   * back end caught up with it.
   */
  #follow(
    list: string,
    onEntry: (item: string, entry: RangeEntry, isLive: boolean) => void
  ): Promise<void> {
    return followList(this.#dependencies, list, ({ changes, reset, isCurrent }) => {
      if (reset && list === stuckList) this.#dependencies.stuck.reset()
      for (const entry of changes)
        onEntry(entry.itemText ?? '', entry, this.#currentLists.has(list))
      if (isCurrent) this.#currentLists.add(list)
      else this.#currentLists.delete(list)
    })
  }

  #onInbox(name: string, entry: RangeEntry, isLive: boolean): void {
    const sender = senderNamed(name)
    if (sender === undefined) return
    const inbox = inboxIn(entry, sender.peerId)
    this.#updateQueue(sender, queue => queue.setInbox(inbox, isLive))
    this.#collector.onInbox(sender, inbox)
  }

  #onCopy(item: string, entry: RangeEntry): void {
    // The item of a copy is `SENDER:ID`, where the sender's name has colons of its own.
    const sender = senderNamed(item.slice(0, item.lastIndexOf(':')))
    if (sender !== undefined) this.#updateQueue(sender, queue => queue.setCopy(item, entry))
  }

  /**
   * Changes a sender's queue. A queue exists only while it has work, so this may create one, and
   * then starts the loop that drains it.
   */
  #updateQueue(sender: Sender, change: (queue: SenderQueue) => void): void {
    const known = this.#queues.get(sender.name)
    if (known !== undefined) return change(known)
    const queue = new SenderQueue(
      this.#dependencies,
      sender,
      this.#collector.answeredOf(sender.name)
    )
    change(queue)
    if (queue.isIdle || this.#stopping.signal.aborted) return
    this.#queues.set(sender.name, queue)
    const drain = this.#drain(sender.name, queue)
    this.#drains.add(drain)
    void drain.then(() => this.#drains.delete(drain))
  }

  async #drain(sender: string, queue: SenderQueue): Promise<void> {
    // A feed may add work after `drain` has found the queue empty, and before this function goes
    // on. So the loop checks again before the queue is dropped.
    while (!queue.isIdle && !this.#stopping.signal.aborted) await queue.drain()
    this.#queues.delete(sender)
    this.#collector.onDrained(sender)
  }
}

function senderNamed(name: string): Sender | undefined {
  const parsed = partsOfSender(name)
  return parsed && { name, ...parsed }
}

/**
 * A back end: it follows the inboxes and the copies of begun actions, and has a queue for each
 * device that has work.
 *
 * The back ends meet in a room, and each takes its share of the devices at once. That only saves
 * work. Nothing depends on their seeing the same visitors.
 */
import { md5 } from '../../core/bytes/hash.ts'
import { toHex } from '../../core/bytes/bytes.ts'
import type { Peer } from '../../store/api/peer.ts'
import type { Presence } from '../../store/api/presence.ts'
import type { RangeEntry } from '../../store/api/requests.ts'
import {
  actionsName,
  begunList,
  inboxGroups,
  inboxList,
  partsOfSender
} from '../../support/action-keys.ts'
import { by, metric } from '../../support/prometheus-text.ts'
import { endingWith } from '../../support/stopping.ts'
import { pause, type Surroundings } from '../../support/surroundings.ts'
import { utf8 } from '../../support/text.ts'
import type { ActionDefinition } from './definition.ts'
import { SenderQueue, type QueueParts } from './sender-queue.ts'
import { Turns } from './turns.ts'
import type { ActionFailure, ActionServer, RefusalCode } from './types.ts'

const followAgainMs = 5000

export class BackEnd implements ActionServer {
  readonly #parts: QueueParts
  readonly #ending: AbortController
  readonly #room: Presence<undefined>
  readonly #queues = new Map<string, SenderQueue>()
  readonly #tasks = new Set<Promise<void>>()
  readonly #currentLists = new Set<string>()
  // They start at 0, because Prometheus sees no increase in the first sample of a series.
  readonly #answers: Record<'accepted' | RefusalCode, number> = {
    accepted: 0,
    rule: 0,
    input: 0,
    unknown: 0,
    failed: 0,
    conflict: 0,
    old: 0
  }
  readonly #errors: Record<ActionFailure['stage'], number> = { decide: 0, apply: 0, store: 0 }

  constructor(
    surroundings: Surroundings,
    peer: Peer,
    definitions: ReadonlyMap<string, ActionDefinition>,
    onError: (failure: ActionFailure) => unknown
  ) {
    this.#room = peer.presence(actionsName)
    this.#ending = endingWith(peer)
    const { signal } = this.#ending
    const turns = new Turns()
    this.#parts = {
      peer,
      surroundings,
      signal,
      definitions,
      isFirstFor: sender => this.#isFirstFor(sender),
      inTurn: (user, work) => turns.run(user, work),
      answered: ({ refusal }) => (this.#answers[refusal?.code ?? 'accepted'] += 1),
      failed: failure => {
        this.#errors[failure.stage] += 1
        // A reporter that throws must not end a queue.
        void (async () => onError(failure))().catch(() => undefined)
      }
    }
    this.#room.set({ name: 'back end' })
    signal.addEventListener(
      'abort',
      this.#room.subscribe(() => undefined)
    )
    for (const group of inboxGroups)
      this.#start(this.#follow(inboxList(group), (item, entry) => this.#tookInbox(item, entry)))
    this.#start(this.#follow(begunList, (item, entry) => this.#tookCopy(item, entry)))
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
    const { waiting, failing, stalledMs, current } = this.#gauges()
    return [
      metric('actions_waiting', 'gauge', 'Actions without a known answer.', waiting),
      metric('actions_failing', 'gauge', 'Devices whose next action has failed here.', failing),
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

  async stop(): Promise<void> {
    this.#ending.abort()
    await Promise.all(this.#tasks)
  }

  #gauges(): Record<'waiting' | 'failing' | 'stalledMs' | 'current', number> {
    const nowMs = this.#parts.surroundings.monotonicMs()
    const current = Number(this.#currentLists.size > inboxGroups.length)
    const gauges = { waiting: 0, failing: 0, stalledMs: 0, current }
    for (const queue of this.#queues.values()) {
      gauges.waiting += queue.waiting().length
      gauges.failing += Math.min(queue.failures, 1)
      gauges.stalledMs = Math.max(gauges.stalledMs, Math.round(nowMs - queue.stalledSinceMs))
    }
    return gauges
  }

  #start(task: Promise<void>): void {
    this.#tasks.add(task)
    void task.then(() => this.#tasks.delete(task))
  }

  async #follow(list: string, took: (item: string, entry: RangeEntry) => void): Promise<void> {
    const { peer, surroundings, signal } = this.#parts
    while (!signal.aborted) {
      try {
        for await (const { changes, isCurrent } of peer.changes(list, { signal })) {
          for (const entry of changes) took(entry.itemText ?? '', entry)
          if (isCurrent) this.#currentLists.add(list)
          else this.#currentLists.delete(list)
        }
      } catch (error) {
        if (peer.stopped().snapshot() === undefined)
          this.#parts.failed({ stage: 'store', action: undefined, error })
      }
      this.#currentLists.delete(list)
      await pause(surroundings, followAgainMs, signal)
    }
  }

  #tookInbox(sender: string, entry: RangeEntry): void {
    this.#change(sender, queue => queue.setInbox(entry))
  }

  #tookCopy(item: string, entry: RangeEntry): void {
    this.#change(item.slice(0, item.lastIndexOf(':')), queue => queue.setCopy(item, entry))
  }

  #change(name: string, change: (queue: SenderQueue) => void): void {
    const known = this.#queues.get(name)
    if (known !== undefined) return change(known)
    const sender = partsOfSender(name)
    if (sender === undefined) return
    const queue = new SenderQueue(this.#parts, { name, ...sender })
    change(queue)
    this.#queues.set(name, queue)
    this.#start(this.#drain(name, queue))
  }

  async #drain(sender: string, queue: SenderQueue): Promise<void> {
    // A page of the feed may come between the end of `drain` and this line.
    while (!queue.isIdle && !this.#parts.signal.aborted) await queue.drain()
    this.#queues.delete(sender)
  }

  /** Rendezvous hashing, so a back end that comes or goes moves only its own share. */
  #isFirstFor(sender: string): boolean {
    const scoreOf = (peerId: string): string => toHex(md5(utf8(`${peerId} ${sender}`)))
    const own = scoreOf(this.#parts.peer.peerId)
    return this.#room.snapshot().every(({ peerId }) => scoreOf(peerId) <= own)
  }
}

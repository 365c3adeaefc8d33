/** Times and errors of the requests that a peer serves, from their arrival to their reply. */
import { isStoreError, type ErrorCode } from '../../../dynamo/core/errors.ts'
import { timedRequestsMax } from '../../../dynamo/core/limits.ts'
import { RecentMap } from '../../../dynamo/core/containers/recent-map.ts'
import type { Clock } from '../../../dynamo/ports/clock.ts'
import type { Traffic } from '../../../dynamo/protocol/inspection/inspector.ts'
import type { Message, PutStatus } from '../../../dynamo/protocol/wire/messages.ts'
import { answersIn, statusesIn } from '../../../dynamo/protocol/wire/pages.ts'
import { PUT_ERRORS } from '../../sync/requests/results.ts'
import { by, metric, type Sample } from '../../support/prometheus-text.ts'

const boundsSeconds = [
  0.0005,
  0.001,
  0.0025,
  0.005,
  0.01,
  0.025,
  0.05,
  0.1,
  0.25,
  0.5,
  1,
  2.5,
  5,
  10,
  Infinity
]
/**
 * `get` and `put` are whole calls, including the wait for their quorums, and a delete counts as a
 * `put`. The `replica_` operations are this peer's part in a request that another peer coordinates.
 */
const operations = ['get', 'put', 'replica_read', 'replica_range', 'replica_write'] as const
type Operation = (typeof operations)[number]

const operationOf: Partial<Record<Message['type'], Operation>> = {
  'forward-put': 'put',
  fetch: 'replica_read',
  'fetch-range': 'replica_range',
  replicate: 'replica_write'
}

export class RequestTimes implements Traffic {
  readonly #clock: Clock
  /**
   * The requests without a reply yet, by message id. Each peer starts its ids at random, so they
   * rarely collide, and a collision costs only one measurement.
   */
  readonly #open = new RecentMap<number, { readonly operation: Operation; readonly atMs: number }>(
    timedRequestsMax
  )
  readonly #histograms = new Map(
    operations.map(operation => [operation, { sum: 0, counts: boundsSeconds.map(() => 0) }])
  )
  /**
   * The usual codes start at 0, because Prometheus sees no increase in the first sample of a
   * series.
   */
  readonly #errors = new Map<ErrorCode, number>(
    Object.values(PUT_ERRORS).map(([code]) => [code, 0])
  )

  constructor(clock: Clock) {
    this.#clock = clock
  }

  received(message: Message): void {
    const operation = operationOf[message.type]
    const isWatch = message.type === 'fetch' && message.waitMs > 0
    if (operation !== undefined && 'id' in message && !isWatch)
      this.#open.set(message.id, { operation, atMs: this.#clock.monotonicMs() })
  }

  sent(message: Message): void {
    // Replies are the messages with a `status`. `visitors` has one too, but answers no timed
    // request.
    if (!('status' in message) || message.type === 'visitors') return
    const request = this.#open.take(message.id)
    if (request === undefined) return
    // A reply of `not-owner` counts as no error. It is the normal reply of a fallback, and only
    // makes a writer ask the next peer. After `outdated`, the writer reads first.
    let statuses = [message.status] as readonly PutStatus[]
    if (message.type === 'replicated') statuses = statusesIn(message)
    if (message.type === 'put-result') statuses = answersIn(message).map(({ status }) => status)
    for (const status of statuses)
      this.#observe(
        request.operation,
        request.atMs,
        status === 'ok' || status === 'not-owner' || status === 'outdated'
          ? undefined
          : PUT_ERRORS[status][0]
      )
  }

  /** Measures a call that is made at this peer. */
  async timed<Result>(operation: 'get' | 'put', call: () => Promise<Result>): Promise<Result> {
    const atMs = this.#clock.monotonicMs()
    try {
      const result = await call()
      this.#observe(operation, atMs, undefined)
      return result
    } catch (error) {
      this.#observe(operation, atMs, isStoreError(error) ? error.code : 'ERR_INTERNAL')
      throw error
    }
  }

  text(): string {
    const samples = [...this.#histograms].flatMap(([operation, { sum, counts }]): Sample[] => {
      let total = 0
      const buckets = boundsSeconds.map((bound, at): Sample => [
        { operation, le: bound === Infinity ? '+Inf' : String(bound) },
        (total += counts[at] ?? 0),
        '_bucket'
      ])
      return [...buckets, [{ operation }, sum, '_sum'], [{ operation }, total, '_count']]
    })
    return (
      metric(
        'request_duration_seconds',
        'histogram',
        'Time from the arrival of a request to its reply.',
        samples
      ) +
      metric(
        'request_errors_total',
        'counter',
        'Requests that failed or were refused.',
        by('code', this.#errors)
      )
    )
  }

  #observe(operation: Operation, atMs: number, code: ErrorCode | undefined): void {
    if (code !== undefined) this.#errors.set(code, (this.#errors.get(code) ?? 0) + 1)
    const histogram = this.#histograms.get(operation)
    if (histogram === undefined) return
    const seconds = (this.#clock.monotonicMs() - atMs) / 1000
    const at = boundsSeconds.findIndex(bound => seconds <= bound)
    histogram.counts[at] = (histogram.counts[at] ?? 0) + 1
    histogram.sum += seconds
  }
}

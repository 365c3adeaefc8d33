/**
 * Web Push in a Node.js relay. For each mailbox, the relay stores a *record* that lists the
 * subscribed devices of the mailbox's group. That record is the object `push/ID` in the bucket that
 * also has the mailboxes, where `ID` is the mailbox's id.
 */
import type { Clock } from '../../../dynamo/ports/clock.ts'
import { pushActions, pushStatuses } from '../../../relay-formats/push.ts'
import type { Bucket } from '../../../store/support/bucket.ts'
import { countsBy, metric } from '../../../store/support/prometheus-text.ts'
import { textOf, utf8 } from '../../../store/support/text.ts'
import { pushResults } from '../../push/deliveries.ts'
import type { PushSettings } from '../../push/options.ts'
import { pushContext, PushServer, type PushDependencies } from '../../push/push-server.ts'

type Dependencies = Pick<PushDependencies, 'hasMailbox' | 'clock' | 'report'> & {
  readonly bucket: Bucket
  readonly settings: PushSettings
}

const prefix = 'push/'
/** A push is dropped if it would wait longer than this for its next attempt. */
const waitMsMax = 3_600_000
const sweepEveryMs = 86_400_000

export class BucketPush extends PushServer {
  readonly #bucket: Bucket
  readonly #hasMailbox: Dependencies['hasMailbox']
  readonly #clock: Clock
  #sweptAtMs = -Infinity

  constructor({ bucket, settings, ...dependencies }: Dependencies) {
    super({
      ...dependencies,
      context: pushContext(settings, dependencies.clock),
      waitMsMax,
      storage: {
        read: async id => textOf((await bucket.read(prefix + id)) ?? new Uint8Array()),
        write: (id, text) => bucket.replace(prefix + id, utf8(text))
      }
    })
    this.#bucket = bucket
    this.#hasMailbox = dependencies.hasMailbox
    this.#clock = dependencies.clock
  }

  /** Deletes the records of the mailboxes that have expired. It does so at most once a day. */
  async maintain(): Promise<void> {
    const nowMs = this.#clock.monotonicMs()
    if (nowMs - this.#sweptAtMs < sweepEveryMs) return
    for (const { name } of await this.#bucket.list(prefix)) {
      const id = name.slice(prefix.length)
      if (!/^[\da-f]{64}$/.test(id)) continue
      // No request can change this mailbox's record between the check and the delete.
      await this.exclusively(id, async () => {
        if (!(await this.#hasMailbox(id))) await this.#bucket.delete([name])
      })
    }
    this.#sweptAtMs = nowMs
  }

  /** Formats the metrics of push. No metric names a mailbox, an address or an endpoint. */
  metrics(): string {
    const reasons = Object.keys(pushStatuses).filter(reason => reason !== 'off')
    const requests = countsBy('action', pushActions, this.requests)
    const refusals = countsBy('reason', reasons, this.refusals)
    const results = countsBy('result', pushResults, this.deliveries.results)
    return [
      metric('relay_push_requests_total', 'counter', 'Accepted requests.', requests),
      metric('relay_push_refusals_total', 'counter', 'Refused requests.', refusals),
      metric(
        'relay_pushes_total',
        'counter',
        'Posts to push services, and dropped pushes.',
        results
      ),
      metric('relay_pushes_waiting', 'gauge', 'Pushes that are not sent yet.', this.deliveries.size)
    ].join('')
  }
}

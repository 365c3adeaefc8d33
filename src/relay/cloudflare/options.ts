/** The options of `workerRelay`. */
import { systemClock } from '../../adapters/system/system-clock.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { reasonOf } from '../../store/support/text.ts'
import type { Admit } from '../admission/admit-hook.ts'
import { fileLimitDefaults, type FileLimits } from '../albums/limits.ts'
import { filesOption, type RelayFileOptions } from '../albums/options.ts'
import { ByteQuota } from '../limits/byte-quota.ts'
import {
  hookOption,
  limitsOption,
  originsOption,
  pathOption,
  relayLimitDefaults,
  type RelayLimits
} from '../limits/policy.ts'
import { TokenBuckets } from '../limits/token-buckets.ts'
import { mailboxLimitDefaults, type MailboxLimits } from '../mailboxes/limits.ts'
import { pushSettings, type RelayPushOptions } from '../push/options.ts'
import { pushContext } from '../push/push-server.ts'
import { dayMs, type DailyLimits, type RelayContext } from './runtime/context.ts'

// The peers of one cluster find each other under a *topic*.
/**
 * The limits of `workerRelay`. The number of topics has no limit here, because each topic has its
 * own Durable Object, and no object can count them all.
 */
export type WorkerRelayLimits = Omit<RelayLimits, 'topicsMax' | 'addressTopicsMax'> &
  MailboxLimits &
  DailyLimits

/** The options of `workerRelay`. */
export interface WorkerRelayOptions {
  /**
   * Where the relay is. Any other path is answered with 404. `/health` below it says that the Worker
   * runs, and asks no Durable Object.
   * @default '/relay'
   */
  readonly path?: string | undefined
  /** The origins whose pages may use the relay. A program sends no origin, and is always served. @default all */
  readonly origins?: readonly string[] | undefined
  /**
   * The limits that differ from their defaults: those of peers, those of mailboxes, and the daily
   * ones. Some limits are described as *approximate*. Such a limit is counted in the memory of each
   * *isolate*, one of the instances in which Cloudflare runs the Worker. It stops a page that
   * loops. But the count restarts with its isolate, and a client who reaches several isolates gets
   * the limit from each.
   * @default none
   */
  readonly limits?: { readonly [Name in keyof WorkerRelayLimits]?: number | undefined } | undefined
  /**
   * Pass `true` or options to send the groups' notices as Web Push. It needs no further binding and
   * no secret. A push is dropped if its service asks for a wait of over 30 seconds, and a deploy
   * may lose the pushes that wait.
   * @default false
   */
  readonly push?: boolean | RelayPushOptions | undefined
  /**
   * Pass `true` or limits to keep the groups' encrypted files too. That needs the binding
   * `RELAY_ALBUMS`, and no R2. The default quotas take what the mailboxes leave of the free plan's
   * 5 GB, which is about 650 photos of 400 kB for a group. An album is checked weekly, so expired
   * files are deleted up to two weeks later than on Node.js.
   * @default false
   */
  readonly files?: RelayFileOptions | undefined
  /** Is asked for each request to a mailbox, which is served only if it returns `true`. @default all are served */
  readonly admit?: ((request: Parameters<Admit>[0]) => boolean | PromiseLike<boolean>) | undefined
  /**
   * True serves `/metrics` below `path`, to anybody. It has only `dynamesh_relay_mailboxes` and
   * `dynamesh_relay_mailbox_stored_bytes`, and with `files` also `dynamesh_relay_albums` and
   * `dynamesh_relay_file_stored_bytes`.
   * @default false
   */
  readonly metrics?: boolean | undefined
  /**
   * Gets the failures of the objects, of `admit` and of push services, at most one in a minute from
   * each isolate. It also hears of a reached quota of files. A Worker has no warnings about its
   * setup.
   * @default `console.error`
   */
  readonly onError?: ((error: Error) => void) | undefined
}

const { topicsMax, addressTopicsMax, ...peerLimitDefaults } = relayLimitDefaults
const limitDefaults: WorkerRelayLimits = {
  ...peerLimitDefaults,
  ...mailboxLimitDefaults,
  // A write that frees space may exceed this quota by an eighth. Even with that, and with SQLite's
  // own pages, the mailboxes stay below the free plan's 5 GB.
  storedBytesMax: 3 * 2 ** 30,
  addressDailyRequestsMax: 30_000,
  mailboxDailyAppendsMax: 10_000
}
/** The default quotas of files fit into what the mailboxes leave of the free plan's 5 GB. */
const fileDefaults: FileLimits = {
  ...fileLimitDefaults,
  albumBytesMax: 256 * 2 ** 20,
  addressStoredBytesMax: 512 * 2 ** 20,
  storedBytesMax: 2 ** 30
}
const optionNames = ['path', 'origins', 'limits', 'files', 'push', 'admit', 'metrics', 'onError']
const reportEveryMs = 60_000

/** Validates the options, and creates the isolate's rate limiters. Throws `ERR_OPTIONS`. */
export function contextOf(options: WorkerRelayOptions): RelayContext {
  const reader = new OptionReader('workerRelay', options, optionNames)
  const settings = {
    path: pathOption(reader),
    origins: reader.get('origins') === undefined ? undefined : originsOption(reader),
    admit: hookOption(reader, 'admit'),
    metrics: reader.boolean('metrics', false)
  }
  // oxlint-disable-next-line no-console -- The console is the log of a Worker.
  const onError = hookOption(reader, 'onError') ?? console.error
  reader.finish()
  const given = limitsOption('the limits of workerRelay', reader.get('limits'), limitDefaults)
  const limits = { ...given, topicsMax, addressTopicsMax }
  const clock = systemClock()
  const push = pushSettings(reader.get('push'))
  const reports = new TokenBuckets(1, reportEveryMs, clock)
  return {
    ...settings,
    limits,
    files: filesOption(reader.get('files'), fileDefaults),
    clock,
    push: push && pushContext(push, clock),
    quota: new ByteQuota(limits, clock),
    fileQuota: new ByteQuota(limits, clock),
    requests: new TokenBuckets(limits.addressDailyRequestsMax, dayMs, clock),
    report: failure => {
      if (!reports.tryTake('', 1)) return
      // A failure of the app's own handler has nowhere to go.
      Promise.resolve(failure instanceof Error ? failure : new Error(reasonOf(failure)))
        .then(onError)
        .catch(() => undefined)
    }
  }
}

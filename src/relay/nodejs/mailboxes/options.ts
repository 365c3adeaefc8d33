/** The option `mailboxes` of `startRelay`. */
/// <reference types="node" preserve="true" />
import type { IncomingHttpHeaders } from 'node:http'
import process from 'node:process'
import type { S3Credentials } from '../../../adapters/buckets/s3-keys.ts'
import { OptionReader } from '../../../store/support/option-reader.ts'
import type { Admit } from '../../admission/admit-hook.ts'
import { fileLimitDefaults, type FileLimits } from '../../albums/limits.ts'
import { filesOption, type RelayFileOptions } from '../../albums/options.ts'
import { hookOption, limitsOption } from '../../limits/policy.ts'
import { mailboxLimitDefaults, type MailboxLimits } from '../../mailboxes/limits.ts'
import { pushSettings, type PushSettings, type RelayPushOptions } from '../../push/options.ts'

export { fileLimitDefaults, mailboxLimitDefaults }
export type { FileLimits, MailboxLimits, RelayFileOptions }

/** Where a relay keeps mailboxes, and for whom. */
export interface RelayMailboxOptions {
  /**
   * A place that holds nothing else: the path of a folder, `s3://BUCKET/FOLDER`, or the URL of a
   * bucket or of a folder in it. A bucket needs consistent listings, and should honour
   * `If-None-Match`. The relay tests that header at its start. If the bucket ignores it, the relay
   * warns, and each append takes an extra GET.
   */
  readonly storage: string
  /** The region of the bucket. @default the variable `AWS_REGION`, or `'us-east-1'` */
  readonly region?: string | undefined
  /**
   * The key for the bucket, or a function that gives the current one.
   * @default the variables `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY` and `AWS_SESSION_TOKEN`
   */
  readonly credentials?:
    | S3Credentials
    | (() => S3Credentials | PromiseLike<S3Credentials>)
    | undefined
  /** The limits that differ from their defaults. @default none */
  readonly limits?: { readonly [Name in keyof MailboxLimits]?: number | undefined } | undefined
  /**
   * With true, or an object of options, the relay sends the groups' notices as Web Push. Origins,
   * limits of traffic and `admit` apply as for an append. With false, stored subscriptions stay as
   * they are.
   * @default false
   */
  readonly push?: boolean | RelayPushOptions | undefined
  /**
   * With true, or an object of limits, the relay also keeps the groups' encrypted files. Origins
   * and `admit` apply, with the action `read` or `append`. The limits of traffic apply too, but
   * files are counted apart from edits, so that their transfers cannot starve the edits. With
   * false, stored files stay as they are.
   * @default false
   */
  readonly files?: RelayFileOptions | undefined
  /**
   * Is asked for each request, which is served only if it returns `true`. It is asked before the
   * body is read. On a mailbox's WebSocket it gets the headers of the upgrade, and is also asked
   * with `read` before the relay tells the page that the mailbox has changed. An idle page lists
   * its mailbox once an hour, so it may notice a refusal only then.
   * @default all are served
   */
  readonly admit?: ((request: MailboxRequest) => boolean | PromiseLike<boolean>) | undefined
  /**
   * Gets the failures of the storage, of `admit` and of push services, at most one in a minute.
   * @default a warning of the process
   */
  readonly onError?: ((error: Error) => void) | undefined
}

/** What `admit` decides on. */
export interface MailboxRequest {
  /** The mailbox's id: 64 hexadecimal digits. */
  readonly mailbox: string
  /** `create` is an append to a mailbox that the relay does not have. */
  readonly action: 'read' | 'append' | 'create'
  /** The IPv4 address or the IPv6 /64 that the request counts for. */
  readonly address: string
  /** A page of the relay's own origin sends its cookies. */
  readonly headers: IncomingHttpHeaders
}

export interface MailboxSettings {
  readonly storage: string
  /** These options are validated when the bucket is opened. */
  readonly s3Options: { readonly region: unknown; readonly credentials: unknown }
  readonly limits: MailboxLimits
  readonly push: PushSettings | undefined
  /** The limits of files, or `undefined` if files are off. */
  readonly files: FileLimits | undefined
  readonly admit: Admit | undefined
  readonly onError: (error: Error) => unknown
}

const optionNames = [
  'storage',
  'region',
  'credentials',
  'limits',
  'files',
  'push',
  'admit',
  'onError'
]
const pathBytesMax = 4096

/** Validates the option, and fills in its defaults. Throws `ERR_OPTIONS`. */
export function mailboxSettings(given: unknown): MailboxSettings {
  const options = typeof given === 'string' ? { storage: given } : given
  const reader = new OptionReader('the mailboxes of startRelay', options, optionNames)
  const storage = reader.text('storage', '', pathBytesMax)
  // A peer's options take 'memory' and true. A user who tries those here gets an error, and not a
  // folder that is named `memory` or `true`.
  if (reader.get('storage') === undefined || ['memory', 'true', 'false'].includes(storage))
    reader.problem('ERR_OPTIONS', 'storage must name a folder, such as ./mailboxes, or a bucket')
  const admit = hookOption(reader, 'admit')
  const onError =
    hookOption(reader, 'onError') ?? ((error: Error): void => process.emitWarning(error))
  reader.finish()
  const limits = limitsOption('the limits of mailboxes', reader.get('limits'), mailboxLimitDefaults)
  const files = filesOption(reader.get('files'), fileLimitDefaults)
  const s3Options = { region: reader.get('region'), credentials: reader.get('credentials') }
  return {
    storage,
    s3Options,
    limits,
    files,
    push: pushSettings(reader.get('push')),
    admit,
    onError
  }
}

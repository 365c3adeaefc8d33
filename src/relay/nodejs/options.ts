/** The options of `startRelay`, their defaults and their checks. */
/// <reference types="node" preserve="true" />
import type { Server } from 'node:http'
import { addressBytesMax } from '../../dynamo/core/limits.ts'
import { OptionReader } from '../../store/support/option-reader.ts'
import { proxiesOption } from '../../store/support/proxies-option.ts'
import {
  limitsOption,
  originsOption,
  hookOption,
  pathOption,
  relayLimitDefaults,
  type RelayLimits,
  type RelayPolicy
} from '../limits/policy.ts'
import { mailboxSettings } from './mailboxes/options.ts'
import type { MailboxSettings, RelayMailboxOptions } from './mailboxes/options.ts'

export { relayLimitDefaults, type RelayLimits }

/** The options of `startRelay`. */
export interface RelayOptions {
  /** The port for WebSockets, `/health` and `/metrics`. 0 takes a free one. @default 4310 */
  readonly port?: number | undefined
  /** The address to listen on. @default '127.0.0.1' */
  readonly host?: string | undefined
  /**
   * An HTTP server of your own that is listening, in place of `port` and `host`. The relay handles
   * only the WebSockets at `path`. With `mailboxes`, it also handles the mailboxes' HTTP routes
   * below `path`, including `/health`. Your middleware does not see those requests. Serve
   * `relay.metrics()` yourself. Pass what `app.listen()` of Express returns, or `app.server` of
   * Fastify. The server's `requestTimeout` still limits uploads. In the five minutes that Node.js
   * allows by default, a slow link of 64 kbit/s can send 2.4 MB.
   * @default none
   */
  readonly server?: Server | undefined
  /** Where on `server` the relay is. @default '/relay' */
  readonly path?: string | undefined
  /**
   * The origins whose pages may use the relay, such as `https://lists.example`. A program sends no
   * origin, and is always served.
   * @default all
   */
  readonly origins?: readonly string[] | undefined
  /**
   * Addresses and networks of the proxies whose `X-Forwarded-For` is trusted.
   * @default this machine
   */
  readonly proxies?: readonly string[] | undefined
  /** The limits that differ from their defaults. @default none */
  readonly limits?: { readonly [Name in keyof RelayLimits]?: number | undefined } | undefined
  /**
   * Keeps an encrypted mailbox for each group that asks for one. A text is short for `{ storage }`.
   * Run Node.js with `--max-semi-space-size=8` then, as `dynamesh relay` does, or the process takes
   * about 50 MB more.
   * @default none: the relay stores nothing
   */
  readonly mailboxes?: string | RelayMailboxOptions | undefined
  /**
   * True serves `/metrics` to anybody, and false to nobody. `relay.metrics()` always has them.
   * @default only to this machine, and not through a proxy
   */
  readonly metrics?: boolean | undefined
  /**
   * Is told, once for each cause, when requests show a wrong setup: an untrusted proxy, dropped
   * WebSockets, a limit that refuses peers or uploads, or a bucket that ignores
   * `If-None-Match`.
   * @default `process.emitWarning`
   */
  readonly onWarning?: ((message: string) => void) | undefined
}

export interface RelaySettings extends RelayPolicy {
  readonly port: number
  readonly host: string
  readonly server: Server | undefined
  /** The path on the app's server, without a slash at its end. */
  readonly path: string
  readonly proxies: readonly string[]
  readonly mailboxes: MailboxSettings | undefined
  readonly metrics: boolean | 'local'
  readonly onWarning: (message: string) => void
}

export const relayPortDefault = 4310

const optionNames = [
  'port',
  'host',
  'server',
  'path',
  'origins',
  'proxies',
  'limits',
  'mailboxes',
  'metrics',
  'onWarning'
]

/** Validates the options, and fills in their defaults. Throws `ERR_OPTIONS`. */
export function relaySettings(options: RelayOptions): RelaySettings {
  const reader = new OptionReader('startRelay', options, optionNames)
  const isGiven = (name: string): boolean => reader.get(name) !== undefined
  const settings = {
    port: reader.integer('port', relayPortDefault, 0, 65_535),
    host: reader.text('host', '127.0.0.1', addressBytesMax),
    server: reader.parts<Server>('server', ['on', 'off', 'address']),
    path: pathOption(reader),
    origins: isGiven('origins') ? originsOption(reader) : undefined,
    proxies: isGiven('proxies') ? proxiesOption(reader) : ['127.0.0.1', '::1'],
    metrics: isGiven('metrics') ? reader.boolean('metrics', false) : ('local' as const),
    onWarning:
      hookOption(reader, 'onWarning') ?? ((message: string): void => process.emitWarning(message))
  }
  const mixesBothForms = isGiven('server') ? isGiven('port') || isGiven('host') : isGiven('path')
  if (mixesBothForms) reader.problem('ERR_OPTIONS', 'give either port and host, or server and path')
  if (settings.server?.address() === null)
    reader.problem('ERR_OPTIONS', 'server is not listening yet: wait for its event "listening"')
  reader.finish()
  return {
    ...settings,
    limits: limitsOption('the limits of startRelay', reader.get('limits'), relayLimitDefaults),
    mailboxes: isGiven('mailboxes') ? mailboxSettings(reader.get('mailboxes')) : undefined
  }
}

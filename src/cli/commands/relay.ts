/**
 * `dynamesh relay`: runs a *relay*, the server at which the browsers of a group meet, until it is
 * interrupted. A relay can also keep each group's encrypted edits (its *mailbox*) and files (its
 * *album*). `src/relay/README.md` is its map.
 */
import { once } from 'node:events'
import { mustKeepMailboxes } from '../../adapters/buckets/volume.ts'
import {
  fileLimitDefaults,
  mailboxLimitDefaults,
  type FileLimits,
  type MailboxLimits,
  type RelayFileOptions,
  type RelayMailboxOptions
} from '../../relay/nodejs/mailboxes/options.ts'
import {
  relayLimitDefaults,
  relayPortDefault,
  type RelayLimits,
  type RelayOptions
} from '../../relay/nodejs/options.ts'
import {
  pushLimitDefaults,
  type PushLimits,
  type RelayPushOptions
} from '../../relay/push/options.ts'
import { printableJson } from '../../store/support/escape.ts'
import { usageError } from '../shell/invocation/arguments.ts'
import type { Command, Flag, Invocation } from '../shell/invocation/command.ts'
import { commonFlags } from '../shell/invocation/shared-flags.ts'
import { exitCode } from '../shell/outcome/exit-code.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'
import type { MetricsPort } from '../start/metrics-port.ts'
import { checkMetricsPort, metricsHost } from '../start/metrics-flags.ts'

const limitHelp: Readonly<Record<keyof RelayLimits, string>> = {
  connectionsMax: 'Connected peers in all.',
  addressConnectionsMax: 'Connected peers of one address.',
  topicsMax: 'Topics in all. A cluster has one for each of its secrets.',
  addressTopicsMax: 'Topics of one address.',
  topicPeersMax: 'Connected peers of one topic.',
  hourlyBytesMax: 'Bytes an hour in all.',
  addressHourlyBytesMax: 'Bytes an hour from one address.'
}
const mailboxLimitHelp: Readonly<Record<keyof MailboxLimits, string>> = {
  mailboxBytesMax: 'Bytes in one mailbox.',
  storedBytesMax: 'Bytes in all mailboxes.',
  addressStoredBytesMax: 'Bytes in the mailboxes of one address.',
  mailboxesMax: 'Mailboxes in all.',
  addressMailboxesMax: 'Mailboxes of one address.',
  idleDaysMax: 'Days after which an unused mailbox is deleted, even if space is not short.'
}
const pushLimitHelp: Readonly<Record<keyof PushLimits, string>> = {
  mailboxSubscriptionsMax: 'Subscribed devices of one mailbox.',
  mailboxHourlyPushesMax: 'Pushes an hour for one mailbox.',
  addressHourlyPushesMax: 'Pushes an hour for one address.'
}
const fileLimitHelp: Readonly<Record<keyof FileLimits, string>> = {
  fileBytesMax: 'Bytes in one file.',
  albumBytesMax: 'Bytes in the files of one group.',
  addressStoredBytesMax: 'Bytes in the files of one address.',
  storedBytesMax: 'Bytes in all files.',
  graceDays: 'Days for which a deleted file is kept.'
}
/**
 * The flags for files have a prefix, because two of their limits have the same names as limits of
 * mailboxes.
 */
const filesPrefix = 'files-'

const mailboxFolderDefault = 'mailboxes'

const flagName = (limit: string): string => limit.replace(/[A-Z]/g, '-$&').toLowerCase()

function limitFlags<Name extends string>(
  helps: Readonly<Record<Name, string>>,
  defaults: Readonly<Record<Name, number>>,
  prefix = ''
): Record<string, Flag> {
  const flagOf = (limit: Name): Flag => {
    const help = `${helps[limit]} Default: ${defaults[limit] === Infinity ? 'no limit' : defaults[limit]}.`
    return { kind: 'integer', value: 'N', min: 1, max: Number.MAX_SAFE_INTEGER, help }
  }
  const limits = Object.keys(helps) as Name[]
  return Object.fromEntries(limits.map(limit => [flagName(prefix + limit), flagOf(limit)]))
}

function givenLimits(
  invocation: Invocation,
  helps: object,
  prefix = ''
): Record<string, number | undefined> {
  const given = Object.keys(helps).filter(limit => invocation.has(flagName(prefix + limit)))
  return Object.fromEntries(
    given.map(limit => [limit, invocation.number(flagName(prefix + limit))])
  )
}

function pushOf(invocation: Invocation): RelayPushOptions | undefined {
  if (invocation.switch('push'))
    return {
      services: invocation.has('push-service') ? invocation.list('push-service') : undefined,
      contact: invocation.text('push-contact'),
      limits: givenLimits(invocation, pushLimitHelp)
    }
  const flags = ['push-service', 'push-contact', ...Object.keys(pushLimitHelp).map(flagName)]
  const given = flags.find(flag => invocation.has(flag))
  if (given === undefined) return undefined
  throw usageError(`--${given} needs --push.`)
}

function filesOf(invocation: Invocation): RelayFileOptions | undefined {
  const limits = givenLimits(invocation, fileLimitHelp, filesPrefix)
  if (invocation.switch('files')) return { limits }
  const [limit] = Object.keys(limits)
  if (limit === undefined) return undefined
  throw usageError(`--${flagName(filesPrefix + limit)} needs --files.`)
}

function mailboxesOf(invocation: Invocation, terminal: Terminal): RelayMailboxOptions | undefined {
  const limits = givenLimits(invocation, mailboxLimitHelp)
  const push = pushOf(invocation)
  const files = filesOf(invocation)
  if (!invocation.switch('no-mailboxes'))
    return {
      storage: invocation.text('mailboxes') ?? mailboxFolderDefault,
      limits,
      files,
      push,
      onError: ({ message }) => terminal.note(`warning: ${message}`)
    }
  const flags = ['mailboxes', 'files', 'push', ...Object.keys(limits).map(flagName)]
  const given = flags.find(flag => invocation.has(flag))
  if (given === undefined) return undefined
  throw usageError(`--${given} needs mailboxes, so leave out --no-mailboxes.`)
}

/**
 * Where the relay listens. A hosting service such as Render sets `PORT` to the port that its proxy
 * connects to, from another machine. So a relay that takes that port listens on all addresses. One
 * with `--port` stays on loopback, since its `PORT` may be meant for another program.
 */
function addressOf(
  invocation: Invocation,
  { environment }: Terminal
): Pick<RelayOptions, 'port' | 'host'> {
  const host = invocation.text('host')
  const variable = environment['PORT']
  if (!variable || invocation.has('port')) return { port: invocation.number('port'), host }
  if (!/^\d+$/.test(variable) || Number(variable) > 65_535)
    throw usageError(
      'The variable PORT is not a number from 0 to 65535. Correct it, or add --port.'
    )
  return { port: Number(variable), host: host ?? '0.0.0.0' }
}

/** Says what `PORT` has done to the address, unless `--host` names one. */
function hostingNote(invocation: Invocation, { environment }: Terminal): string | undefined {
  if (!environment['PORT'] || invocation.has('host')) return undefined
  return invocation.has('port')
    ? "warning: The variable PORT is set, but with --port the relay listens only on loopback. If a host's proxy must reach it, add --host 0.0.0.0."
    : 'The variable PORT is set, so the relay listens on all addresses of this machine.'
}

async function serveMetrics(
  invocation: Invocation,
  metrics: () => string
): Promise<MetricsPort | undefined> {
  const port = invocation.number('metrics-port')
  if (port === undefined) return undefined
  const { openMetricsPort, prometheusType } = await import('../start/metrics-port.ts')
  return openMetricsPort(metricsHost(invocation), port, async path =>
    path === '/metrics' ? [200, metrics(), prometheusType] : [404, 'There is only /metrics.\n']
  )
}

export const relayCommand: Command = {
  name: 'relay',
  summary: 'Run a relay, at which browsers find each other.',
  description: [
    'Introduces the peers of a cluster to each other, and forwards their encrypted traffic where WebRTC fails. One relay serves any number of clusters. It has no secret.',
    'An edit waits here, encrypted, in a mailbox, for members who are offline. A bucket takes its key from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, and its place from AWS_REGION or AWS_ENDPOINT_URL.',
    'One port has the WebSockets and /health, and for this machine /metrics. For https pages, put a proxy with a certificate in front of it, and give the URL of that proxy to the peers in their option relays.'
  ],
  arguments: [],
  flags: {
    port: {
      kind: 'integer',
      value: 'PORT',
      min: 0,
      max: 65_535,
      help: `The port to listen on; 0 takes a free one. Default: the variable PORT, or ${relayPortDefault}.`
    },
    host: {
      kind: 'text',
      value: 'HOST',
      help: 'The address to listen on. Default: 127.0.0.1, or 0.0.0.0 if the port is that of the variable PORT.'
    },
    origin: {
      kind: 'list',
      value: 'ORIGIN',
      help: 'An origin whose pages may use the relay; may be repeated. Default: all.'
    },
    proxy: {
      kind: 'list',
      value: 'NETWORK',
      help: 'Address or network of a proxy whose X-Forwarded-For is trusted; may be repeated. Default: this machine.'
    },
    'metrics-port': {
      kind: 'integer',
      value: 'PORT',
      min: 0,
      max: 65_535,
      help: 'Serve /metrics on this port, and not on that of the relay; 0 takes a free one. Default: none.'
    },
    'metrics-host': {
      kind: 'text',
      value: 'IP',
      help: 'Address of that port, which has no login. Default: 127.0.0.1, whatever --host is.'
    },
    ...limitFlags(limitHelp, relayLimitDefaults),
    mailboxes: {
      kind: 'text',
      value: 'PLACE',
      help: `Keep mailboxes in this folder, or in s3://BUCKET/FOLDER. Default: ${mailboxFolderDefault}.`
    },
    'no-mailboxes': {
      kind: 'switch',
      help: 'Store nothing, so that edits travel only between members who are online together.'
    },
    ...limitFlags(mailboxLimitHelp, mailboxLimitDefaults),
    files: { kind: 'switch', help: "Keep the groups' files, encrypted." },
    ...limitFlags(fileLimitHelp, fileLimitDefaults, filesPrefix),
    push: { kind: 'switch', help: "Send the groups' notices as Web Push." },
    'push-service': {
      kind: 'list',
      value: 'HOST',
      help: 'The only push services to post to, like *.push.example; may be repeated. Default: those of Google, Mozilla, Apple and Microsoft.'
    },
    'push-contact': {
      kind: 'text',
      value: 'URL',
      help: 'A mailto: or https: URL at which a push service can reach you. Default: the site of the page.'
    },
    ...limitFlags(pushLimitHelp, pushLimitDefaults),
    ...commonFlags
  },
  examples: [
    ['dynamesh relay', 'for this machine, or behind a proxy on it'],
    ['dynamesh relay --origin https://lists.example', 'only for the pages of one site'],
    ['dynamesh relay --mailboxes s3://lists/relay', 'edits wait in a bucket'],
    ['dynamesh relay --files', 'photos wait at the relay too'],
    ['dynamesh relay --push', 'closed apps hear of news too']
  ],
  run: async (invocation, terminal) => {
    await checkMetricsPort(invocation)
    const mailboxes = mailboxesOf(invocation, terminal)
    // `startRelay` checks this too, but its error names options, and no flags.
    if (mailboxes !== undefined)
      await mustKeepMailboxes(
        mailboxes.storage,
        terminal.environment,
        'pass --mailboxes s3://BUCKET or --no-mailboxes'
      )
    const { startRelay } = await import('../../entry/relay.ts')
    const relay = await startRelay({
      ...addressOf(invocation, terminal),
      origins: invocation.has('origin') ? invocation.list('origin') : undefined,
      proxies: invocation.has('proxy') ? invocation.list('proxy') : undefined,
      limits: givenLimits(invocation, limitHelp),
      mailboxes,
      // With `--metrics-port`, `/metrics` is taken off the relay's own port.
      metrics: invocation.has('metrics-port') ? false : undefined,
      onWarning: message => terminal.note(`warning: ${message}`)
    })
    let metricsPort: MetricsPort | undefined
    try {
      metricsPort = await serveMetrics(invocation, relay.metrics)
      const note = hostingNote(invocation, terminal)
      if (note !== undefined) terminal.note(note)
      const { url } = relay
      await terminal.print(
        invocation.switch('json')
          ? printableJson({ event: 'ready', url })
          : `The relay listens at ${url}`
      )
      if (metricsPort !== undefined)
        await terminal.print(
          invocation.switch('json')
            ? printableJson({ event: 'metrics', url: metricsPort.url })
            : `Its metrics are at ${metricsPort.url}`
        )
      if (!terminal.interrupted.aborted) await once(terminal.interrupted, 'abort')
      return exitCode.ok
    } finally {
      metricsPort?.close()
      await relay.stop()
    }
  }
}

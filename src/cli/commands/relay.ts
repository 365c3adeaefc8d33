/** `dynamesh relay`: runs a relay until it is interrupted. */
import { once } from 'node:events'
import {
  relayLimitDefaults,
  relayPortDefault,
  type RelayLimits
} from '../../platforms/nodejs/relay/options.ts'
import { printableJson } from '../../store/support/escape.ts'
import type { Command, Flag } from '../shell/invocation/command.ts'
import { commonFlags } from '../shell/invocation/shared-flags.ts'
import { exitCode } from '../shell/outcome/exit-code.ts'

const limitHelp: Readonly<Record<keyof RelayLimits, string>> = {
  connectionsMax: 'Connected peers in all.',
  addressConnectionsMax: 'Connected peers of one address.',
  topicsMax: 'Topics in all. A cluster has one for each of its secrets.',
  addressTopicsMax: 'Topics of one address.',
  topicPeersMax: 'Connected peers of one topic.',
  hourlyBytesMax: 'Bytes an hour in all.',
  addressHourlyBytesMax: 'Bytes an hour from one address.'
}
const limitNames = Object.keys(limitHelp) as readonly (keyof RelayLimits)[]

const flagName = (limit: string): string => limit.replace(/[A-Z]/g, '-$&').toLowerCase()

function limitFlag(limit: keyof RelayLimits): Flag {
  const help = `${limitHelp[limit]} Default: ${relayLimitDefaults[limit]}.`
  return { kind: 'integer', value: 'N', min: 1, max: Number.MAX_SAFE_INTEGER, help }
}

export const relayCommand: Command = {
  name: 'relay',
  summary: 'Run a relay, at which browsers find each other.',
  description: [
    'Introduces the peers of a cluster to each other, and forwards their encrypted traffic where WebRTC fails. One relay serves any number of clusters. It has no secret, and stores nothing.',
    'One port has the WebSockets, /health and /metrics. For https pages, put a proxy with a certificate in front of it, and give the URL of that proxy to the peers in their option relays.'
  ],
  arguments: [],
  flags: {
    port: {
      kind: 'integer',
      value: 'PORT',
      min: 0,
      max: 65_535,
      help: `The port to listen on; 0 takes a free one. Default: ${relayPortDefault}.`
    },
    host: { kind: 'text', value: 'HOST', help: 'The address to listen on. Default: 127.0.0.1.' },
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
    ...Object.fromEntries(limitNames.map(limit => [flagName(limit), limitFlag(limit)])),
    ...commonFlags
  },
  examples: [
    ['dynamesh relay', 'for this machine, or behind a proxy on it'],
    ['dynamesh relay --origin https://lists.example', 'only for the pages of one site']
  ],
  run: async (invocation, terminal) => {
    const { startRelay } = await import('../../entry/relay.ts')
    const relay = await startRelay({
      port: invocation.number('port'),
      host: invocation.text('host'),
      origins: invocation.has('origin') ? invocation.list('origin') : undefined,
      proxies: invocation.has('proxy') ? invocation.list('proxy') : undefined,
      limits: Object.fromEntries(
        limitNames.map(limit => [limit, invocation.number(flagName(limit))])
      )
    })
    try {
      const { url } = relay
      await terminal.print(
        invocation.switch('json')
          ? printableJson({ event: 'ready', url })
          : `The relay listens at ${url}`
      )
      if (!terminal.interrupted.aborted) await once(terminal.interrupted, 'abort')
      return exitCode.ok
    } finally {
      await relay.stop()
    }
  }
}

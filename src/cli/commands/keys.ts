/**
 * `dynamesh keys`: the keys that one peer stores. Dynamo has no list of all keys of a cluster: no
 * peer has it.
 */
import type { KeyRange } from '../../platforms/nodejs/control/controlled-peer.ts'
import type { KeyInfo } from '../../store/api/status.ts'
import type { Command, Invocation } from '../shell/invocation/command.ts'
import { keyText, printableJson } from '../../store/support/escape.ts'
import { exitCode, interruptedCode } from '../shell/outcome/exit-code.ts'
import { withAccess } from '../access/open-access.ts'
import { typedKey } from '../data/requests/request-options.ts'
import { commonFlags, localFlags } from '../shell/invocation/shared-flags.ts'

export const keysCommand: Command = {
  name: 'keys',
  summary: 'List the keys that a peer stores.',
  description: [
    'One key per line, in byte order: the keys that the peer itself stores, as an owner or for one that is away. Other peers of the cluster may have more.',
    `Each is printed as it can be typed again: text as it is, an item of a list as ["list","item"], text with characters that could act on a terminal as a JSON string, binary keys as hex:00ff. For the shell, put what has quotes between '…'.`
  ],
  arguments: [],
  flags: {
    prefix: {
      kind: 'text',
      value: 'TEXT',
      help: `Only keys that begin with TEXT; those of a list: '["list",""]'.`
    },
    after: { kind: 'text', value: 'KEY', help: 'Only keys after KEY, to continue a list.' },
    limit: { kind: 'integer', value: 'COUNT', min: 1, help: 'At most so many keys. Default: all.' },
    long: {
      kind: 'switch',
      short: 'l',
      help: 'Also siblings, bytes, and whether the peer owns the key.'
    },
    deleted: { kind: 'switch', help: 'Include deleted keys whose tombstone is still stored.' },
    ...localFlags,
    ...commonFlags
  },
  examples: [
    ['dynamesh keys', 'all keys of the peer on ./dynamesh-data'],
    ['dynamesh keys --prefix cart: --long', 'keys of one kind, with details'],
    [`dynamesh keys --prefix '["chat:7",""]'`, 'the items of a list'],
    ['dynamesh keys --json | head', 'one JSON object per line']
  ],
  run: async (invocation, terminal) => {
    const isJson = invocation.switch('json')
    const isLong = invocation.switch('long')
    return withAccess(invocation, terminal, async access => {
      let left = invocation.number('limit') ?? Number.POSITIVE_INFINITY
      if (isLong && !isJson) await terminal.print('SIBLINGS     BYTES  OWNED  KEY')
      for await (const info of access.keys(range(invocation))) {
        if (terminal.interrupted.aborted) return interruptedCode(terminal.interrupted)
        if (info.deleted && !invocation.switch('deleted')) continue
        if (isJson) await terminal.print(printableJson(plain(info)))
        else await terminal.print(isLong ? longLine(info) : keyText(info.key))
        if (--left <= 0) break
      }
      return exitCode.ok
    })
  }
}

/**
 * Returns the range to ask the peer for. The peer counts deleted keys towards a limit. Without
 * `--deleted` this command skips those, and would print too few keys. So it then gives the peer no
 * limit, and stops by itself.
 */
function range(invocation: Invocation): KeyRange {
  const prefix = bytes(invocation, 'prefix')
  const after = bytes(invocation, 'after')
  const limit = invocation.switch('deleted') ? invocation.number('limit') : undefined
  return {
    ...(prefix === undefined ? {} : { prefix }),
    ...(after === undefined ? {} : { after }),
    ...(limit === undefined ? {} : { limit })
  }
}

function bytes(invocation: Invocation, name: string): Uint8Array | undefined {
  const text = invocation.text(name)
  if (text === undefined) return undefined
  return typedKey(text, `--${name}`, name === 'prefix')
}

function longLine(info: KeyInfo): string {
  const siblings = info.deleted ? 'deleted' : String(info.siblings)
  return `${siblings.padStart(8)}  ${String(info.bytes).padStart(8)}  ${info.owned ? 'yes' : 'no '}    ${keyText(info.key)}`
}

function plain({ key, text, ...rest }: KeyInfo): object {
  return {
    key: keyText(key),
    ...(text === undefined ? { hex: Buffer.from(key).toString('hex') } : { text }),
    ...rest
  }
}

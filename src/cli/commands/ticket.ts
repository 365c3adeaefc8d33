/** `dynamesh ticket`: lets one peer into a cluster with an authority. */
import type { TicketRole } from '../../dynamo/core/members/ticket.ts'
import { issueTicket } from '../../platforms/nodejs/authority.ts'
import { clusterKey } from '../access/secrets.ts'
import { parseJson } from '../data/requests/request-options.ts'
import { usageError } from '../shell/invocation/arguments.ts'
import type { Command } from '../shell/invocation/command.ts'
import { commonFlags } from '../shell/invocation/shared-flags.ts'
import { exitCode } from '../shell/outcome/exit-code.ts'
import { printableJson } from '../../store/support/escape.ts'

export const ticketCommand: Command = {
  name: 'ticket',
  summary: 'Issue a ticket for one peer.',
  description: [
    'Prints a ticket for the peer with the id PEER. `dynamesh id` prints that id on the server.',
    'A client may touch only the keys under its prefixes. A replica keeps the data of others. An operator may also evict and revoke.',
    `A PREFIX of entries is JSON, as in '["user:42","cart"]'.`
  ],
  arguments: [{ name: 'PEER', required: true }],
  flags: {
    cluster: { kind: 'text', isName: true, value: 'NAME', help: 'Name of the cluster.' },
    'key-file': {
      kind: 'text',
      value: 'FILE',
      help: 'File that `dynamesh key` made. Default: the variable DYNAMESH_KEY.'
    },
    role: { kind: 'text', value: 'ROLE', help: 'client, replica or operator. Default: client.' },
    read: { kind: 'list', value: 'PREFIX', help: 'Keys that a client may read; may be repeated.' },
    write: {
      kind: 'list',
      value: 'PREFIX',
      help: 'Keys that a client may write; may be repeated.'
    },
    exact: { kind: 'switch', help: 'Each PREFIX covers only the key of that name.' },
    author: {
      kind: 'text',
      value: 'USER',
      help: 'The client may write only the own entries of this user.'
    },
    'items-max': {
      kind: 'integer',
      value: 'COUNT',
      min: 1,
      max: 2 ** 32,
      help: 'Items of each list that a client may write.'
    },
    requests: {
      kind: 'integer',
      value: 'COUNT',
      min: 1,
      max: 2 ** 32,
      help: 'Requests of a client in a second. Default: 20000.'
    },
    'written-bytes': {
      kind: 'integer',
      value: 'COUNT',
      min: 1,
      max: 2 ** 32,
      help: 'Bytes that a client writes in a second. Default: 32 MiB.'
    },
    watches: {
      kind: 'integer',
      value: 'COUNT',
      min: 1,
      max: 2 ** 32,
      help: 'Keys and lists that a client watches at a time. Default: 8192.'
    },
    lifetime: {
      kind: 'duration',
      value: 'TIME',
      help: 'Time until it expires, like 12h or 30d. Default: 1h for a client, else no expiry.'
    },
    ...commonFlags
  },
  examples: [
    ['dynamesh ticket 12D3Koo… --cluster shop --key-file shop.key --role replica', 'for a server'],
    [
      'dynamesh ticket 12D3Koo… --cluster shop --key-file shop.key --read user:42 --write user:42',
      'for one user'
    ]
  ],
  run: async (invocation, terminal) => {
    const cluster = invocation.text('cluster')
    const signingKey = await clusterKey(invocation, terminal)
    if (cluster === undefined || signingKey === undefined)
      throw usageError('ticket needs --cluster NAME and --key-file FILE.')
    const read = invocation.list('read')
    const write = invocation.list('write')
    const author = invocation.text('author')
    if (author !== undefined && write.length === 0) throw usageError('--author needs --write.')
    const grants = [...new Set([...read, ...write])].map(prefix => ({
      prefix: prefixIn(prefix),
      exact: invocation.switch('exact'),
      read: read.includes(prefix),
      write: write.includes(prefix),
      ...(author !== undefined && write.includes(prefix) && { author }),
      itemsMax: write.includes(prefix) ? invocation.number('items-max') : undefined
    }))
    const limits = {
      requestsPerSecond: invocation.number('requests'),
      writtenBytesPerSecond: invocation.number('written-bytes'),
      watches: invocation.number('watches')
    }
    const ticket = issueTicket(signingKey.key, {
      cluster,
      peerId: invocation.argument('PEER') ?? '',
      role: invocation.text('role') as TicketRole | undefined,
      grants: grants.length > 0 ? grants : undefined,
      limits: Object.values(limits).some(limit => limit !== undefined) ? limits : undefined,
      lifetimeMs: invocation.number('lifetime')
    })
    terminal.makeOutputPrivate()
    await terminal.print(invocation.switch('json') ? printableJson({ ticket }) : ticket)
    return exitCode.ok
  }
}

/** `issueTicket` validates the parts of an array. */
function prefixIn(text: string): string | readonly string[] {
  const parsed = parseJson(text)
  return Array.isArray(parsed) && parsed.length > 0 ? (parsed as readonly string[]) : text
}

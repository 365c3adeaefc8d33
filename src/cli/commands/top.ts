/** `dynamesh top`: the keys and clients that cost the ring most. */
import { isStoreError } from '../../dynamo/core/errors.ts'
import { topKeysMax } from '../../dynamo/core/limits.ts'
import { withAccess } from '../access/open-access.ts'
import type { TopReport } from '../../platforms/nodejs/control/ring-tools.ts'
import type { Command } from '../shell/invocation/command.ts'
import { accessFlags, commonFlags } from '../shell/invocation/shared-flags.ts'
import { exitCode } from '../shell/outcome/exit-code.ts'
import { bytesText } from '../shell/report/bytes-text.ts'
import { largestTeams, type LargeTeam } from '../data/entries/largest-teams.ts'
import { shortPeer } from '../shell/report/short-peer.ts'
import { printable, printableJson } from '../../store/support/escape.ts'
import { table } from '../shell/terminal/table.ts'

export const topCommand: Command = {
  name: 'top',
  summary:
    'Show the hottest, largest and most conflicting keys, the heaviest clients, and the largest teams.',
  description: [
    'Asks every server. Rates are estimates over the last one to two minutes. A conflict is a write that left siblings; `dynamesh list --conflicts` finds those of fields. The requests for a list and for its items are added up as ["list",""].',
    "Each server counts a limited number of keys a minute, so a rate can be too low by a thousandth of that server's requests.",
    'Clients with a ticket are listed if there are any. REFUSED counts their requests past the limits of the ticket.',
    'Teams are listed if the model of the app has the option space. Their sizes are those that count against their quotas.',
    'For sizes and siblings, each server reads its keys as background work. If that does not cover all partitions in time, the findings so far are shown, with exit code 75.',
    'A peer with the role client cannot run this command.'
  ],
  arguments: [],
  flags: {
    limit: {
      kind: 'integer',
      value: 'COUNT',
      min: 1,
      max: topKeysMax,
      help: 'Rows in each table. Default: 10.'
    },
    timeout: {
      kind: 'duration',
      value: 'TIME',
      help: 'How long the servers may read their keys. Default: 30s.'
    },
    ...accessFlags,
    ...commonFlags
  },
  examples: [
    ['dynamesh top', 'through the peer on ./dynamesh-data'],
    ['dynamesh top --limit 50 --timeout 10m --json', 'for a large ring']
  ],
  run: (invocation, terminal) =>
    withAccess(invocation, terminal, async access => {
      const options = {
        limit: invocation.number('limit') ?? 10,
        timeoutMs: invocation.number('timeout') ?? 30_000
      }
      terminal.redraw('asking all servers…')
      const keys = await access
        .top(options, terminal.interrupted)
        .finally(() => terminal.redraw(''))
      // The list with the teams' sizes may be in a partition whose servers are away. The rest is
      // still shown.
      const teams = await largestTeams(access, options.limit, terminal.interrupted).catch(
        (error: unknown) => {
          if (isStoreError(error) && error.class === 'QuorumError') return []
          throw error
        }
      )
      const report = { ...keys, ...(teams.length > 0 && { teams }) }
      await terminal.print(invocation.switch('json') ? printableJson(report, 2) : topText(report))
      return report.partitionsCovered === report.partitions ? exitCode.ok : exitCode.temporary
    })
}

type Shown = TopReport & { readonly teams?: readonly LargeTeam[] }

function topText({
  hottest,
  largest,
  conflicting,
  clients,
  teams = [],
  copies,
  partitions,
  partitionsCovered,
  unfinished
}: Shown): string {
  const clientRows = clients.map(entry => [
    entry.requestsPerMinute,
    bytesText(entry.writtenBytesPerMinute),
    entry.refusedPerMinute,
    entry.peerId
  ])
  const teamRows = teams.map(({ bytes, fileBytes, id, name }) => [
    bytesText(bytes),
    bytesText(fileBytes),
    printable(`${id}  ${name}`)
  ])
  const missing =
    unfinished.length === 0
      ? ''
      : `; no answer, or not finished within --timeout: ${unfinished.map(shortPeer).join(', ')}`
  return [
    ranking(
      'hottest',
      ['READS/MIN', 'WRITES/MIN'],
      hottest.map(entry => [entry.readsPerMinute, entry.writesPerMinute, entry.key])
    ),
    ranking(
      'largest',
      ['SIZE'],
      largest.map(entry => [bytesText(entry.bytes), entry.key])
    ),
    ranking(
      'most conflicting',
      ['SIBLINGS', 'CONFLICTS/MIN'],
      conflicting.map(entry => [entry.siblings, entry.conflictsPerMinute, entry.key])
    ),
    ...(clients.length === 0
      ? []
      : [
          ranking(
            'heaviest clients',
            ['REQUESTS/MIN', 'WRITTEN/MIN', 'REFUSED/MIN'],
            clientRows,
            'CLIENT'
          )
        ]),
    ...(teams.length === 0
      ? []
      : [ranking('largest teams', ['SIZE', 'OF FILES'], teamRows, 'TEAM')]),
    `${partitionsCovered} of ${partitions} partitions covered, copies read: ${copies}${missing}`
  ].join('\n\n')
}

function ranking(
  name: string,
  titles: readonly string[],
  rows: readonly (readonly (string | number)[])[],
  subject = 'KEY'
): string {
  const columns = [...titles.map(title => ({ title, align: 'right' as const })), { title: subject }]
  const cells = rows.map(row => row.map(String))
  return rows.length === 0 ? `${name}: none` : `${name}\n${table(columns, cells)}`
}

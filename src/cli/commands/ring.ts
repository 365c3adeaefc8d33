/** `dynamesh ring`: how the partitions are spread over the peers, or where one key lives. */
import { isFullyReplicated } from '../../dynamo/core/ring/full-replication.ts'
import type { KeyPlacement, RingInfo } from '../../store/api/status.ts'
import type { MemberInfo } from '../../store/api/members.ts'
import type { Command } from '../shell/invocation/command.ts'
import { keyText, printableJson } from '../../store/support/escape.ts'
import { exitCode } from '../shell/outcome/exit-code.ts'
import { withAccess } from '../access/open-access.ts'
import { keyArgument } from '../data/requests/request-options.ts'
import { accessFlags, commonFlags, keyHelp } from '../shell/invocation/shared-flags.ts'
import { shortPeer } from '../shell/report/short-peer.ts'
import { bar, pairs, table } from '../shell/terminal/table.ts'

const BAR_WIDTH = 30

export const ringCommand: Command = {
  name: 'ring',
  summary: 'Show who owns what, or where a key lives.',
  description: [
    'Without KEY: the digest that names the ring (equal on peers with the same view), and how many partitions each peer owns. With KEY: its position, its partition, and its preference list: the owners, and the fallbacks in order.',
    keyHelp
  ],
  arguments: [{ name: 'KEY', required: false }],
  flags: { ...accessFlags, ...commonFlags },
  examples: [
    ['dynamesh ring', 'partitions of each peer'],
    ['dynamesh ring cart:42', 'where a key lives'],
    ['dynamesh ring --json', 'the owners of every partition']
  ],
  run: async (invocation, terminal) => {
    const isJson = invocation.switch('json')
    await withAccess(invocation, terminal, async access => {
      if (invocation.argument('KEY') !== undefined) {
        const placement = await access.place(keyArgument(invocation))
        return terminal.print(
          isJson
            ? printableJson({ ...placement, key: keyText(placement.key) }, 2)
            : placementText(placement)
        )
      }
      const [ring, members] = await Promise.all([access.ring(), access.members()])
      return terminal.print(isJson ? printableJson(ringJson(ring), 2) : ringText(ring, members))
    })
    return exitCode.ok
  }
}

/** How many partitions each peer owns. The peer with the most comes first. */
function shares(ring: RingInfo): readonly (readonly [peerId: string, partitions: number])[] {
  const counts = new Map<string, number>()
  for (const owners of ring.owners)
    for (const owner of owners) counts.set(owner, (counts.get(owner) ?? 0) + 1)
  return [...counts].toSorted(
    ([idA, countA], [idB, countB]) => countB - countA || (idA < idB ? -1 : 1)
  )
}

function ringJson(ring: RingInfo): object {
  const members = shares(ring).map(([peerId, partitionsOwned]) => ({
    peerId,
    partitionsOwned,
    share: partitionsOwned / ring.partitions
  }))
  const { digest, partitions, replicas, warnings, owners } = ring
  return { digest, partitions, replicas, warnings, members, owners }
}

function ringText(ring: RingInfo, members: readonly MemberInfo[]): string {
  const self = members.find(member => member.self)?.peerId
  const columns = [
    { title: 'PEER' },
    { title: 'PARTITIONS', align: 'right' },
    { title: 'SHARE', align: 'right' },
    { title: '' },
    { title: '' }
  ] as const
  const rows = shares(ring).map(([peerId, count]) => {
    const share = count / ring.partitions
    return [
      shortPeer(peerId),
      String(count),
      `${(share * 100).toFixed(1)} %`,
      bar(share, BAR_WIDTH),
      peerId === self ? 'this peer' : ''
    ]
  })
  const head = pairs([
    ['ring', ring.digest],
    [
      'partitions',
      `${ring.partitions}, each on ${isFullyReplicated(ring) ? 'every member' : `${ring.replicas} peers when there are as many`}`
    ],
    ...ring.warnings.map(warning => ['warning', warning] as const)
  ])
  return `${head}\n\n${table(columns, rows)}`
}

function placementText({ key, position, partition, owners, preferenceList }: KeyPlacement): string {
  const fallbacks = preferenceList.slice(owners.length)
  return pairs([
    ['key', keyText(key)],
    ['position', position],
    ['partition', String(partition)],
    ['owners', ...(owners.length === 0 ? ['-'] : owners)],
    ['fallbacks', ...(fallbacks.length === 0 ? ['-'] : fallbacks)]
  ])
}

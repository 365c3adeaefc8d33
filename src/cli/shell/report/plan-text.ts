/**
 * Renders the result of `dynamesh plan` as text: which data a change of the members would move, and
 * how safe and even the ring is before and after.
 */
import { counted } from '../../../dynamo/core/text/counted.ts'
import type { ChangePlan } from '../../../store/api/members.ts'
import { bytesText } from './bytes-text.ts'
import { pairs, table, type Column } from '../terminal/table.ts'

const COLUMNS: readonly Column[] = [
  { title: '' },
  { title: 'NOW', align: 'right' },
  { title: 'THEN', align: 'right' }
]

type Health = ChangePlan['before']
type Spread = Health['owners']

export function planText(plan: ChangePlan): string {
  const head = pairs([
    ...whoText(plan),
    ['moves', movedText(plan)],
    ['at least', `${plan.copiesMin} would move in any ring${ratioText(plan)}`],
    [
      'quorums',
      `most owners change at once in ${counted(plan.quorumsReplaced, 'partition', 'partitions')}`
    ],
    ...plan.warnings.map(warning => ['warning', warning] as const)
  ])
  return `${head}\n\n${table(COLUMNS, healthRows(plan))}`
}

/** How much moves: copies of partitions, and what is known of their size. */
export function movedText({ copies, size }: ChangePlan): string {
  const moved = counted(copies, 'copy of a partition', 'copies of partitions')
  if (size === undefined) return `${moved}; for their size, ask a peer that stores data`
  return `${moved}: ${size.keysAreExact ? '' : 'about '}${counted(size.keys, 'key', 'keys')}, about ${bytesText(size.bytes)}`
}

function whoText({
  joining,
  leaving,
  evicted,
  updated = []
}: ChangePlan): (readonly [string, ...string[]])[] {
  // A peer that does not exist yet has the made-up id `newcomer-…` in a plan.
  const newcomers = joining.filter(peer => peer.startsWith('newcomer-')).length
  const known = joining.filter(peer => !peer.startsWith('newcomer-'))
  const lines: (readonly [string, ...string[]])[] = [
    ['join', ...(newcomers === 0 ? [] : [counted(newcomers, 'new peer', 'new peers')]), ...known],
    ['leave', ...leaving],
    ['evict', ...evicted],
    ['update', ...updated]
  ]
  return lines.filter(line => line.length > 1)
}

function ratioText({ copies, copiesMin }: ChangePlan): string {
  return copiesMin === 0 ? '' : ` (this is ${(copies / copiesMin).toFixed(2)} times that)`
}

function healthRows({ before, after }: ChangePlan): readonly (readonly string[])[] {
  const row = (name: string, text: (health: Health) => string): readonly string[] => [
    name,
    text(before),
    text(after)
  ]
  return [
    row('members that store data', health => String(health.members)),
    row('owners, least and mean', health => spreadText(health.owners)),
    row('durable owners, least and mean', health => spreadText(health.durableOwners)),
    row('partitions with too many owners in one zone', health => String(health.zoneViolations)),
    row('highest load per weight, relative to the mean', health => health.loadMaxToMean.toFixed(3))
  ]
}

function spreadText({ least, mean }: Spread): string {
  return `${least}, ${mean.toFixed(2)}`
}

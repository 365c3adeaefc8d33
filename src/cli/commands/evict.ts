/** `dynamesh evict`: declares a durable peer gone for good. */
import { isStoreError } from '../../dynamo/core/errors.ts'
import { counted } from '../../dynamo/core/text/counted.ts'
import { isGone } from '../../dynamo/core/members/member-status.ts'
import type { ChangePlan, EvictResult } from '../../store/api/members.ts'
import { isOverNetwork } from '../access/cluster-options.ts'
import type { Access } from '../access/access.ts'
import type { Command, Invocation } from '../shell/invocation/command.ts'
import { confirm, confirmFlags } from '../shell/invocation/confirm.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'
import { printableJson } from '../../store/support/escape.ts'
import { exitCode } from '../shell/outcome/exit-code.ts'
import { shellQuoted } from '../shell/invocation/invocation-text.ts'
import { withAccess } from '../access/open-access.ts'
import { movedText } from '../shell/report/plan-text.ts'
import { accessFlags, commonFlags } from '../shell/invocation/shared-flags.ts'
import { usageError } from '../shell/invocation/arguments.ts'
import { pairs } from '../shell/terminal/table.ts'

/** The plan fails with `ERR_OPTIONS` for a member that has left, or was evicted before. */
const codesWithoutPlan: ReadonlySet<string> = new Set(['ERR_OPTIONS', 'ERR_MEMBER_UNKNOWN'])

export const evictCommand: Command = {
  name: 'evict',
  summary: 'Take a peer that is gone for good out of the ring.',
  description: [
    'For a durable peer whose disk will not come back: nobody else takes it out of the ring. (Closed tabs go by themselves.) Others take over its partitions at once, from the owners that are left. PEER is its peer id, or a beginning or an end of it that no other member has, as `dynamesh members` shows them.',
    'A peer that was started anew on an empty folder is a new member; the old one is evicted like this.',
    'Should the evicted peer come back after all, it is a member again. `dynamesh plan evict PEER` tells what would move.',
    'If the peer is the last owner of a partition, the command asks first, and a script needs --yes.',
    'Also evict a peer that left after its disk was lost or rolled back, without meeting the members that knew it before. They still list it as up but unreachable.'
  ],
  arguments: [{ name: 'PEER', required: false }],
  flags: {
    dead: {
      kind: 'switch',
      help: 'In place of PEER: the server that does not answer, if there is exactly one.'
    },
    force: {
      kind: 'switch',
      help: 'Evict the peer even if it is reachable. A live peer rejoins at once.'
    },
    ...confirmFlags,
    ...accessFlags,
    ...commonFlags
  },
  examples: [
    ['dynamesh evict 3dkYq8tBvW', 'by the end of its id, which members shows'],
    [
      'dynamesh evict 12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA --json',
      'by its full id, for programs'
    ]
  ],
  run: async (invocation, terminal) => {
    const name = invocation.argument('PEER')
    const hasName = name !== undefined
    // Exactly one of PEER and --dead must be given.
    if (hasName === invocation.switch('dead'))
      throw usageError('evict needs PEER or --dead, and not both. Usage: dynamesh evict PEER')
    const [result, plan] = await withAccess(invocation, terminal, async access =>
      evict(access, name ?? (await deadServer(access)), invocation, terminal)
    )
    if (!invocation.switch('json'))
      for (const warning of plan?.warnings ?? []) terminal.note(`warning: ${warning}`)
    await terminal.print(
      invocation.switch('json')
        ? evictionJson(result, plan)
        : evictionText(result, plan, watchCommandOf(invocation, terminal))
    )
    return exitCode.ok
  }
}

/**
 * Finds the one server that does not answer. It refuses if several are silent, because then the
 * asked peer itself may be cut off.
 */
async function deadServer(access: Access): Promise<string> {
  const silent = (await access.members())
    .filter(({ durable, status }) => durable && !isGone(status))
    .filter(({ reachability }) => reachability === 'suspect' || reachability === 'unknown')
    .map(({ peerId }) => peerId)
  const [dead, another] = silent
  if (dead === undefined)
    throw usageError('All servers answer. One that has just died is noticed within a minute.')
  if (another !== undefined)
    throw usageError(
      `Several servers do not answer. Evict each lost one by its id: ${silent.join(', ')}.`
    )
  return dead
}

/**
 * Evicts a member. The plan of what will move is computed first, while the ring still has that
 * member. A member that is unknown or gone has no plan, and the eviction itself reports that.
 */
async function evict(
  access: Access,
  name: string,
  invocation: Invocation,
  terminal: Terminal
): Promise<readonly [EvictResult, ChangePlan | undefined]> {
  const plan = await access.planChange({ evict: [name] }).catch((error: unknown) => {
    if (isStoreError(error) && codesWithoutPlan.has(error.code)) return undefined
    throw error
  })
  if (plan !== undefined && plan.orphans > 0)
    await confirm(
      invocation,
      terminal,
      `${name} is the last owner of ${counted(plan.orphans, 'partition')}. What only it has is lost, unless it comes back. Evict it?`
    )
  const options = { force: invocation.switch('force'), signal: terminal.interrupted }
  return [await access.evict(name, options), plan]
}

/**
 * Returns the command line with which the operator can watch partitions move to their new owners.
 * It returns `undefined` if this command has joined over the network, because its own peer stores
 * nothing, and so has no moves to show.
 */
function watchCommandOf(invocation: Invocation, terminal: Terminal): string | undefined {
  if (isOverNetwork(invocation, terminal)) return undefined
  const data = invocation.text('data')
  return data === undefined
    ? 'dynamesh status --watch'
    : `dynamesh status --watch --data ${shellQuoted(data)}`
}

function evictionJson({ peerId, changed }: EvictResult, plan: ChangePlan | undefined): string {
  const { copies, size, warnings } = plan ?? { copies: 0, size: undefined, warnings: [] }
  return printableJson({ peerId, changed, copies, size, warnings }, 2)
}

/** `watch` is the command that shows what moves. */
function evictionText(
  { peerId, changed }: EvictResult,
  plan: ChangePlan | undefined,
  watch: string | undefined
): string {
  if (!changed) return `${peerId} was gone already; nothing was done`
  return pairs([
    ['evicted', peerId],
    ...(plan === undefined ? [] : [['moves', movedText(plan)] as const]),
    ...(watch === undefined ? [] : [['watch', watch] as const])
  ])
}

/** `dynamesh leave`: a local peer hands off its data and leaves for good. */
import { counted } from '../../dynamo/core/text/counted.ts'
import { StoreError } from '../../dynamo/core/errors.ts'
import type { LeaveProgress } from '../../platforms/nodejs/control/controlled-peer.ts'
import type { ChangePlan } from '../../store/api/members.ts'
import type { PeerStatus } from '../../store/api/status.ts'
import type { LocalAccess } from '../access/access.ts'
import type { Command, Invocation } from '../shell/invocation/command.ts'
import { confirm, confirmFlags } from '../shell/invocation/confirm.ts'
import { printableJson } from '../../store/support/escape.ts'
import { shellQuoted } from '../shell/invocation/invocation-text.ts'
import { exitCode } from '../shell/outcome/exit-code.ts'
import { gaveText, hasMoves, MoveLines } from '../shell/report/move-lines.ts'
import { localAccess } from '../access/open-access.ts'
import { movedText } from '../shell/report/plan-text.ts'
import { shortPeer } from '../shell/report/short-peer.ts'
import { commonFlags, localFlags } from '../shell/invocation/shared-flags.ts'
import { pairs } from '../shell/terminal/table.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'

export const leaveCommand: Command = {
  name: 'leave',
  summary: 'Let the peer of this machine leave for good.',
  description: [
    'The peer serves until the other members have everything that it stores, then it stops, and `dynamesh start` ends with exit code 0. It does not wait for tabs that were closed. This command shows how far it has come and ends with 0 when the peer has left.',
    'Ctrl-C ends this command, but the peer keeps leaving; another `dynamesh leave` resumes waiting. Ctrl-C of `dynamesh start` only stops the peer: the data and the place in the ring stay, also when it was about to leave.',
    'While others exist and none can be reached, the peer waits for them. Where there are none, it leaves at once, and its data is in its folder and nowhere else.',
    'If the last server leaves, the tabs take what it had. So the command asks first, and a script needs --yes. If all peers leave at the same time, a server goes last, and the others hand off to it first.'
  ],
  arguments: [],
  flags: { ...confirmFlags, ...localFlags, ...commonFlags },
  examples: [
    ['dynamesh leave', 'the peer on ./dynamesh-data'],
    [
      'dynamesh leave --data /var/lib/dynamesh --json',
      'another one, for programs: one JSON object per line'
    ]
  ],
  run: async (invocation, terminal) => {
    const isJson = invocation.switch('json')
    const access = await localAccess(invocation, terminal)
    const before = await access.status()
    const { peerId, state } = before
    if (state !== 'leaving') {
      const plan = await access.planChange({ leave: [peerId] })
      if (leavesDataToTabs(plan, before))
        await confirm(
          invocation,
          terminal,
          'This is the last server. Its data would be only in tabs and scripts, and lost when they end. Leave?'
        )
      await announce(access, peerId, plan, invocation, terminal)
    }
    const { moves, keys } = await untilLeft(access, before, isJson, terminal)
    await terminal.print(
      isJson
        ? printableJson({ event: 'left', peerId, moves, keys })
        : leftText(peerId, { moves, keys })
    )
    return exitCode.ok
  }
}

/**
 * True if the last server would hand its copies to devices, and then delete its own. A connected
 * device that owns nothing is in no plan, but becomes an owner as soon as the last server leaves.
 */
function leavesDataToTabs({ before, after }: ChangePlan, { connections }: PeerStatus): boolean {
  const isLastServer = before.durableOwners.mean > 0 && after.durableOwners.mean === 0
  return isLastServer && (after.members > 0 || connections.length > 0)
}

/** Prints what is about to happen. */
async function announce(
  access: LocalAccess,
  peerId: string,
  plan: ChangePlan,
  invocation: Invocation,
  terminal: Terminal
): Promise<void> {
  if (invocation.switch('json'))
    return terminal.print(
      printableJson({
        event: 'leaving',
        peerId,
        copies: plan.copies,
        size: plan.size,
        warnings: plan.warnings
      })
    )
  for (const warning of plan.warnings) terminal.note(`warning: ${warning}`)
  if (plan.after.members > 0) terminal.note(`leaving; ${movedText(plan)} to give`)
  // These are the servers that may have to take over this peer's copies, and that do not answer. A
  // member with weight 0, or one that is leaving itself, takes none.
  const unreachable = (await access.members()).filter(
    ({ durable, reachability, status, weight }) =>
      durable &&
      weight > 0 &&
      (reachability === 'suspect' || reachability === 'unknown') &&
      (status === 'up' || status === 'joining')
  )
  const data = invocation.text('data')
  const where = data === undefined ? '' : ` --data ${shellQuoted(data)}`
  const evict = (other: string): string => `"dynamesh evict ${other}${where}"`
  // The advice depends on whether any other member that stays could take the copies instead.
  for (const { peerId: other } of unreachable)
    terminal.note(
      unreachable.length < plan.after.members
        ? `${shortPeer(other)} does not answer: the leaving waits until it has received its copies, or until ${evict(other)}`
        : `${shortPeer(other)} does not answer, and nobody else can take what is here: the leaving waits for it. If it is gone for good, restart this peer, then ${evict(other)}, and leave`
    )
}

/** Shows progress, and returns the last state. */
async function untilLeft(
  access: LocalAccess,
  before: LeaveProgress,
  isJson: boolean,
  terminal: Terminal
): Promise<LeaveProgress> {
  const lines = new MoveLines(terminal)
  let last = before
  const onProgress = (progress: LeaveProgress): void => {
    const hasChanged = JSON.stringify(progress) !== JSON.stringify(last)
    last = progress
    if (!isJson) lines.show(progress.moves)
    else if (hasChanged)
      terminal.print(printableJson({ event: 'progress', ...progress })).catch(() => {})
  }
  try {
    await access.leave(onProgress, terminal.interrupted)
  } catch (error) {
    if (!terminal.interrupted.aborted) throw error
    const message =
      'The wait was interrupted; the peer goes on leaving while it runs. Another `dynamesh leave` resumes waiting.'
    throw new StoreError('ERR_ABORTED', message, { cause: error })
  } finally {
    lines.end()
  }
  return last
}

function leftText(peerId: string, { moves, keys }: LeaveProgress): string {
  const kept =
    keys === 0
      ? []
      : [['kept', `${counted(keys, 'key')} in its folder, which nobody took`] as const]
  return pairs([
    ['left', peerId],
    ['gave', hasMoves(moves) ? gaveText(moves.give) : 'nothing'],
    ...kept
  ])
}

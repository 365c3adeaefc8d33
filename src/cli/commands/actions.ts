/**
 * `dynamesh actions`: lists the *stuck* actions. An action is a device's request to the app's back
 * ends, and it is stuck if it keeps failing there. The command can also retry or abandon an action,
 * and pause the back ends.
 */
import type { StuckAction } from '../../entry/actions.ts'
import { operatorOf } from '../access/actions-operator.ts'
import { withAccess } from '../access/open-access.ts'
import { usageError } from '../shell/invocation/arguments.ts'
import type { Command } from '../shell/invocation/command.ts'
import { accessFlags, commonFlags } from '../shell/invocation/shared-flags.ts'
import { exitCode } from '../shell/outcome/exit-code.ts'
import { printable, printableJson } from '../../store/support/escape.ts'
import { pairs } from '../shell/terminal/table.ts'

const outcomes = {
  retry: 'is tried again',
  abandon: 'is abandoned at its next attempt, and may be partly done',
  pause: 'the back ends begin no further actions',
  resume: 'the back ends go on'
} as const

export const actionsCommand: Command = {
  name: 'actions',
  summary: 'List the actions that keep failing, and retry or abandon one.',
  description: [
    'Without arguments, it lists each stuck action with its last error. The later actions of the same device wait for it. Background jobs and hooks that keep failing are listed too, without their input.',
    '"retry ID" has it tried again now. "abandon ID" gives it up: its page is told that it may be partly done, and the later actions go on. Both need a back end that runs.',
    '"pause" makes all back ends wait until "resume". Pause them before you restore several backups.'
  ],
  arguments: [
    { name: 'WHAT', required: false },
    { name: 'ID', required: false }
  ],
  flags: {
    user: { kind: 'text', value: 'NAME', help: 'Whose action is meant, if two users have its id.' },
    ...accessFlags,
    ...commonFlags
  },
  examples: [
    ['dynamesh actions', 'what is stuck, and why?'],
    ['dynamesh actions retry 0mjq3k8z1-9f2c4e6a8b0d1f37', 'try one again now'],
    ['dynamesh actions abandon 0mjq3k8z1-9f2c4e6a8b0d1f37', 'give one up'],
    ['dynamesh actions pause', 'make all back ends wait'],
    ['dynamesh actions resume', 'let them go on']
  ],
  run: async (invocation, terminal) => {
    const what = invocation.argument('WHAT')
    const id = invocation.argument('ID')
    const isForOneAction = what === 'retry' || what === 'abandon'
    if (!isForOneAction && what !== undefined && what !== 'pause' && what !== 'resume')
      throw usageError('WHAT must be "retry", "abandon", "pause" or "resume".')
    if (isForOneAction !== (id !== undefined))
      throw usageError(
        '"retry" and "abandon" need the id of an action, and nothing else takes one.'
      )
    const [result, text] = await withAccess(invocation, terminal, async access => {
      const operator = await operatorOf(access)
      if (what === undefined) {
        const stuck = await operator.stuck()
        const paused = await operator.isPaused()
        return [{ stuck, paused }, listText(stuck, paused)] as const
      }
      await (isForOneAction ? operator[what](id ?? '', invocation.text('user')) : operator[what]())
      return [
        { done: what, id },
        isForOneAction ? `${id} ${outcomes[what]}` : outcomes[what]
      ] as const
    })
    await terminal.print(invocation.switch('json') ? printableJson(result, 2) : text)
    return exitCode.ok
  }
}

function listText(stuck: readonly StuckAction[], isPaused: boolean): string {
  const blocks = stuck.map(({ id, kind, name, user, stage, attempts, error, failedAt }) =>
    pairs([
      ['id', id],
      [kind ?? 'action', printable(user === '' ? name : `${name} of ${user}`)],
      ['failed', `in ${stage}, at attempt ${attempts}, ${new Date(failedAt).toISOString()}`],
      ['error', printable(error)]
    ])
  )
  const pause = isPaused ? ['the back ends are paused; "dynamesh actions resume" ends that'] : []
  return [...(blocks.length > 0 ? blocks : ['no action is stuck']), ...pause].join('\n\n')
}

/** `dynamesh compact`: takes the bytes of deleted values off the disk of a local peer. */
import { printableJson } from '../../store/support/escape.ts'
import { localAccess } from '../access/open-access.ts'
import type { Command } from '../shell/invocation/command.ts'
import { commonFlags, localFlags } from '../shell/invocation/shared-flags.ts'
import { exitCode } from '../shell/outcome/exit-code.ts'

export const compactCommand: Command = {
  name: 'compact',
  summary: 'Take deleted values off the disk of this machine.',
  description: [
    'A store keeps the bytes of deleted and replaced values in its files until it next rewrites those, which may be never. This rewrites them all now, while the peer goes on serving. It changes no data, and is safe to interrupt and to repeat.',
    'Run it on each server. In a ring, run `dynamesh repair` first, so that each server has all deletes.'
  ],
  arguments: [],
  flags: { ...localFlags, ...commonFlags },
  examples: [['dynamesh compact --data data', 'after `dynamesh erase`']],
  run: async (invocation, terminal) => {
    await (await localAccess(invocation, terminal)).compact(terminal.interrupted)
    const text = 'The files of the store have no deleted values any more.'
    await terminal.print(invocation.switch('json') ? printableJson({ done: 'compact' }, 2) : text)
    return exitCode.ok
  }
}

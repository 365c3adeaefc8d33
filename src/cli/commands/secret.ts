/** `dynamesh secret`: generates a cluster secret. */
import { createSecret } from '../../platforms/secret.ts'
import type { Command } from '../shell/invocation/command.ts'
import { printableJson } from '../../store/support/escape.ts'
import { exitCode } from '../shell/outcome/exit-code.ts'
import { commonFlags } from '../shell/invocation/shared-flags.ts'

export const secretCommand: Command = {
  name: 'secret',
  summary: 'Make a secret for a cluster.',
  description: [
    'Prints a new secret. Whoever knows it is a member with all rights, so `dynamesh secret > shop.secret` makes a file that only you may read. Give it to each peer with --secret-file, or in the variable DYNAMESH_SECRET.',
    'To change the secret of a running cluster, put the new one as the first line in the file of each peer, above the old one, and restart the peers one after the other; then take the old line away and restart them again.'
  ],
  arguments: [],
  flags: commonFlags,
  examples: [
    ['dynamesh secret', 'one for people'],
    ['dynamesh secret --json', 'one for programs']
  ],
  run: async (invocation, terminal) => {
    const secret = createSecret()
    terminal.makeOutputPrivate()
    await terminal.print(invocation.switch('json') ? printableJson({ secret }) : secret)
    return exitCode.ok
  }
}

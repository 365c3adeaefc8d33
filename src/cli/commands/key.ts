/**
 * `dynamesh key`: makes the key pair that signs a cluster's tickets. Its public half is called the
 * *authority*, and peers verify tickets with it.
 */
import { writeFile } from 'node:fs/promises'
import { dirname } from 'node:path'
import { createKey } from '../../platforms/nodejs/authority.ts'
import { syncFolder } from '../../adapters/filesystem/make-folder.ts'
import { readKeyFile } from '../access/secrets.ts'
import { usageError } from '../shell/invocation/arguments.ts'
import type { Command } from '../shell/invocation/command.ts'
import { commonFlags } from '../shell/invocation/shared-flags.ts'
import { exitCode } from '../shell/outcome/exit-code.ts'
import { printableJson } from '../../store/support/escape.ts'
import { namedPath } from '../shell/terminal/named-file.ts'

export const keyCommand: Command = {
  name: 'key',
  summary: 'Make the key that signs the tickets of a cluster.',
  description: [
    'Writes a new key to FILE, which only you can read, and prints its public half: the authority that every peer is given. A key that is there already is kept.',
    'Whoever has the key can issue any ticket. Only your login server and your operators need it.'
  ],
  arguments: [{ name: 'FILE', required: true }],
  flags: commonFlags,
  examples: [
    ['dynamesh key shop.key', 'make it, or print its authority again'],
    ['dynamesh key shop.key --json', 'for programs']
  ],
  run: async (invocation, terminal) => {
    const file = invocation.argument('FILE') ?? ''
    if (/dynamesh-key-[\w-]{43}/.test(file))
      throw usageError("key takes a file's name, not the key itself.")
    const path = namedPath(terminal, file)
    let created = true
    await writeFile(path, `${createKey()}\n`, { flag: 'wx', mode: 0o600, flush: true }).catch(
      (error: unknown) => {
        if (!(error instanceof Error && 'code' in error && error.code === 'EEXIST')) throw error
        created = false
      }
    )
    // Once the authority is printed, peers may be set up with it, so the key must survive a power
    // cut. Flushing the file is not enough: its entry in the folder must be on the disk too.
    await syncFolder(dirname(path))
    const { authority } = await readKeyFile(terminal, file)
    await terminal.print(
      invocation.switch('json') ? printableJson({ authority, created }) : authority
    )
    return exitCode.ok
  }
}

/** `dynamesh create`: writes a starter app into a new folder. */
import { createApp } from '../dev/create/create-app.ts'
import type { Command } from '../shell/invocation/command.ts'
import { shellQuoted } from '../shell/invocation/invocation-text.ts'
import { commonFlags } from '../shell/invocation/shared-flags.ts'
import { exitCode } from '../shell/outcome/exit-code.ts'
import { printable, printableJson } from '../../store/support/escape.ts'
import { namedPath } from '../shell/terminal/named-file.ts'

export const createCommand: Command = {
  name: 'create',
  summary: 'Write a small, whole app into a new folder.',
  description: [
    'Writes a React page, an app server with a login, a Dockerfile and a test. FOLDER must be new or empty, and its name becomes that of the cluster.',
    'The app gets its own copy of this dynamesh, in vendor/dynamesh.tgz, which npm makes. docs/tutorial.md explains the app.',
    'With --p2p it writes a static React app with no login and no app server: lists that friends share by a link or a QR code. docs/guides/groups.md explains that one.'
  ],
  arguments: [{ name: 'FOLDER', required: true }],
  flags: {
    p2p: { kind: 'switch', help: 'Write the peer-to-peer app, which needs only a relay.' },
    ...commonFlags
  },
  examples: [
    ['dynamesh create my-app', 'then, in my-app: npm install && npm run dev'],
    ['dynamesh create my-lists --p2p', 'an app for browsers alone'],
    ['dynamesh create .', 'in the current folder, if it is empty']
  ],
  run: async (invocation, terminal) => {
    const given = invocation.argument('FOLDER') ?? ''
    const folder = namedPath(terminal, given)
    const isP2p = invocation.switch('p2p')
    const cluster = await createApp(folder, isP2p ? 'starter-p2p' : 'starter', terminal.interrupted)
    await terminal.print(
      invocation.switch('json')
        ? printableJson(isP2p ? { folder } : { folder, cluster })
        : `The app is in ${printable(folder)}. To run it:\n\n` +
            `  cd ${printable(typedFolder(given))}\n  npm install\n  npm run dev`
    )
    return exitCode.ok
  }
}

/**
 * Quotes a folder's name for a shell. It prefers double quotes, which work on Windows too. A name
 * with a character that a POSIX shell treats specially inside double quotes gets POSIX quoting
 * instead.
 */
export function typedFolder(folder: string): string {
  if (/^[\w./~-]+$/.test(folder)) return folder
  return /[$`!"]/.test(folder) ? shellQuoted(folder) : JSON.stringify(folder)
}

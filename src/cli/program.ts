/**
 * The program behind `dynamesh`: finds the command, lets it run, and turns what comes out into an
 * exit code. The only place that catches everything: an error reaches people as a sentence, never
 * as a stack trace.
 */
import { writingAs, type Via } from '../store/extension/write-author.ts'
import { readFileSync } from 'node:fs'
import process from 'node:process'
import { parseInvocation, usageError } from './shell/invocation/arguments.ts'
import type { Command } from './shell/invocation/command.ts'
import { suggestion } from '../dynamo/core/text/did-you-mean.ts'
import { printableJson } from '../store/support/escape.ts'
import { exitCode, exitCodeOf, interruptedCode } from './shell/outcome/exit-code.ts'
import { toStoreError } from '../platforms/nodejs/control/plain-error.ts'
import { failureJson, failureText } from './shell/outcome/failure.ts'
import { commandHelp, programHelp, type HelpSection } from './shell/invocation/help.ts'
import { BrokenPipe, processTerminal, type Terminal } from './shell/terminal/terminal.ts'

type Loaders = Readonly<Record<string, () => Promise<Command>>>

/**
 * All commands, by the sections of the manual. Only the one that runs is loaded: that halves the
 * time until it begins.
 */
const sections: Readonly<Record<string, Loaders>> = {
  'Building an app': {
    create: async () => (await import('./commands/create.ts')).createCommand,
    browse: async () => (await import('./commands/browse.ts')).browseCommand,
    list: async () => (await import('./commands/list.ts')).listCommand,
    watch: async () => (await import('./commands/watch.ts')).watchCommand,
    import: async () => (await import('./commands/import.ts')).importCommand,
    export: async () => (await import('./commands/export.ts')).exportCommand
  },
  'Running it': {
    status: async () => (await import('./commands/status.ts')).statusCommand,
    top: async () => (await import('./commands/top.ts')).topCommand,
    accounts: async () => (await import('./commands/accounts.ts')).accountsCommand,
    actions: async () => (await import('./commands/actions.ts')).actionsCommand,
    erase: async () => (await import('./commands/erase.ts')).eraseCommand,
    backup: async () => (await import('./commands/backup.ts')).backupCommand,
    restore: async () => (await import('./commands/restore.ts')).restoreCommand,
    undo: async () => (await import('./commands/undo.ts')).undoCommand,
    compact: async () => (await import('./commands/compact.ts')).compactCommand,
    salvage: async () => (await import('./commands/salvage.ts')).salvageCommand,
    members: async () => (await import('./commands/members.ts')).membersCommand,
    plan: async () => (await import('./commands/plan.ts')).planCommand,
    leave: async () => (await import('./commands/leave.ts')).leaveCommand,
    evict: async () => (await import('./commands/evict.ts')).evictCommand,
    repair: async () => (await import('./commands/repair.ts')).repairCommand
  },
  'The parts below': {
    demo: async () => (await import('./commands/demo.ts')).demoCommand,
    start: async () => (await import('./commands/start.ts')).startCommand,
    get: async () => (await import('./commands/get.ts')).getCommand,
    put: async () => (await import('./commands/put.ts')).putCommand,
    delete: async () => (await import('./commands/delete.ts')).deleteCommand,
    keys: async () => (await import('./commands/keys.ts')).keysCommand,
    ring: async () => (await import('./commands/ring.ts')).ringCommand,
    relay: async () => (await import('./commands/relay.ts')).relayCommand,
    secret: async () => (await import('./commands/secret.ts')).secretCommand,
    key: async () => (await import('./commands/key.ts')).keyCommand,
    id: async () => (await import('./commands/id.ts')).idCommand,
    ticket: async () => (await import('./commands/ticket.ts')).ticketCommand,
    revoke: async () => (await import('./commands/revoke.ts')).revokeCommand,
    simulate: async () => (await import('./commands/simulate.ts')).simulateCommand
  }
}
const commands = new Map(Object.values(sections).flatMap(loaders => Object.entries(loaders)))

const allSections = (): Promise<readonly HelpSection[]> =>
  Promise.all(
    Object.entries(sections).map(async ([title, loaders]) => ({
      title,
      commands: await Promise.all(Object.values(loaders).map(load => load()))
    }))
  )

export const allCommands = (): Promise<readonly Command[]> =>
  Promise.all([...commands.values()].map(load => load()))

/** Runs the program in this process and ends it. See `runProgram` for `substitute`. */
export async function main(words: readonly string[], substitute?: Command): Promise<void> {
  const terminal = processTerminal()
  handleUncaughtErrors(terminal, words.includes('--verbose'))
  const code = await runProgram(words, terminal, substitute)
  await Promise.all(
    [process.stdout, process.stderr].map(
      stream => new Promise<void>(resolve => stream.write('', () => resolve()))
    )
  )
  process.exit(code)
}

/**
 * Handles uncaught errors without a stack trace or a misleading exit code. An exception ends the
 * process as an internal error. An unhandled rejection is reported, and a running peer continues.
 */
function handleUncaughtErrors(terminal: Terminal, isVerbose: boolean): void {
  const report = (error: unknown): void =>
    terminal.note(failureText('dynamesh', toStoreError(error), isVerbose))
  process.on('unhandledRejection', report)
  process.on('uncaughtException', error => {
    report(error)
    process.exit(exitCode.internal)
  })
  // Node.js prints its warnings from a default listener. Removing that listener hides them.
  if (!isVerbose) process.removeAllListeners('warning')
}

/**
 * Runs one command line, and returns the exit code. It never rejects. A `substitute` runs in place
 * of the command that the first word names. `npm run simulate` uses that to run a `simulate`
 * command that also has the scenarios of `test/stories/`.
 */
export async function runProgram(
  words: readonly string[],
  terminal: Terminal,
  substitute?: Command
): Promise<number> {
  const [name = '', ...rest] = words
  try {
    return await dispatch(name, rest, terminal, substitute)
  } catch (error) {
    if (error instanceof BrokenPipe) return exitCode.ok
    return fail(error, `dynamesh${commands.has(name) ? ` ${name}` : ''}`, words, terminal)
  }
}

async function dispatch(
  name: string,
  words: readonly string[],
  terminal: Terminal,
  substitute: Command | undefined
): Promise<number> {
  if (name === '--version' || name === '-v') return printed(terminal, version())
  if (name === '--help' || name === '-h' || (name === 'help' && words.length === 0))
    return printed(terminal, programHelp(await allSections(), version()))
  if (name === 'help') return printed(terminal, commandHelp(await findCommand(words[0] ?? '')))
  if (name === '') {
    terminal.note(programHelp(await allSections(), version()))
    return exitCode.usage
  }
  const command = substitute ?? (await findCommand(name))
  const invocation = parseInvocation(command, words)
  if (invocation.switch('help')) return printed(terminal, commandHelp(command))
  const via = originOfWrites.get(name)
  const skipsHooks = invocation.has('no-hooks') || undefined
  return writingAs(via && { via, skipsHooks }, () => command.run(invocation, terminal))
}

/**
 * The commands that write, each with the origin that an entry's history records for its changes.
 */
const originOfWrites = new Map<string, Via>([
  ['import', 'import'],
  ['undo', 'undo'],
  ['browse', 'console'],
  ['put', 'command'],
  ['delete', 'command']
])

async function findCommand(name: string): Promise<Command> {
  const load = commands.get(name)
  if (load !== undefined) return load()
  const names = [...commands.keys()]
  throw usageError(
    `There is no command '${name}'.${suggestion(name, names, 'dynamesh ') || ` There are: ${names.join(', ')}.`}`
  )
}

function fail(
  thrown: unknown,
  command: string,
  words: readonly string[],
  terminal: Terminal
): number {
  const error = toStoreError(thrown)
  terminal.tellParent({ type: 'failed', code: error.code, message: error.message })
  const flags = words.includes('--') ? words.slice(0, words.indexOf('--')) : words
  if (flags.includes('--json')) terminal.note(printableJson(failureJson(command, error)))
  else terminal.note(failureText(command, error, flags.includes('--verbose')))
  if (terminal.interrupted.aborted) return interruptedCode(terminal.interrupted)
  return exitCodeOf(error, command)
}

async function printed(terminal: Terminal, text: string): Promise<number> {
  await terminal.print(text)
  return exitCode.ok
}

/** The version of this package. */
function version(): string {
  const manifest: unknown = JSON.parse(
    readFileSync(new URL('../../package.json', import.meta.url), 'utf8')
  )
  return typeof manifest === 'object' && manifest !== null && 'version' in manifest
    ? String(manifest.version)
    : 'unknown'
}

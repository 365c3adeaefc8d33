/**
 * A {@link Terminal} for tests. It records output; the test supplies standard input and the stop
 * signal.
 */
import { runProgram } from '../../../src/cli/program.ts'
import { printableLines } from '../../../src/store/support/escape.ts'
import type { ParentMessage, Terminal } from '../../../src/cli/shell/terminal/terminal.ts'

export interface TestTerminalOptions {
  readonly stdin?: Uint8Array | string
  /** What a person types at the terminal, in place of `stdin`. */
  readonly typed?: string
  readonly isTerminal?: boolean
  readonly folder?: string
  readonly environment?: Terminal['environment']
  readonly interrupted?: AbortSignal
  /** Gets each printed text at once, for a command that keeps running. */
  readonly onPrint?: (text: string) => void
}

/** The output and exit code of a program. */
export interface ProgramResult {
  readonly code: number
  readonly stdout: Buffer
  readonly text: string
  readonly stderr: string
  readonly messages: readonly ParentMessage[]
}

/** Unless a test names an environment, `backup FILE` and `restore FILE` get this one. */
export const withSecret = { DYNAMESH_BACKUP_SECRET: 'a secret that is only for tests' }

/** Runs a command line within this process. */
export async function runCommand(
  words: readonly string[],
  options: TestTerminalOptions = {}
): Promise<ProgramResult> {
  const output: Uint8Array[] = []
  const notes: string[] = []
  const messages: ParentMessage[] = []
  const input = options.stdin ?? options.typed
  const terminal: Terminal = {
    stdin: once(typeof input === 'string' ? Buffer.from(input) : input),
    stdinIsTerminal: options.stdin === undefined,
    stdoutIsTerminal: options.isTerminal ?? false,
    stderrIsTerminal: options.isTerminal ?? false,
    folder: options.folder ?? process.cwd(),
    environment:
      options.environment ??
      (/^(backup|restore)$/.test(words[0] ?? '') && words[1]?.startsWith('--') === false
        ? withSecret
        : {}),
    interrupted: options.interrupted ?? new AbortController().signal,
    print: async text => {
      output.push(Buffer.from(`${printableLines(text)}\n`))
      options.onPrint?.(text)
    },
    printBytes: async bytes => void output.push(Buffer.from(bytes)),
    makeOutputPrivate: () => undefined,
    redraw: line => void (options.isTerminal === true ? notes.push(`\r${line}`) : 0),
    note: text => void notes.push(`${printableLines(text)}\n`),
    tellParent: message => void messages.push(message)
  }
  const code = await runProgram(words, terminal)
  const stdout = Buffer.concat(output)
  return { code, stdout, text: stdout.toString(), stderr: notes.join(''), messages }
}

async function* once(bytes: Uint8Array | undefined): AsyncIterable<Uint8Array> {
  if (bytes !== undefined) yield bytes
}

/**
 * A logger that prints a peer's diagnostics on standard error, so that standard output has only
 * results. Each warning is printed once, and not at every new attempt. The other levels need
 * --verbose.
 */
import { commandWords } from '../outcome/command-words.ts'
import { printable, printableJson } from '../../../store/support/escape.ts'
import { shortPeer } from './short-peer.ts'
import type { Terminal } from '../terminal/terminal.ts'

type Details = Readonly<Record<string, unknown>>

/** What a peer calls with its diagnostics; the `logger` option of `createPeer`. */
export interface TerminalLogger {
  debug(message: string, details?: Details): void
  info(message: string, details?: Details): void
  warn(message: string, details?: Details): void
}

/** Where warnings go; the default is a line on standard error. */
export type WarningSink = (text: string, message: string, details: Details) => void

/**
 * How many different warnings are remembered as printed. Beyond this number the oldest is
 * forgotten, and may be printed again.
 */
const warningsMax = 256

export function terminalLogger(
  terminal: Terminal,
  isVerbose: boolean,
  sink: WarningSink = text => terminal.note(text)
): TerminalLogger {
  if (isVerbose) {
    const write =
      (level: string) =>
      (message: string, details?: Details): void =>
        terminal.note(
          `${level}: ${printable(message)}${details === undefined ? '' : ` ${printableJson(details)}`}`
        )
    return { debug: write('debug'), info: write('info'), warn: write('warning') }
  }
  const printed = new Set<string>()
  const quiet = (): void => {}
  const warn = (message: string, details: Details = {}): void => {
    const text = warningText(message, details)
    if (printed.has(text)) return
    const [oldest] = printed
    if (printed.size >= warningsMax && oldest !== undefined) printed.delete(oldest)
    printed.add(text)
    sink(text, message, details)
  }
  return { debug: quiet, info: quiet, warn }
}

/** The text of a warning: its error message if it has one, otherwise its details. */
function warningText(message: string, { peer, code, ...details }: Details): string {
  const from = typeof peer === 'string' ? ` (${shortPeer(peer)})` : ''
  if (typeof details['message'] === 'string')
    return `warning: ${printable(commandWords(details['message']))}${typeof code === 'string' ? ` [${code}]` : ''}${printable(from)}`
  const rest = Object.entries(details)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) =>
      typeof value === 'string' ? value : `${name} ${JSON.stringify(value)}`
    )
  const parts = [message, code, rest.join(', ')].filter(
    part => typeof part === 'string' && part !== ''
  )
  return `warning: ${printable(parts.join(': '))}${printable(from)}`
}

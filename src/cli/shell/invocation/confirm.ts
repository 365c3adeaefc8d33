/** Asks a person before a command destroys something. */
import { StoreError } from '../../../dynamo/core/errors.ts'
import type { Flags, Invocation } from './command.ts'
import { untilInterrupted, type Terminal } from '../terminal/terminal.ts'

export const confirmFlags: Flags = {
  yes: { kind: 'switch', short: 'y', help: 'Do not ask before data is replaced or deleted.' }
}

/** Throws `ERR_USAGE` unless the answer is yes. A script cannot be asked, so it needs --yes. */
export async function confirm(
  invocation: Invocation,
  terminal: Terminal,
  question: string
): Promise<void> {
  if (invocation.switch('yes')) return
  if (!terminal.stdinIsTerminal)
    throw new StoreError('ERR_USAGE', `${question} If so, add --yes. Nothing was changed.`)
  terminal.note(`${question} [y/N]`)
  const answer = await Promise.race([typedLine(terminal), untilInterrupted(terminal)])
  if (!/^y(es)?$/i.test(answer?.trim() ?? ''))
    throw new StoreError('ERR_USAGE', 'The answer was not yes. Nothing was changed.')
}

/**
 * Reads one typed line. A terminal delivers a line at a time, so one chunk is enough. The iterator
 * is not ended, because that would close the stream before the next question.
 */
async function typedLine({ stdin }: Terminal): Promise<string> {
  const typed = await stdin[Symbol.asyncIterator]().next()
  return typed.done === true ? '' : new TextDecoder().decode(typed.value)
}

/**
 * Reads the value of a `put`, byte for byte: from --value, a file, or standard input. No more than
 * `valueBytesMax` is kept in memory, and a larger value is refused.
 */
import { open } from 'node:fs/promises'
import { resolve } from 'node:path'
import { StoreError } from '../../../dynamo/core/errors.ts'
import { valueBytesMax } from '../../../dynamo/core/limits.ts'
import { usageError } from '../../shell/invocation/arguments.ts'
import type { Invocation } from '../../shell/invocation/command.ts'
import { reason } from '../../shell/terminal/named-file.ts'
import { typedBytes } from './request-options.ts'
import type { Terminal } from '../../shell/terminal/terminal.ts'

/** Oversized standard input is counted up to this limit, to report its size. */
const countedBytesMax: number = 16 * valueBytesMax

/** Reads the value that the invocation names. */
export async function readValue(invocation: Invocation, terminal: Terminal): Promise<Uint8Array> {
  const text = invocation.text('value')
  const file = invocation.argument('FILE')
  if (text !== undefined && file !== undefined)
    throw usageError(`The value is given twice: by --value and as the file ${file}.`)
  if (text !== undefined)
    return checked(typedBytes(text, '--value', 'give it as a FILE or on standard input'), '--value')
  if (file !== undefined && file !== '-')
    return interruptible(terminal, file, readFileBounded(terminal, file))
  if (file === undefined && terminal.stdinIsTerminal)
    throw usageError(
      'put needs a value: --value TEXT, a FILE, or - to type it here and end with Ctrl-D.'
    )
  const value = await interruptible(
    terminal,
    'standard input',
    collect(terminal.stdin, 'Standard input')
  )
  // A script that forgets to give the value often has an empty standard input, and would store an
  // empty value unnoticed. So a note is printed, unless `-` has asked for standard input.
  if (file === undefined && value.length === 0)
    terminal.note(
      '(standard input is empty, so the value is empty; another is given by --value TEXT or a FILE)'
    )
  return value
}

async function readFileBounded(terminal: Terminal, file: string): Promise<Uint8Array> {
  try {
    await using handle = await open(resolve(terminal.folder, file), 'r')
    const { size } = await handle.stat()
    if (size > valueBytesMax) throw tooLarge(file, `${size}`)
    return await collect(handle.createReadStream({ autoClose: false }), file)
  } catch (error) {
    if (error instanceof StoreError) throw error
    throw new StoreError(
      'ERR_IO',
      `${file} cannot be read: ${reason(error)}. Nothing was written. A text is given by --value.`,
      {
        cause: error
      }
    )
  }
}

/** Lets Ctrl-C end a read, because a pipe, named or not, may never end. */
async function interruptible(
  terminal: Terminal,
  what: string,
  reading: Promise<Uint8Array>
): Promise<Uint8Array> {
  const finished = new AbortController()
  const interruption = new Promise<never>((_, reject) => {
    const refuse = (): void =>
      reject(
        new StoreError('ERR_ABORTED', `Interrupted while reading ${what}; nothing was written.`)
      )
    terminal.interrupted.addEventListener('abort', refuse, { once: true, signal: finished.signal })
    if (terminal.interrupted.aborted) refuse()
  })
  try {
    return await Promise.race([reading, interruption])
  } finally {
    finished.abort()
  }
}

async function collect(source: AsyncIterable<Uint8Array>, what: string): Promise<Uint8Array> {
  const parts: Uint8Array[] = []
  let bytes = 0
  for await (const part of source) {
    bytes += part.length
    if (bytes <= valueBytesMax) parts.push(part)
    if (bytes > countedBytesMax) throw tooLarge(what, `more than ${countedBytesMax}`)
  }
  if (bytes > valueBytesMax) throw tooLarge(what, `${bytes}`)
  return Buffer.concat(parts)
}

function checked(value: Uint8Array, what: string): Uint8Array {
  if (value.length > valueBytesMax) throw tooLarge(what, `${value.length}`)
  return value
}

function tooLarge(what: string, size: string): StoreError {
  return new StoreError(
    'ERR_VALUE_TOO_LARGE',
    `${what} has ${size} bytes and a value may have ${valueBytesMax}. Nothing was written.`
  )
}

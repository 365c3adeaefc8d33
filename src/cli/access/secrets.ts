/**
 * The cluster's secret as the command line gets it: from a file or the environment, never from an argument, which other users of this
 * machine can read.
 */
import { decodeUtf8 } from '../terminal/escape.ts'
import { StoreError } from '../../core/errors.ts'
import type { PeerOptions } from '../../store/api.ts'
import type { Invocation } from '../invocation/command.ts'
import { readNamedFile, reason } from '../terminal/named-file.ts'
import type { Terminal } from '../terminal/terminal.ts'

/** Variable that holds the secret. */
export const secretVariable = 'DYNAMESH_SECRET'
const fileBytesMax = 16 * 1024

/** The options `secret` and `open` of a peer that a command starts. Of several lines in the file the first is the new secret. */
export async function entryOptions(invocation: Invocation, terminal: Terminal): Promise<Pick<PeerOptions, 'secret' | 'open'>> {
  const open = invocation.switch('open') ? { open: true } : {}
  const file = invocation.text('secret-file')
  const given = file === undefined ? terminal.environment[secretVariable] : await textOf(terminal, file)
  const secret = (given ?? '').split(/\r?\n/).filter(line => line.trim() !== '')
  if (file !== undefined && secret.length === 0)
    throw new StoreError('ERR_SECRET_WEAK', `${file} is empty: "dynamesh secret > ${file}" puts a secret there.`)
  return secret.length === 0 ? open : { secret, ...open }
}

async function textOf(terminal: Terminal, file: string): Promise<string> {
  const bytes = await readNamedFile(terminal, file, fileBytesMax).catch((error: unknown) => {
    throw unread(terminal, error)
  })
  const text = bytes.length > fileBytesMax ? undefined : decodeUtf8(bytes)
  if (text === undefined) throw new StoreError('ERR_SECRET_WEAK', `${file} holds no secret: it takes text, one secret a line.`)
  return text
}

/** Quotes neither the file name nor the system error that contains it: the user may have passed the secret itself. */
function unread({ folder }: Terminal, error: unknown): StoreError {
  const why = reason(error instanceof Error ? error.cause : error)
  return new StoreError(
    'ERR_IO',
    `The file that --secret-file names cannot be read from ${folder}: ${why}. It takes a file's name, not the secret itself.`
  )
}

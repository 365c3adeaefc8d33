/**
 * Secrets, keys and tickets for the command line: from a file or the environment, never from an argument, which other users of this
 * machine can read.
 */
import { usageError } from '../invocation/arguments.ts'
import { decodeUtf8 } from '../terminal/escape.ts'
import { StoreError } from '../../core/errors.ts'
import type { PeerOptions } from '../../store/api/options.ts'
import type { Invocation } from '../invocation/command.ts'
import { readNamedFile, reason } from '../terminal/named-file.ts'
import type { Terminal } from '../terminal/terminal.ts'

/** Variable that holds the secret. */
export const secretVariable = 'DYNAMESH_SECRET'
const fileBytesMax = 32 * 1024

type EntryOptions = Pick<PeerOptions, 'secret' | 'open' | 'authority' | 'ticket'>

/** How a peer that a command starts gets in. Of several lines in the file the first is the new secret. */
export async function entryOptions(invocation: Invocation, terminal: Terminal): Promise<EntryOptions> {
  const others = { ...(invocation.switch('open') ? { open: true } : {}), ...(await authorityOptions(invocation, terminal)) }
  const file = invocation.text('secret-file')
  const given = file === undefined ? terminal.environment[secretVariable] : await readPrivateFile(terminal, file, 'secret')
  const secret = (given ?? '').split(/\r?\n/).filter(line => line.trim() !== '')
  if (file !== undefined && secret.length === 0)
    throw new StoreError('ERR_SECRET_WEAK', `${file} is empty: "dynamesh secret > ${file}" puts a secret there.`)
  return secret.length === 0 ? others : { secret, ...others }
}

/** The key from --key-file or the environment. */
export async function clusterKey(invocation: Invocation, terminal: Terminal): Promise<string | undefined> {
  const file = invocation.text('key-file')
  return file === undefined ? terminal.environment['DYNAMESH_KEY'] : readPrivateFile(terminal, file, 'key')
}

/** The ticket's file is read again for each renewal. A holder of the key is an operator, and issues its own tickets. */
async function authorityOptions(invocation: Invocation, terminal: Terminal): Promise<EntryOptions> {
  const cluster = invocation.text('cluster') ?? ''
  // Only `start` has these flags: the peer of any other command has a new id each time.
  const authority = invocation.has('authority') ? invocation.list('authority') : []
  const file = invocation.has('ticket-file') ? invocation.text('ticket-file') : undefined
  if (file !== undefined && authority.length > 0) return { authority, ticket: () => readPrivateFile(terminal, file, 'ticket') }
  const key = file === undefined ? await clusterKey(invocation, terminal) : undefined
  if (key === undefined && (file !== undefined || authority.length > 0)) throw usageError('--authority and --ticket-file go together.')
  if (key === undefined) return {}
  const { authorityOf, issueTicket } = await import('../../platforms/nodejs/authority.ts')
  return { authority: [authorityOf(key), ...authority], ticket: ({ peerId }) => issueTicket(key, { cluster, peerId, role: 'operator' }) }
}

export async function readPrivateFile(terminal: Terminal, file: string, what: 'secret' | 'key' | 'ticket'): Promise<string> {
  const bytes = await readNamedFile(terminal, file, fileBytesMax).catch((error: unknown) => {
    throw unread(terminal, error, what)
  })
  const text = bytes.length > fileBytesMax ? undefined : decodeUtf8(bytes)
  if (text === undefined) throw new StoreError('ERR_SECRET_WEAK', `${file} holds no ${what}: it takes text, one ${what} a line.`)
  return text
}

/** Quotes neither the file name nor the system error that contains it: the user may have passed the secret itself. */
function unread({ folder }: Terminal, error: unknown, what: string): StoreError {
  const why = reason(error instanceof Error ? error.cause : error)
  return new StoreError(
    'ERR_IO',
    `The file that --${what}-file names cannot be read from ${folder}: ${why}. It takes a file's name, not the ${what} itself.`
  )
}

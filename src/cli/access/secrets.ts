/**
 * Secrets, keys and tickets for the command line: from a file or the environment, never from an
 * argument, which other users of this machine can read.
 *
 * A cluster admits peers either by a shared *secret*, or by *tickets*: access tokens that are
 * signed with its *key*, whose public half is the *authority*.
 */
import { usageError } from '../shell/invocation/arguments.ts'
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import type { PeerOptions } from '../../store/api/options.ts'
import type { Invocation } from '../shell/invocation/command.ts'
import { reason } from '../shell/terminal/named-file.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'
import { readTextFile } from '../shell/terminal/text-file.ts'
import { secretsIn } from './secret-lines.ts'

/** The environment variable that holds the secret. */
export const secretVariable = 'DYNAMESH_SECRET'
const keyVariable = 'DYNAMESH_KEY'
const fileBytesMax = 256 * 1024

type CredentialOptions = Pick<PeerOptions, 'secret' | 'open' | 'authority' | 'ticket'>

/**
 * Returns the credentials of a peer that a command starts: a secret or `--open`, or else an
 * authority. It throws if both kinds are given. While a secret is being replaced, there are several
 * secrets, and the first is the new one.
 */
export async function credentialOptions(
  invocation: Invocation,
  terminal: Terminal
): Promise<CredentialOptions> {
  const secret = await secrets(invocation, terminal)
  const secretOptions = {
    ...(secret.length === 0 ? {} : { secret }),
    ...(invocation.switch('open') ? { open: true } : {})
  }
  if (secret.length === 0 && !invocation.switch('open'))
    return authorityOptions(invocation, terminal)
  // Beside a secret or `--open`, an empty DYNAMESH_KEY counts as unset, because a container's
  // template leaves unused variables empty.
  const isKeyEmpty = !invocation.has('key-file') && terminal.environment[keyVariable]?.trim() === ''
  if (isKeyEmpty) return { ...secretOptions, ...ticketOptions(invocation, terminal) }
  // A secret or `--open` is given. The settings of an authority are read only to report a conflict,
  // if there are any.
  const byAuthority = await authorityOptions(invocation, terminal)
  if (byAuthority.authority === undefined) return secretOptions
  throw conflictError(invocation, secret.length > 0)
}

/** Names the two settings that conflict: the secret or `--open`, and what gives the authority. */
function conflictError(invocation: Invocation, hasSecret: boolean): StoreError {
  const source = invocation.has('secret-file') ? '--secret-file' : `the variable ${secretVariable}`
  const secretSetting = hasSecret ? source : '--open'
  const flag = ['ticket-file', 'key-file'].find(name => invocation.has(name))
  const authoritySetting = flag === undefined ? `the variable ${keyVariable}` : `--${flag}`
  return new StoreError(
    'ERR_OPTIONS',
    `Both ${secretSetting} and ${authoritySetting} are given, but a cluster with an authority has no secret and is not open. Take one of them away.`
  )
}

async function secrets(invocation: Invocation, terminal: Terminal): Promise<readonly string[]> {
  const file = invocation.text('secret-file')
  if (file === undefined)
    return secretsIn(terminal.environment[secretVariable] ?? '', `the variable ${secretVariable}`)
  const found = secretsIn(await readPrivateFile(terminal, file, 'secret'), file)
  if (found.length === 0)
    throw new StoreError(
      'ERR_SECRET_WEAK',
      `${file} is empty: "dynamesh secret > ${file}" puts a secret there.`
    )
  return found
}

/** The key from --key-file or the environment, and the authority that belongs to it. */
export async function clusterKey(
  invocation: Invocation,
  terminal: Terminal
): Promise<ClusterKey | undefined> {
  const file = invocation.text('key-file')
  if (file !== undefined) return readKeyFile(terminal, file)
  const key = terminal.environment[keyVariable]
  return key === undefined ? undefined : checkedKey(key, `The variable ${keyVariable}`)
}

export interface ClusterKey {
  readonly key: string
  readonly authority: string
}

export async function readKeyFile(terminal: Terminal, file: string): Promise<ClusterKey> {
  return checkedKey(await readPrivateFile(terminal, file, 'key'), file)
}

async function checkedKey(key: string, source: string): Promise<ClusterKey> {
  if (key.trim() === '')
    throw new StoreError(
      'ERR_OPTIONS',
      `${source} is empty. It takes the key that "dynamesh key" made.`
    )
  const { authorityOf } = await import('../../platforms/nodejs/authority.ts')
  try {
    return { key, authority: authorityOf(key) }
  } catch (error) {
    throw isStoreError(error) ? new StoreError(error.code, `${source}: ${error.message}`) : error
  }
}

/**
 * The credentials for a cluster with an authority. A peer that is given the key signs its own
 * tickets, with the role of an operator. Any other reads its ticket from a file.
 */
async function authorityOptions(
  invocation: Invocation,
  terminal: Terminal
): Promise<CredentialOptions> {
  const signingKey = invocation.has('ticket-file')
    ? undefined
    : await clusterKey(invocation, terminal)
  if (signingKey === undefined) return ticketOptions(invocation, terminal)
  const cluster = invocation.text('cluster') ?? ''
  const { issueTicket } = await import('../../platforms/nodejs/authority.ts')
  return {
    authority: [signingKey.authority, ...namedAuthorities(invocation)],
    ticket: ({ peerId }) => issueTicket(signingKey.key, { cluster, peerId, role: 'operator' })
  }
}

/** The ticket's file is read again for each renewal. */
function ticketOptions(invocation: Invocation, terminal: Terminal): CredentialOptions {
  const authority = namedAuthorities(invocation)
  const file = invocation.has('ticket-file') ? invocation.text('ticket-file') : undefined
  if (file !== undefined && authority.length > 0)
    return { authority, ticket: () => readPrivateFile(terminal, file, 'ticket') }
  if (file !== undefined || authority.length > 0)
    throw usageError('--authority and --ticket-file go together.')
  return {}
}

/**
 * Only `start` has --authority and --ticket-file. A ticket is issued for one peer id, and the peer
 * of any other command has a new id each time.
 */
function namedAuthorities(invocation: Invocation): readonly string[] {
  return invocation.has('authority') ? invocation.list('authority') : []
}

/** The text of the file that the flag `--<what>-file` names. */
export function readPrivateFile(
  terminal: Terminal,
  file: string,
  what: 'secret' | 'key' | 'ticket' | 'http-token' | 'invite'
): Promise<string> {
  return readTextFile(
    terminal,
    file,
    fileBytesMax,
    what === 'invite' ? 'ERR_INVITE' : 'ERR_SECRET_WEAK'
  ).catch((error: unknown) => {
    throw isStoreError(error) && error.code === 'ERR_IO'
      ? unreadableError(terminal, error, what)
      : error
  })
}

/**
 * Quotes neither the file name nor the system error that contains it: the user may have passed the
 * secret itself.
 */
function unreadableError({ folder }: Terminal, { cause }: StoreError, what: string): StoreError {
  return new StoreError(
    'ERR_IO',
    `The file that --${what}-file names cannot be read from ${folder}: ${reason(cause)}. It takes a file's name, not the ${what.replace('http-', '')} itself.`
  )
}

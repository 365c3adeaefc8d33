/** Which cluster a command joins: that of an invite link, or the one that its flags describe. */
import { isStoreError, StoreError } from '../../dynamo/core/errors.ts'
import type { Invite } from '../../store/api/invite.ts'
import type { PeerOptions } from '../../store/api/options.ts'
import { usageError } from '../shell/invocation/arguments.ts'
import type { Invocation } from '../shell/invocation/command.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'
import { credentialOptions, readPrivateFile } from './secrets.ts'

const inviteVariable = 'DYNAMESH_INVITE'
/** What to do when a command finds nobody in a group who can answer it. */
export const alwaysOnCopyRemedy =
  'Run an always-on copy with "dynamesh start --invite-file FILE --data FOLDER", which gets the data from the mailbox, and give this command --data FOLDER.'
/** The flags that would contradict an invite. */
const SET_BY_INVITE = [
  'cluster',
  'secret-file',
  'key-file',
  'authority',
  'ticket-file',
  'open',
  'partitions',
  'replicas'
]

export interface ClusterOptions extends Pick<
  PeerOptions,
  'cluster' | 'secret' | 'open' | 'authority' | 'ticket' | 'partitions' | 'replicas'
> {
  readonly relays: readonly string[]
}

/** The flag that makes a command a client over the network, if one is given. */
export function networkFlag(invocation: Invocation): string | undefined {
  return ['join', 'relay', 'invite-file'].find(flag => invocation.has(flag))
}

/**
 * True if the command joins the cluster over the network, and false if it asks the peer of a data
 * folder. An invite in `DYNAMESH_INVITE` is ignored if --data is given.
 */
export function isOverNetwork(invocation: Invocation, terminal: Terminal): boolean {
  if (networkFlag(invocation) !== undefined) return true
  const takesInvite = Object.hasOwn(invocation.command.flags, 'invite-file')
  return takesInvite && !invocation.has('data') && hasInvite(invocation, terminal)
}

/** True if `dynamesh start` is told where to find other members. */
export function isJoining(invocation: Invocation, terminal: Terminal): boolean {
  return (
    ['join', 'relay'].some(flag => invocation.list(flag).length > 0) ||
    invocation.switch('lan') ||
    hasInvite(invocation, terminal)
  )
}

export function hasInvite(invocation: Invocation, { environment }: Terminal): boolean {
  // An empty variable counts as not set, because a container's template may define it without a
  // value.
  return invocation.has('invite-file') || (environment[inviteVariable] ?? '').trim() !== ''
}

/** Returns the cluster's options, or `undefined` if neither an invite nor --cluster is given. */
export async function clusterOptions(
  invocation: Invocation,
  terminal: Terminal
): Promise<ClusterOptions | undefined> {
  const relays = invocation.list('relay')
  if (hasInvite(invocation, terminal)) {
    const invite = await givenInvite(invocation, terminal)
    return relays.length === 0 ? invite : { ...invite, relays }
  }
  const cluster = invocation.text('cluster')
  if (cluster === undefined) return undefined
  return {
    cluster,
    ...(await credentialOptions(invocation, terminal)),
    relays,
    partitions: invocation.number('partitions'),
    replicas: invocation.numberOrAll('replicas')
  }
}

async function givenInvite(invocation: Invocation, terminal: Terminal): Promise<Invite> {
  const file = invocation.text('invite-file')
  const stray = SET_BY_INVITE.find(flag => invocation.has(flag))
  if (stray !== undefined)
    throw usageError(
      `Both --${stray} and ${file === undefined ? `the variable ${inviteVariable}` : '--invite-file'} are given, but an invite describes its cluster completely. Take one of them away.`
    )
  return file === undefined
    ? inviteIn(terminal.environment[inviteVariable] ?? '', `The variable ${inviteVariable}`)
    : inviteIn(await readPrivateFile(terminal, file, 'invite'), file)
}

async function inviteIn(text: string, source: string): Promise<Invite> {
  const { readInvite } = await import('../../store/engine/invite/invite.ts')
  let invite: Invite | undefined
  try {
    // Comment lines are dropped. A comment has a space after its `#`, and a link's fragment has
    // none.
    invite = readInvite(text.replace(/^#[ \t].*/gm, ''))
  } catch (error) {
    throw isStoreError(error) ? new StoreError(error.code, `${source}: ${error.message}`) : error
  }
  if (invite !== undefined) return invite
  if (text.includes('#invitation='))
    throw new StoreError(
      'ERR_INVITE',
      `${source} has an invitation for one person. A command takes the group's own link.`
    )
  throw new StoreError(
    'ERR_INVITE',
    `${source} has no invite. It takes the whole link, with the part after "#". In a shell, put the link in quotes.`
  )
}

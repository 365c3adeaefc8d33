/**
 * Connects a command to the cluster, in the way that its flags specify. It either uses the control
 * socket of a peer that runs on this machine, or starts a client peer that joins over the network.
 */
import type { Access, LocalAccess } from './access.ts'
import { usageError } from '../shell/invocation/arguments.ts'
import type { Invocation } from '../shell/invocation/command.ts'
import { clusterOptions, isOverNetwork, networkFlag } from './cluster-options.ts'
import { controlClient } from './control/client.ts'
import { dataFolderDefault } from '../shell/invocation/shared-flags.ts'
import { namedPath } from '../shell/terminal/named-file.ts'
import type { Terminal } from '../shell/terminal/terminal.ts'

/** Gives `use` the peer that the flags name, and closes it afterwards. */
export async function withAccess<Result>(
  invocation: Invocation,
  terminal: Terminal,
  use: (access: Access) => Promise<Result>
): Promise<Result> {
  const access = await openAccess(invocation, terminal)
  try {
    return await use(access)
  } finally {
    await access.close()
  }
}

/** The peer that runs on the folder of --data. */
export function localAccess(invocation: Invocation, terminal: Terminal): Promise<LocalAccess> {
  return controlClient(dataFolder(invocation, terminal), { signal: terminal.interrupted })
}

export function dataFolder(invocation: Invocation, terminal: Terminal): string {
  return namedPath(terminal, invocation.text('data') ?? dataFolderDefault)
}

async function openAccess(invocation: Invocation, terminal: Terminal): Promise<Access> {
  if (!isOverNetwork(invocation, terminal)) {
    const stray = ['cluster', 'partitions', 'replicas', 'secret-file', 'key-file', 'open'].find(
      name => invocation.has(name)
    )
    if (stray !== undefined)
      throw usageError(
        `--${stray} is for a client over the network; add --join ADDR, or leave it out to ask the peer of --data.`
      )
    return localAccess(invocation, terminal)
  }
  const flag = networkFlag(invocation)
  if (invocation.has('data'))
    throw usageError(
      `--data asks a peer on this machine and --${flag} asks one over the network; give one of them.`
    )
  const cluster = await clusterOptions(invocation, terminal)
  if (cluster === undefined)
    throw usageError(`--${flag} needs --cluster NAME, the name of the cluster to join.`)
  const { clientPeer } = await import('./client-peer.ts')
  return clientPeer(invocation, terminal, cluster)
}

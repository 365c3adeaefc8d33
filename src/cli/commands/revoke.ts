/** `dynamesh revoke`: locks a peer out. */
import { StoreError } from '../../core/errors.ts'
import { withAccess } from '../access/open-access.ts'
import type { Command } from '../invocation/command.ts'
import { accessFlags, commonFlags } from '../invocation/shared-flags.ts'
import { exitCode } from '../outcome/exit-code.ts'
import { printableJson } from '../terminal/escape.ts'

export const revokeCommand: Command = {
  name: 'revoke',
  summary: 'Lock a peer out, whatever ticket it shows.',
  description: [
    'All peers close their connections to PEER and refuse it from then on. Others take over its partitions. PEER is a whole peer id, or the end of that of a member. This cannot be undone.',
    'With an authority only an operator may revoke: use --join and --key-file. With a secret, the secret must be replaced as well.'
  ],
  arguments: [{ name: 'PEER', required: true }],
  flags: { ...accessFlags, ...commonFlags },
  examples: [
    ['dynamesh revoke 3dkYq8tBvW', 'through the peer on this machine'],
    ['dynamesh revoke 12D3Koo… --cluster shop --key-file shop.key --join /ip4/127.0.0.1/tcp/4301', 'as the holder of the key']
  ],
  run: async (invocation, terminal) => {
    const result = await withAccess(invocation, terminal, access => access.revoke(invocation.argument('PEER') ?? '', terminal.interrupted))
    if (!result.confirmed)
      throw new StoreError('ERR_NETWORK', 'No other member confirmed the revocation. Try again.', { outcome: 'indeterminate' })
    if (!invocation.switch('json')) for (const warning of result.warnings) terminal.note(`warning: ${warning}`)
    await terminal.print(
      invocation.switch('json') ? printableJson(result, 2) : `${result.peerId} ${result.changed ? 'is revoked' : 'was revoked already'}`
    )
    return exitCode.ok
  }
}

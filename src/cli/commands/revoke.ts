/** `dynamesh revoke`: locks a peer out, or ends the tickets of a client. */
import { StoreError } from '../../dynamo/core/errors.ts'
import { withAccess } from '../access/open-access.ts'
import type { Command } from '../shell/invocation/command.ts'
import { accessFlags, commonFlags } from '../shell/invocation/shared-flags.ts'
import { exitCode } from '../shell/outcome/exit-code.ts'
import { printableJson } from '../../store/support/escape.ts'

export const revokeCommand: Command = {
  name: 'revoke',
  summary: 'Lock a peer out, whatever ticket it shows.',
  description: [
    'All peers close their connections to PEER and refuse it from then on. Others take over its partitions. PEER is a whole peer id, or the end of that of a member. This cannot be undone.',
    'With an authority only an operator may revoke: use --join and --key-file. With a secret, the secret must be replaced as well.',
    'With --tickets, only the tickets that the client PEER was issued until now are ended. It fetches a new one, and goes on with the grants of that.'
  ],
  arguments: [{ name: 'PEER', required: true }],
  flags: {
    tickets: {
      kind: 'switch',
      help: 'End only the present tickets of a client, after its grants have changed.'
    },
    ...accessFlags,
    ...commonFlags
  },
  examples: [
    ['dynamesh revoke 3dkYq8tBvW', 'through the peer on this machine'],
    [
      'dynamesh revoke 12D3Koo… --cluster shop --key-file shop.key --join /ip4/127.0.0.1/tcp/4301',
      'as the holder of the key'
    ]
  ],
  run: async (invocation, terminal) => {
    const peer = invocation.argument('PEER') ?? ''
    const { outcome, ...result } = await withAccess(invocation, terminal, async access => {
      if (invocation.switch('tickets'))
        return {
          ...(await access.expireTickets(peer, terminal.interrupted)),
          outcome: 'needs a new ticket'
        }
      const revoked = await access.revoke(peer, terminal.interrupted)
      return { ...revoked, outcome: revoked.changed ? 'is revoked' : 'was revoked already' }
    })
    if (!result.confirmed)
      throw new StoreError('ERR_NETWORK', 'No other member confirmed the revocation. Try again.', {
        outcome: 'indeterminate'
      })
    if (!invocation.switch('json'))
      for (const warning of result.warnings) terminal.note(`warning: ${warning}`)
    await terminal.print(
      invocation.switch('json') ? printableJson(result, 2) : `${result.peerId} ${outcome}`
    )
    return exitCode.ok
  }
}

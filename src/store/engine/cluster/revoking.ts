/**
 * The calls `revoke`, which bans a peer, and `expireTickets`, which ends the access tokens
 * (*tickets*) that a client has got so far. Each publishes a signed statement to the cluster. The
 * caller has already checked that this peer is an operator.
 */
import { StoreError } from '../../../dynamo/core/errors.ts'
import { isKeyId, type PeerId } from '../../../dynamo/core/identifiers.ts'
import { cutoffsMax, revocationsMax } from '../../../dynamo/core/limits.ts'
import { memberNamed } from '../../../dynamo/core/members/member-name.ts'
import type { MemberRun } from '../driver/run.ts'
import type { ExpireTicketsResult, RevokeResult } from '../../api/access.ts'

const replaceSecret =
  'The revoked peer still knows the secret, and can come back under another id. Replace the secret as well.'

/**
 * Bans the peer with this id or name. With `onlyClient` it refuses to ban a member. That is the
 * default in a cluster with an authority, whose apps learn peer ids from their visitors. Say that
 * Ben asks Ada's site for a ticket, and names a server's id as his own. If she then bans his
 * devices, she must not lock that server out.
 */
export async function revoke(
  run: MemberRun,
  name: string,
  onlyClient: boolean | undefined,
  signal: AbortSignal | undefined
): Promise<RevokeResult> {
  const { ringPeer, options, clock } = run
  const { revocations, operator } = ringPeer
  if (ringPeer.gate.isOpen)
    throw new StoreError(
      'ERR_SECRET_REQUIRED',
      'This cluster lets everybody in, so nobody can be revoked. Give it a secret or an authority.'
    )
  const peerId = isKeyId(name) ? (name as PeerId) : memberNamed(ringPeer.view.all(), name).peerId
  if (peerId === ringPeer.self)
    throw new StoreError('ERR_MEMBER_SELF', 'A peer cannot revoke itself. Ask another one.', {
      details: { peerId }
    })
  if ((onlyClient ?? options.authorities.length > 0) && ringPeer.view.get(peerId) !== undefined)
    throw new StoreError(
      'ERR_FORBIDDEN',
      `${peerId} is a member, not a client. Nothing was revoked. To revoke a member, pass onlyClient: false.`,
      { details: { peerId } }
    )
  // The list of revocations is bounded. Revoking a further client is refused if that would push out
  // a revocation which is still needed. Revoking a member is never refused for that.
  const changed = !revocations.has(peerId)
  if (
    changed &&
    ringPeer.view.get(peerId) === undefined &&
    !operator.hasCapacityToRevoke(clock.wallMs())
  )
    throw new StoreError(
      'ERR_MEMBERS_FULL',
      `${revocationsMax} revocations are in force. Stop issuing tickets to this peer, and let its last one expire.`
    )
  const confirmed = await published(run, signal, done =>
    operator.revoke(peerId, options.timeoutMs, done)
  )
  return { peerId, changed, confirmed, warnings: options.secrets.length > 0 ? [replaceSecret] : [] }
}

/** Publishes a *cutoff*, the statement that ends the tickets which a client has got so far. */
export async function expireTickets(
  run: MemberRun,
  name: string,
  lifetimeMs: number,
  signal: AbortSignal | undefined
): Promise<ExpireTicketsResult> {
  const { ringPeer, options } = run
  const { operator } = ringPeer
  if (options.authorities.length === 0)
    throw new StoreError(
      'ERR_CONFIG',
      'expireTickets needs a cluster with an authority: no other has clients with tickets.'
    )
  if (!isKeyId(name))
    throw new StoreError('ERR_OPTIONS', 'expireTickets needs the whole peer id of a client.')
  const peerId = name as PeerId
  if (!operator.hasCapacityToCutOff(peerId))
    throw new StoreError(
      'ERR_MEMBERS_FULL',
      `The tickets of ${cutoffsMax} clients were ended lately, and no more can be remembered. Pass lifetimeMs, so that they are forgotten sooner.`
    )
  const confirmed = await published(run, signal, done =>
    operator.cutOff(peerId, lifetimeMs, options.timeoutMs, done)
  )
  return { peerId, confirmed, warnings: [] }
}

/**
 * Publishes a signed statement in a step of the protocol. Resolves to true once another member has
 * it.
 */
async function published(
  { ringPeer, calls, driver }: MemberRun,
  signal: AbortSignal | undefined,
  publish: (done: (isConfirmed: boolean) => void) => void
): Promise<boolean> {
  let confirmed = false
  await calls.run(
    { kind: 'other', signal, bytes: 0, timeoutMs: Number.POSITIVE_INFINITY },
    (call, failed) => {
      const done = (isConfirmed: boolean): void => {
        confirmed = isConfirmed
        // This ends the call. The outcome `evict` carries no data, and nobody looks at it here.
        ringPeer.io.emit({ kind: 'settle', call, outcome: { kind: 'evict' } })
      }
      driver.begin(() => publish(done), failed)
    }
  )
  return confirmed
}

/**
 * Turns a refused connection into the code and message that the user sees. `by` says which side has
 * refused: this peer (`'self'`), or the `'other'`. Without such a message, a peer with a wrong
 * secret would look as if it simply found nobody on the network.
 */
import type { ErrorCode } from '../../../dynamo/core/errors.ts'
import type { PeerId } from '../../../dynamo/core/identifiers.ts'
import type { Refusal } from '../../../dynamo/ports/network.ts'
import { refusalMessages } from '../../../dynamo/protocol/access/gate.ts'
import { isFromOlderPeer, upgradeAdvice } from '../../../dynamo/protocol/membership/hello.ts'
import type { JoinRefusal } from '../../api/status.ts'
import type { CheckedPeerOptions } from '../input/options.ts'

/** Transient refusals: overload and timeout. */
const transientCodes: ReadonlySet<string> = new Set(['ERR_OVERLOADED', 'ERR_WIRE_IDLE'])

/** The refusal as users see it; `undefined` for a transient one. */
export function joinRefusalOf(
  options: CheckedPeerOptions,
  peer: PeerId | undefined,
  refusal: Refusal
): JoinRefusal | undefined {
  if (transientCodes.has(refusal.code)) return undefined
  if (!isByOutdatedPeer(refusal))
    return { peer, code: codeOf(refusal), message: explanationOf(options, peer, refusal) }
  const message = `${nameOf(peer)} runs a release that is too old for this one. ${upgradeAdvice}`
  return { peer, code: 'ERR_WIRE_UNSUPPORTED', message }
}

/**
 * True if this peer was refused by one whose release is too old. The old peer cannot know what to
 * advise, so its message is not shown. It does not always name the version as its reason: it reads
 * this peer's ticket before it compares the wire versions, and may first fail at a newer field of
 * that ticket.
 */
function isByOutdatedPeer(refusal: Refusal): boolean {
  const hasMetUnknownField = /field \d+ is unknown/.test(refusal.message)
  return refusal.by === 'other' && (isFromOlderPeer(refusal) || hasMetUnknownField)
}

function nameOf(peer: PeerId | undefined): string {
  return `The peer ${peer ?? 'at an address to join by'}`
}

function explanationOf(
  { cluster, secrets, authorities }: CheckedPeerOptions,
  peer: PeerId | undefined,
  { code, message, by }: Refusal
): string {
  const name = nameOf(peer)
  if (code !== 'ERR_NOT_ADMITTED') return `${name} and this one cannot connect: ${message}`
  // The advice below is about shared secrets. It does not fit if an authority signs the tickets, or
  // if a peer was revoked, so the original message is shown then. A message that ends in "no
  // ticket." comes from a peer that has an authority.
  if (authorities.length > 0 || /revoked|no ticket\.$/.test(message))
    return `${name} ${by === 'self' ? 'was refused here' : 'refused this one'}. ${message}`
  if (by === 'self')
    return (
      `${name} does not show that it knows the secret that was given here: ` +
      'it has none, or another one. Give both the same secret, or neither one.'
    )
  return secrets.length === 0
    ? `${name} refused this one: its cluster has a secret, and none was given here. ` +
        'Give this peer the same secret.'
    : `${name} does not know the secret that was given here: ` +
        `it has none, or another one, or its cluster is not called ${JSON.stringify(cluster)}. ` +
        'Give both the same secret and the same name.'
}

/** A remote peer can send any code. Unexpected ones become `ERR_CLUSTER_CONFIG_MISMATCH`. */
function codeOf({ code, message, by }: Refusal): ErrorCode {
  if (by === 'other' && message === refusalMessages.revoked) return 'ERR_REVOKED'
  if (
    code === 'ERR_NOT_ADMITTED' ||
    code === 'ERR_DUPLICATE_IDENTITY' ||
    code === 'ERR_WIRE_UNSUPPORTED'
  )
    return code
  return 'ERR_CLUSTER_CONFIG_MISMATCH'
}

/**
 * Peers with names instead of key pairs. A signature is a hash over the signer's name and the
 * bytes. That is cheap and deterministic, and detects an altered record. Anybody could forge such a
 * signature, but no simulated peer tries to.
 */
import { concatBytes, equalBytes } from '../../dynamo/core/bytes/bytes.ts'
import { encodeUtf8 } from '../../dynamo/core/bytes/codec.ts'
import { sha256 } from '../../dynamo/core/bytes/hash.ts'
import type { PeerId } from '../../dynamo/core/identifiers.ts'
import type { MemberSigner, MemberVerifier } from '../../dynamo/core/members/member-record.ts'

const SIGNATURE_BYTES = 16

/** Short names that are valid peer ids (base58 has no small L, no capital I and O, no zero). */
const NAMES =
  'ada ben cyd dee eve fay gus hua ivy jan kim meg ned oya pia quy ron sam tea uma vic wes xia yan zoe'.split(
    ' '
  )

/** The name of the peer with number `index`, from 0. */
export function peerName(index: number): PeerId {
  const name = NAMES[index % NAMES.length] ?? 'peer'
  // When the names run out, they are used again with a number, such as `ada1`. That number is
  // written in base 9 with 9 in place of 0, because base58 has no zero.
  const round = Math.floor(index / NAMES.length)
  return `${name}${round === 0 ? '' : round.toString(9).replaceAll('0', '9')}` as PeerId
}

/** The signer of a peer. */
export function simulatedSigner(peerId: PeerId): MemberSigner {
  return { peerId, sign: bytes => signature(peerId, bytes) }
}

/** Checks what {@link simulatedSigner} signed. */
export const simulatedVerifier: MemberVerifier = {
  verify: (peerId, bytes, signed) => equalBytes(signed, signature(peerId, bytes))
}

function signature(peerId: PeerId, bytes: Uint8Array): Uint8Array {
  return sha256(concatBytes(encodeUtf8(`signed by ${peerId}: `), bytes)).slice(0, SIGNATURE_BYTES)
}

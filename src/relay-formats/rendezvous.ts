/**
 * The wire format between a peer and `dynamesh relay`, on a WebSocket. A text message is JSON. A
 * binary message is the number of a circuit in four bytes, followed by bytes of that circuit.
 *
 * The relay sends a `challenge`, and the peer signs it to `register` under *topics*, which are
 * derived from its cluster's secrets. The relay then reports who has `arrived` in those topics or
 * `left` them. A *circuit* is a byte stream between two peers, which the relay forwards.
 */
import { encodeUtf8 } from '../dynamo/core/bytes/codec.ts'
import { isKeyId, type PeerId } from '../dynamo/core/identifiers.ts'
import { fits, isBoolean, parsed, textUpTo, unionOf } from '../dynamo/core/json-shapes.ts'
import { addressBytesMax, clusterKeysMax } from '../dynamo/core/limits.ts'

export const relayVersion = 1
/** The field `service` of the health route, by which a peer tells a relay from another server. */
export const relayService = 'dynamesh relay'
/** A refusal has no code, so peers recognise this refusal by its text, which must never change. */
export const replacedMessage =
  'Another process with the identity of this peer has connected to the relay.'
/** The size of the circuit's number at the start of a binary message. */
export const headerBytes = 4
export const chunkBytesMax: number = 32 * 1024
/**
 * When a sender splits a circuit's bytes into chunks, the length of every chunk but the last is a
 * multiple of this size. So a chunk's length tells whether more is likely to follow. After a chunk
 * of 2,048 bytes, the receiver expects another, and waits longer for a pong that may be queued
 * behind it. A chunk of 2,000 bytes was the end of what the sender had to send. USB marks the end
 * of a transfer in the same way.
 */
export const cutBytes = 1024
export const isCut = ({ length }: Uint8Array): boolean => length > 0 && length % cutBytes === 0
/**
 * Bytes that one end of a circuit may send before the other end gives it credit. So a slow receiver
 * neither fills the relay's memory, nor blocks the other circuits of the sender.
 */
export const windowBytes: number = 256 * 1024

export interface TopicProof {
  /** The public key of the topic. */
  readonly topic: PeerId
  /** The signature of {@link signedBytes} by that key. */
  readonly signature: string
  /** Shows the other peers of the topic that this peer has the secret. The relay cannot make one. */
  readonly voucher: string
}

export interface Registration {
  readonly type: 'register'
  readonly peer: PeerId
  /** The URL under which the peer knows the relay. */
  readonly url: string
  readonly offersWebRtc: boolean
  /** The signature of {@link signedBytes} by the peer's key. */
  readonly signature: string
  readonly topics: readonly TopicProof[]
}

export interface Arrival extends Pick<Registration, 'peer' | 'offersWebRtc'> {
  readonly type: 'arrived'
  readonly voucher: string
}

export interface Challenge {
  readonly type: 'challenge'
  readonly version: number
  readonly nonce: string
  /**
   * Says that the relay sends smaller chunks on a slower connection. A long silence then means a
   * dead relay, since no large chunk can be the cause. Every relay of this release does so, and
   * peers of this release do not read the field. It is sent for pages of release 0.10.0, which
   * without it wait longer before they give a relay up.
   */
  readonly isPaced?: unknown
}

export type RelayMessage =
  | Challenge
  | Registration
  | Arrival
  /** `registered` is sent after an `arrived` for each peer that was there before. */
  | { readonly type: 'registered' }
  /**
   * `needsTopic` tells the peer that this relay serves only one topic on a socket. The peer must
   * open a socket for each topic, and name the topic by `?topic=` in the URL.
   */
  | { readonly type: 'refused'; readonly message: string; readonly needsTopic?: unknown }
  | { readonly type: 'left'; readonly peer: PeerId }
  /** `peer` is the other end. A peer chooses odd numbers for circuits, and the relay even ones. */
  | { readonly type: 'open'; readonly circuit: number; readonly peer: PeerId }
  | { readonly type: 'credit'; readonly circuit: number; readonly bytes: number }
  | { readonly type: 'close'; readonly circuit: number }
  | { readonly type: 'ping' }
  | { readonly type: 'pong' }

const isId = (value: unknown): boolean => typeof value === 'string' && isKeyId(value)
const isText = textUpTo(addressBytesMax)
/** Accepts 16 to 64 bytes as hexadecimal text. */
const isHex = (value: unknown): boolean =>
  typeof value === 'string' && /^([\da-f]{2}){16,64}$/.test(value)
const isUint32 = (value: unknown): boolean => typeof value === 'number' && value >>> 0 === value
const areProofs = (value: unknown): boolean =>
  Array.isArray(value) &&
  value.length > 0 &&
  value.length <= clusterKeysMax &&
  value.every(proof => fits(proof, { topic: isId, signature: isHex, voucher: isHex }))

const isMessage = unionOf<RelayMessage>({
  challenge: { version: isUint32, nonce: isHex },
  register: {
    peer: isId,
    url: isText,
    offersWebRtc: isBoolean,
    signature: isHex,
    topics: areProofs
  },
  arrived: { peer: isId, offersWebRtc: isBoolean, voucher: isHex },
  registered: {},
  refused: { message: isText },
  left: { peer: isId },
  open: { circuit: isUint32, peer: isId },
  credit: { circuit: isUint32, bytes: isUint32 },
  close: { circuit: isUint32 },
  ping: {},
  pong: {}
})

/** Returns `undefined` for a malformed message. */
export function parseMessage(text: string): RelayMessage | undefined {
  return parsed(text, isMessage)
}

/** The bytes that a peer signs to register. The relay's nonce prevents a replay. */
export function signedBytes(nonce: string, peer: PeerId, url: string): Uint8Array {
  return encodeUtf8(`dynamesh relay registration ${relayVersion}\n${nonce}\n${peer}\n${url}`)
}

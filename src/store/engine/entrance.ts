/**
 * Tracks whether the peers that this one dials admit it. A wrong secret must not look like an empty network. A new peer fails to start; an
 * existing member, which is still useful alone, reports the refusal in its status.
 */
import type { ErrorCode } from '../../core/errors.ts'
import { StoreError } from '../../core/errors.ts'
import type { PeerId } from '../../core/identifiers.ts'
import type { Network, Refusal } from '../../ports/network.ts'
import type { JoinRefusal } from '../api/status.ts'
import type { CheckedPeerOptions } from '../input/options.ts'
import type { PeerEventEmitter } from './peer-events.ts'

/** Transient refusals: overload and timeout. */
const passing: ReadonlySet<string> = new Set(['ERR_OVERLOADED', 'ERR_WIRE_IDLE'])

type EntranceOptions = Pick<CheckedPeerOptions, 'cluster' | 'secrets' | 'authorities' | 'join' | 'logger'>

export class Entrance {
  readonly #options: EntranceOptions
  readonly #events: PeerEventEmitter
  readonly #refusing = new Set<PeerId | undefined>()
  readonly #network: Pick<Network, 'connections'>
  #refusal: JoinRefusal | undefined
  /** True while a refusal may still fail the start. Keeps it from being reported twice. */
  #isStarting = true

  constructor(options: EntranceOptions, events: PeerEventEmitter, network: Pick<Network, 'connections'>) {
    this.#options = options
    this.#events = events
    this.#network = network
  }

  /** True while a peer has let this one in. */
  get isOpen(): boolean {
    return this.#network.connections().length > 0
  }

  /** True when all `join` peers have refused. */
  get isShut(): boolean {
    const { join } = this.#options
    // Several addresses may lead to one peer; their last part is its id.
    return (
      this.#refusing.size > 0 && this.#refusing.size >= new Set(join.map(address => /\/p2p\/([^/]+)$/.exec(address)?.[1] ?? address)).size
    )
  }

  /** The last refusal, while nobody has let this peer in. */
  get refusal(): JoinRefusal | undefined {
    return this.isOpen ? undefined : this.#refusal
  }

  /** Startup has finished, whether or not this peer was admitted. */
  started(): void {
    this.#isStarting = false
    this.#warn()
  }

  admitted(): void {
    this.#refusing.clear()
    this.#refusal = undefined
  }

  /** Records a refused outbound connection. Returns true if the refusal is permanent. */
  refused(peer: PeerId | undefined, refusal: Refusal): boolean {
    if (passing.has(refusal.code)) return false
    const message = this.#words(peer, refusal)
    this.#refusal = { peer, code: codeOf(refusal), message }
    this.#refusing.add(peer)
    if (!this.#isStarting) this.#warn()
    this.#events.emit('join:refused', this.#refusal)
    return true
  }

  #warn(): void {
    if (this.refusal !== undefined) this.#options.logger.warn('this peer is not let in', { ...this.refusal })
  }

  #words(peer: PeerId | undefined, { code, message, by }: Refusal): string {
    const { cluster, secrets, authorities } = this.#options
    const name = `The peer ${peer ?? 'at an address to join by'}`
    if (code !== 'ERR_NOT_ADMITTED') return `${name} and this one cannot connect: ${message}`
    if (authorities.length > 0 || /revoked|no ticket\.$/.test(message))
      return `${name} ${by === 'self' ? 'was refused here' : 'refused this one'}. ${message}`
    if (by === 'self')
      return `${name} does not show that it knows the secret that was given here: it has none, or another one. Give both the same secret, or neither one.`
    return secrets.length === 0
      ? `${name} refused this one: its cluster has a secret, and none was given here. Give this peer the same secret.`
      : `${name} does not know the secret that was given here: it has none, or another one, or its cluster is not called ${JSON.stringify(cluster)}. Give both the same secret and the same name.`
  }
}

/** What `createPeer` rejects with. */
export function notAdmitted({ code, message, peer }: JoinRefusal): StoreError {
  return new StoreError(code, message, { details: { peer } })
}

/** A remote peer can send any code. Unexpected ones become `ERR_CLUSTER_CONFIG_MISMATCH`. */
function codeOf({ code }: Refusal): ErrorCode {
  if (code === 'ERR_NOT_ADMITTED' || code === 'ERR_DUPLICATE_IDENTITY' || code === 'ERR_WIRE_UNSUPPORTED') return code
  return 'ERR_CLUSTER_CONFIG_MISMATCH'
}

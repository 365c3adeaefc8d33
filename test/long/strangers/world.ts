/** What the strangers know, and what they note. */
import type { Prng } from '../../../src/dynamo/core/prng.ts'

/** A peer of the cluster under attack. */
export interface Target {
  readonly tcpPort: number
  readonly webSocketPort: number
  readonly peerId: string
}

/** What the attacking process is told, as JSON. */
export interface Orders {
  readonly seed: string
  readonly cluster: string
  readonly targets: readonly Target[]
  /** Member records of the targets, in base64: their tickets are valid, but not for a stranger. */
  readonly records: readonly string[]
  /** The secret before the last change. */
  readonly oldSecret: string
  /** Folder of a peer that was a member until the secret changed. */
  readonly exMember: string
  /** Port that nobody may dial. */
  readonly trapPort: number
  /** Texts that only members may see. */
  readonly canaries: readonly string[]
  /** UDP port of a member that listens for WebRTC. */
  readonly webRtcPort: number
  /** Port of the demo's page server. */
  readonly pagePort: number
  /** Attacks at the same time. */
  readonly width: number
  /** Only these attacks; all when empty. */
  readonly only: readonly string[]
}

/** What the attacking process says each second, as JSON. */
export interface Deeds {
  /** How often each attack was made, and how often it ended with an error of its own. */
  readonly attacks: Readonly<Record<string, readonly [made: number, failed: number]>>
  /** The violations found. */
  readonly finds: readonly string[]
}

export interface World extends Orders {
  readonly random: Prng
  /** Records a violation. */
  found(what: string): void
  /** Checks the bytes sent to a stranger for leaks. */
  heard(where: string, bytes: Uint8Array): void
}

export function pick<Item>(random: Prng, items: readonly Item[]): Item {
  return items[random.below(items.length)] as Item
}

export function randomBytes(random: Prng, length: number): Uint8Array {
  return Uint8Array.from({ length }, () => random.below(256))
}

/** Text that marks every byte a stranger tries to store. */
export const strangerMark = 'stranger-was-here'

/**
 * What a peer has seen another member do that the protocol rules out. `docs/design/threat-model.md`
 * explains each kind.
 */
export interface Misconduct {
  readonly kind:
    | 'forged-context'
    | 'equivocation'
    | 'withheld-value'
    | 'false-sums'
    | 'hint-flood'
    | 'sibling-flood'
    | 'key-flood'
    | 'replayed-gossip'
    | 'forged-member'
    | 'forged-time'
  /** The peer that did it. `undefined` if an honest peer could have passed it on. */
  readonly culprit: string | undefined
  /**
   * The peer that this peer got the suspect data from. That is no accusation, because an honest
   * peer may have passed the data on.
   */
  readonly via: string
  /** The key of the first case, if it has one. */
  readonly key: Uint8Array | undefined
  /** What was seen in the first case, as a sentence. It has no values. */
  readonly evidence: string
  /** Wall time of the first case, in milliseconds since 1970. */
  readonly atMs: number
  /** Cases of this kind from this peer, since this peer started. */
  readonly count: number
}

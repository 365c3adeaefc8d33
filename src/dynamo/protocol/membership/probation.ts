/** The terms of a new device's probation, during which it owns nothing (`settling.ts`). */

export interface SettlingOptions {
  /** The weight of the settled peer. */
  readonly weight: number
  readonly settleMs: number
  /** True for a device that becomes an owner only beside fewer than N servers. */
  readonly isStandby?: boolean
}

/** False for a peer that owns partitions from its start. */
export function hasProbation(options: SettlingOptions | undefined): boolean {
  return options !== undefined && (options.settleMs > 0 || options.isStandby === true)
}

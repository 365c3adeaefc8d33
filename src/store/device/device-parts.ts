/** What export, import and forget need of a running peer. */
import type { Clock } from '../../ports/clock.ts'
import type { PeerEventEmitter } from '../engine/peer-events.ts'
import type { ReadParts } from '../requests/reads.ts'

export interface DeviceParts extends ReadParts {
  readonly events: PeerEventEmitter
}

export function pause(clock: Clock, ms: number): Promise<void> {
  return new Promise(resolve => void clock.schedule(ms, resolve))
}

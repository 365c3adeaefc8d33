/**
 * The row that says how far this peer's clock is ahead (`server-clocks.ts`). A page loads this file
 * before the engine.
 */
import { decodeNumber, metaKey } from '../machine/storage-layout.ts'

export const clockLeadKey: Uint8Array = metaKey('clock-lead')

/** The lead that a stored row tells. */
export function storedLeadMs(row: Uint8Array | undefined): number {
  try {
    return row === undefined ? 0 : decodeNumber(row)
  } catch {
    return 0
  }
}

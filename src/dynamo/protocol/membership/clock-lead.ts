/**
 * The stored clock skew, or *lead*: how far this peer's wall clock is ahead of those of its servers
 * (`server-clocks.ts`). A page reads it before the engine has loaded.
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

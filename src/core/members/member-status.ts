/** Where a member stands in its life. A page loads this file before the engine. */

/**
 * `joining`, `up` and `leaving` peers store data; `left` departed voluntarily; `evicted` was
 * declared gone.
 */
export type MemberStatus = 'joining' | 'up' | 'leaving' | 'left' | 'evicted'

/** True if the peer left or was evicted. */
export function isGone(status: MemberStatus): boolean {
  return status === 'left' || status === 'evicted'
}

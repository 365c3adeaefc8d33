/** The status of a member. A page needs it at its first draw, long before a member's record. */

/**
 * `joining`, `up` and `leaving` peers store data; `left` departed voluntarily; `evicted` was
 * declared gone.
 */
export type MemberStatus = 'joining' | 'up' | 'leaving' | 'left' | 'evicted'

/** True if the peer left or was evicted. */
export function isGone(status: MemberStatus): boolean {
  return status === 'left' || status === 'evicted'
}

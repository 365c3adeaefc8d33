/** What a server tells a write that has missed a move (`move-traces.ts`). */
import { moveTombstone } from './move-traces.ts'

export const isClosedMove = ({ expiresAtMs }: { readonly expiresAtMs?: number }): boolean =>
  expiresAtMs === moveTombstone.closed || expiresAtMs === moveTombstone.resentClosed

/**
 * The reasons for which a server refuses a write that has missed a move. A device that gets
 * `redirect` takes the write to the entry's new place by itself. It knows that reason by its text,
 * which is stored with the refused write, so the text must not change.
 */
export const movedReasons = {
  redirect: 'This entry has been moved.',
  final: 'This entry has been moved, and your change cannot follow it.'
} as const

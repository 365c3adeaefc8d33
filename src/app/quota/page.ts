/** The usage and the quota of a team or of the user's private data, as a live value for pages. */
import type { Peer } from '../../store/api/peer.ts'
import { cell, type Live } from '../../store/support/live.ts'
import { isSameData } from '../../store/support/same-data.ts'
import { following } from '../runtime/work.ts'
import { bytesIn, summaryOf } from './stored.ts'
import type { SpaceBounds, SpaceState } from '../model/quota-types.ts'

export const unknownSpace: SpaceState = { bytes: 0, bytesMax: undefined, isKnown: false }

export function liveSpace(
  peer: Peer,
  bounds: SpaceBounds | undefined,
  kind: 'team' | 'user',
  id: string
): Live<SpaceState> {
  if (bounds === undefined) return cell(unknownSpace)
  const rows = summaryOf(peer, kind, id).live()
  let last = unknownSpace
  return following([rows], () => {
    const { entries, isKnown } = rows.snapshot()
    // `count` is the usage in bytes. `bound` is a quota that `setSpace` has given a team, and takes
    // precedence over the default in `bounds`. A user always has the default.
    const { count, bound } = entries[0]?.value ?? {}
    const bytesMax = bytesIn(bound) ?? bounds[`${kind}BytesMax`]
    const state = { bytes: bytesIn(count) ?? 0, bytesMax, isKnown }
    return (last = isSameData(last, state) ? last : state)
  })
}
